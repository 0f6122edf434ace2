package logdir

import (
	"io/fs"
	"os"
	"strings"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/segment"
)

// dirFS is the file system of a directory. It counts what is written, and repeats an operation that lacked space or a file
// descriptor if the directory can free some.
type dirFS struct {
	vfs.FS
	d *Dir
}

// OnFileLimit sets what the directory does when no more files can be opened. closeIdle reports whether it has closed any.
func (d *Dir) OnFileLimit(closeIdle func() bool) { d.closeIdle.Store(&closeIdle) }

// maxFileRetries bounds the attempts to open a file, because new connections may take each descriptor that is freed.
const maxFileRetries = 3

// retry runs an operation until it no longer fails for a shortage that the directory can relieve.
func (d *Dir) retry(op func() error) error {
	err := op()
	for steps, files := int64(1), 0; err != nil; err = op() {
		switch closeIdle := d.closeIdle.Load(); {
		case vfs.IsNoSpace(err):
			d.ranOut()
			if !d.shrinkBallast(steps) {
				return err
			}
			steps *= 2
		case vfs.IsFileLimit(err) && files < maxFileRetries && closeIdle != nil && (*closeIdle)(): // mutant: no-descriptor-for-logs
			files++
		default:
			return err
		}
	}
	return nil
}

// noted records a lack of space that a repetition cannot fix.
func (d *Dir) noted(err error) error {
	if err != nil && vfs.IsNoSpace(err) {
		d.ranOut()
	}
	return err
}

func (f dirFS) Open(name string, flag int, perm fs.FileMode) (file vfs.File, err error) {
	if err := f.d.CheckPlace(); err != nil { // a reader would get another log's records
		return nil, err
	}
	err = f.d.retry(func() (err error) {
		file, err = f.FS.Open(name, flag, perm)
		return err
	})
	if err != nil || flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		return file, err
	}
	records := strings.HasSuffix(strings.TrimSuffix(name, segment.SwapSuffix), segment.LogSuffix) || strings.HasSuffix(name, ".wal")
	return &dirFile{File: file, d: f.d, records: records}, nil
}

func (f dirFS) Rename(oldName, newName string) error {
	return f.d.change(func() error { return f.FS.Rename(oldName, newName) })
}

func (f dirFS) MkdirAll(name string, perm fs.FileMode) error {
	f.d.wrote(0)
	return f.d.change(func() error { return f.FS.MkdirAll(name, perm) })
}

// Remove can lack space on a file system that copies on write.
func (f dirFS) Remove(name string) error {
	return f.d.change(func() error { return f.FS.Remove(name) })
}

func (f dirFS) RemoveAll(name string) error {
	return f.d.change(func() error { return f.FS.RemoveAll(name) })
}

func (f dirFS) ReadDir(name string) (entries []fs.DirEntry, err error) {
	err = f.d.retry(func() (err error) {
		entries, err = f.FS.ReadDir(name)
		return err
	})
	return entries, err
}

// SyncDir is repeated only if the directory could not be opened. A second sync could succeed without writing anything.
func (f dirFS) SyncDir(name string) (err error) {
	_ = f.d.retry(func() error { // err has the result
		if err = f.FS.SyncDir(name); vfs.IsFileLimit(err) {
			return err
		}
		return nil
	})
	return f.d.noted(err)
}

// ReadFile keeps the shortcut of vfs.ReadFile.
func (f dirFS) ReadFile(name string) (data []byte, err error) {
	err = f.d.retry(func() (err error) {
		data, err = vfs.ReadFile(f.FS, name)
		return err
	})
	return data, err
}

// ReadNames keeps the shortcut of vfs.ReadNames.
func (f dirFS) ReadNames(dir string) (names []string, err error) {
	err = f.d.retry(func() (err error) {
		names, err = vfs.ReadNames(f.FS, dir)
		return err
	})
	return names, err
}

// Chmod serves vfs.MakePrivate.
func (f dirFS) Chmod(name string, mode fs.FileMode) error { return vfs.Chmod(f.FS, name, mode) }

// dirFile is a file that is open for writing.
type dirFile struct {
	vfs.File
	d *Dir
	// records is set for the log file of a segment and for the journal, which get nothing from the ballast.
	records bool
}

func (f *dirFile) WriteAt(b []byte, off int64) (n int, err error) {
	if f.records {
		n, err = f.File.WriteAt(b, off)
		err = f.d.noted(err)
	} else {
		err = f.d.retry(func() (err error) {
			n, err = f.File.WriteAt(b, off)
			return err
		})
	}
	f.d.wrote(n)
	return n, err
}

// Unwrap lets vfs.WriteBack find a watched file.
func (f *dirFile) Unwrap() vfs.File { return f.File }

func (f *dirFile) Sync() error { return f.d.noted(f.File.Sync()) }
