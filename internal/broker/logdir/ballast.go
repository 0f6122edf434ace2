package logdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// The reserve is only free space, so another program can take it. The ballast is a file that occupies some more. When a
// write other than an append of records finds the disk full, the ballast shrinks and the write is repeated. It shrinks
// in steps, because a program that is still writing would take at once whatever is given up.

const (
	ballastFile = ".ballast"
	// maxBallast holds the indexes of the largest segment, whose roll and deletion then free much more.
	maxBallast = 16 << 20
	// ballastSteps is the number of equal steps in which a ballast can be given up.
	ballastSteps = 64
)

type ballast struct {
	wanted atomic.Bool
	// size is the length of the file as far as it is known, in bytes.
	size atomic.Int64
	// changing is held while the file grows or shrinks.
	changing sync.Mutex
}

// KeepBallast makes CheckSpace create the ballast. One that exists is used even without this call.
func (d *Dir) KeepBallast() { d.ballast.wanted.Store(true) }

// Ballast returns the size of the ballast in bytes.
func (d *Dir) Ballast() int64 { return d.ballast.size.Load() }

func (d *Dir) ballastPath() string { return filepath.Join(d.path, ballastFile) }

func (d *Dir) findBallast() {
	if info, err := d.base.Stat(d.ballastPath()); err == nil {
		d.ballast.size.Store(info.Size())
	}
}

func (d *Dir) wantedBallast() int64 {
	if !d.ballast.wanted.Load() {
		return d.Ballast()
	}
	return min(d.Reserve()/4, maxBallast) / blockBytes * blockBytes
}

func (d *Dir) missingBallast() int64 { return max(0, d.wantedBallast()-d.Ballast()) }

// restoreBallast gives the ballast its size. It reports false if there was no room for that.
func (d *Dir) restoreBallast() bool {
	d.ballast.changing.Lock()
	defer d.ballast.changing.Unlock()
	size := d.wantedBallast()
	if size == d.Ballast() {
		return true
	}
	err := d.resizeBallastLocked(size)
	d.measure()
	return !vfs.IsNoSpace(err) // the logs' own writes report any other fault of the disk
}

// shrinkBallast gives up some steps of the ballast, and reports whether there was anything to give up.
func (d *Dir) shrinkBallast(steps int64) bool {
	d.ballast.changing.Lock()
	defer d.ballast.changing.Unlock()
	size := d.Ballast()
	if size == 0 { // mutant: no-ballast
		return false
	}
	d.setLow() // records must not take what is given up
	step := max(max(size, d.wantedBallast())/ballastSteps/blockBytes, 1) * blockBytes
	_ = d.resizeBallastLocked(max(0, size-steps*step)) // the size tells whether it has worked
	return d.Ballast() < size
}

func (d *Dir) resizeBallastLocked(size int64) error {
	if err := d.CheckPlace(); err != nil {
		return err
	}
	old, flag := d.Ballast(), os.O_RDWR
	if size > old {
		flag |= os.O_CREATE
	}
	f, err := d.base.Open(d.ballastPath(), flag, 0o644)
	if errors.Is(err, fs.ErrNotExist) { // an operator may delete it
		d.ballast.size.Store(0)
	}
	if err != nil {
		return err
	}
	if size < old {
		err = f.Truncate(size)
	} else if err = vfs.Allocate(f, size); err != nil {
		err = errors.Join(err, f.Truncate(old))
	}
	if err == nil {
		d.ballast.size.Store(size)
		err = f.Sync() // a journaling file system reuses freed blocks only after a commit
	}
	return errors.Join(err, f.Close())
}
