package logstore

import "github.com/kbroker/kbroker/internal/broker/logdir"

// FailDir takes one of the store's directories offline with all its logs. It ignores other directories.
func (s *Store) FailDir(failed *logdir.Dir, cause error) {
	for _, d := range s.dirs {
		if d.Dir == failed {
			s.failDir(d, cause)
		}
	}
}
