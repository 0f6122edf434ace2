package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// A member whose files are damaged at Open renames their directory and begins a new log, if other voters can refill it. In a
// static quorum it is the same member, and holds a roll call. In a dynamic one it is a new member. The damaged copy is removed
// once the member has caught up with a leader.

// damagedInfix stands between the name of the log's directory and the number of a damaged copy.
const damagedInfix = ".damaged."

// damagedCopies describes the damaged copies beside the log.
type damagedCopies struct {
	paths []string
	// end is the last entry that is known to have been in them.
	end position
}

// DamagedCopies returns the directories into which a member has moved damaged files of the log in dir.
func DamagedCopies(fsys vfs.FS, dir string) (paths []string, err error) {
	entries, err := fsys.ReadDir(filepath.Dir(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.IsDir() && strings.HasPrefix(e.Name(), filepath.Base(dir)+damagedInfix) && !strings.Contains(e.Name()[len(filepath.Base(dir)):], "-") {
			paths = append(paths, filepath.Join(filepath.Dir(dir), e.Name()))
		}
	}
	return paths, err
}

// setAside durably renames the directory of a damaged log.
func (q *Quorum) setAside(damage error) error {
	var path string
	var err error
	for n := 1; err == nil; n++ {
		path = fmt.Sprint(q.opts.Dir, damagedInfix, n)
		_, err = q.opts.FS.Stat(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = q.opts.FS.Rename(q.opts.Dir, path)
	}
	if err == nil {
		err = q.opts.FS.SyncDir(filepath.Dir(path))
	}
	if err != nil {
		return fmt.Errorf("%w; it cannot be moved out of the way: %w", damage, err)
	}
	q.log.Error("the metadata log is damaged; this controller fetches it again from the other voters",
		zap.String("damaged copy", path), zap.Error(damage))
	return nil
}

// findDamaged notes the damaged copies at Open.
func (q *Quorum) findDamaged() error {
	paths, err := DamagedCopies(q.opts.FS, q.opts.Dir)
	if err != nil || len(paths) == 0 {
		return err
	}
	d := &damagedCopies{paths: paths}
	for _, path := range paths {
		if end := lastWritten(q.opts.FS, path); end.compare(d.end) > 0 {
			d.end = end
		}
	}
	q.loop.damaged = d
	q.refetching.Store(true)
	return nil
}

// dropDamaged removes the damaged copies once the log is whole again. A copy that stays is removed after the next start.
func (q *Quorum) dropDamaged() {
	l := &q.loop
	if l.damaged == nil || l.roll.incomplete || !q.pub.opened() {
		return
	}
	var err error
	for _, path := range l.damaged.paths {
		err = errors.Join(err, q.opts.FS.RemoveAll(path))
	}
	err = errors.Join(err, q.opts.FS.SyncDir(filepath.Dir(q.opts.Dir)))
	q.log.Info("the metadata log is whole again, and its damaged copy is removed", zap.Error(err))
	l.damaged = nil
	q.refetching.Store(false)
}

// Refetching reports whether this member has found its log damaged and has not caught up since. It never blocks.
func (q *Quorum) Refetching() bool { return q.refetching.Load() }
