package seglog

import (
	"errors"
	"io/fs"
	"strings"

	"github.com/kbroker/kbroker/partition/segment"
)

// parseKeySummary returns the base offset in the name of a key summary.
func parseKeySummary(name string) (base int64, ok bool) {
	digits, ok := strings.CutSuffix(name, segment.KeysSuffix)
	if ok {
		base, _, ok = parseName(digits+segment.LogSuffix, "")
	}
	return base, ok
}

// dropKeySummary renames the key summary of a segment that is changing, and returns the new path if there was one. It asks the
// disk, because a pass may have added the file since the folder was listed.
func (l *Log) dropKeySummary(base int64) (pendingDelete []string, err error) {
	path := l.path(segment.FileName(base, segment.KeysSuffix))
	if _, err := l.in.FS.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if l.in.FS.Rename(path, path+segment.DeletedSuffix) != nil {
		return nil, l.remove(path) // that is slower, but needs no room
	}
	return []string{path + segment.DeletedSuffix}, nil
}
