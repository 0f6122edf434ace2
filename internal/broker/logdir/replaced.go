package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// ErrReplaced means that the path of an open directory leads to another one now (logdir.D8).
var ErrReplaced = errors.New("a disk was mounted there or the directory was replaced while the node was running; " +
	"nothing is written to it until the node is restarted; if it is a copy, first put the original back, which has the newer records")

// sameFile is os.SameFile for any file system. One that is not the operating system's may give its fs.FileInfo a method SameFile.
func sameFile(a, b fs.FileInfo) bool {
	if info, ok := a.(interface{ SameFile(fs.FileInfo) bool }); ok {
		return info.SameFile(b)
	}
	return os.SameFile(a, b)
}

// rememberPlace notes which directory the path leads to, if the file system can tell.
func (d *Dir) rememberPlace() {
	if info, err := d.base.Stat(d.path); err == nil && sameFile(info, info) {
		d.place.Store(&info)
	}
}

// CheckPlace must precede every change that goes by a path. A node that was started before its disk was mounted would otherwise
// write the checkpoints and segments of the empty mount point over those on the disk.
func (d *Dir) CheckPlace() error {
	place := d.place.Load()
	if place == nil {
		return nil
	}
	info, err := d.base.Stat(d.path)
	if err != nil || sameFile(*place, info) { // mutant: write-over-mount
		return nil //nolint:nilerr // the change itself reports what is wrong with the path
	}
	// Some network file systems renumber their files. The directory's id cannot decide, because a copy has it too.
	d.checkingLock.Lock()
	defer d.checkingLock.Unlock()
	same, err := vfs.LeadsToLock(d.base, filepath.Join(d.path, lockFile), d.lock)
	if err != nil {
		return fmt.Errorf("cannot tell whether log directory %s was replaced: %w", d.path, err)
	}
	if same {
		d.place.Store(&info)
		return nil
	}
	return fmt.Errorf("log directory %s: %w", d.path, ErrReplaced)
}

// change is retry for an operation that changes the directory.
func (d *Dir) change(op func() error) error {
	if err := d.CheckPlace(); err != nil {
		return err
	}
	return d.retry(op)
}

// InPlace reports whether the path still leads to a log directory, and not to the empty mount point of its disk.
func (d *Dir) InPlace() bool {
	_, err := d.fs.Stat(filepath.Join(d.path, metaFile))
	return err == nil
}
