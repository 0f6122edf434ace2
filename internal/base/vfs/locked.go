package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// LeadsToLock reports whether name is still the only name of the file that Lock has returned. A copy of the file does not count, and
// neither does a copy that is made of hard links. Calls for one lock must not overlap.
//
// Some network file systems renumber their files, so it changes the size of the open file and looks for that change by name. This
// needs neither space nor a descriptor. The answer is false for a lock that is not a file of the operating system.
func LeadsToLock(fsys FS, name string, lock io.Closer) (bool, error) {
	held, ok := lock.(*os.File)
	before, err := fsys.Stat(name)
	if !ok || errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if st, ok := before.Sys().(*syscall.Stat_t); ok && st.Nlink > 1 {
		return false, nil
	}
	size := before.Size() + 1
	if err := held.Truncate(size); err != nil {
		return false, err
	}
	after, err := fsys.Stat(name)
	if err := errors.Join(err, held.Truncate(0)); err != nil {
		return false, err
	}
	return after.Size() == size, nil
}
