package vfs

import (
	"io"
	"io/fs"
	"sync"
	"time"
)

// Revocable is one owner's access to a file system. A path can be reused: after a topic was deleted and created again, it names the
// files of another log. So the owner of a directory reaches it only through a Revocable, which is revoked before the directory is
// given up. Files that are open stay usable, because they no longer depend on their names.
type Revocable struct {
	base FS

	mu      sync.Mutex
	cause   error
	running int           // operations that can change or open a file
	idle    chan struct{} // closed when the last of them ends after Revoke
}

var _ FS = (*Revocable)(nil)

// NewRevocable returns an access to fsys.
func NewRevocable(fsys FS) *Revocable { return &Revocable{base: fsys} }

// Revoke makes all later operations fail with cause. It waits for the running ones that could still change or open a file of the next
// owner, but not for syncs and reads.
func (r *Revocable) Revoke(cause error) {
	r.mu.Lock()
	if r.cause == nil {
		if r.cause = cause; r.running > 0 {
			r.idle = make(chan struct{})
		}
	}
	idle := r.idle
	r.mu.Unlock()
	if idle != nil {
		<-idle
	}
}

// admit returns the error of a revoked access, or else adds to the running operations.
func (r *Revocable) admit(name string, running int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cause != nil {
		return &fs.PathError{Op: "access", Path: name, Err: r.cause}
	}
	r.running += running
	return nil
}

// change runs an operation that Revoke waits for.
func (r *Revocable) change(name string, op func() error) error {
	if err := r.admit(name, 1); err != nil {
		return err
	}
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.running--; r.running == 0 && r.idle != nil {
			close(r.idle)
		}
	}()
	return op()
}

// inspect runs an operation that changes nothing. Its result does not count if it may describe the files of the next owner.
func inspect[T any](r *Revocable, name string, op func(FS, string) (T, error)) (none T, err error) {
	result, err := op(r.base, name)
	if err := r.admit(name, 0); err != nil {
		return none, err
	}
	return result, err
}

// Open implements FS.
func (r *Revocable) Open(name string, flag int, perm fs.FileMode) (f File, err error) {
	err = r.change(name, func() (err error) {
		f, err = r.base.Open(name, flag, perm)
		return err
	})
	return f, err
}

// Lock implements FS.
func (r *Revocable) Lock(name string) (lock io.Closer, err error) {
	err = r.change(name, func() (err error) {
		lock, err = r.base.Lock(name)
		return err
	})
	return lock, err
}

// Remove implements FS.
func (r *Revocable) Remove(name string) error {
	return r.change(name, func() error { return r.base.Remove(name) })
}

// RemoveAll implements FS.
func (r *Revocable) RemoveAll(name string) error {
	return r.change(name, func() error { return r.base.RemoveAll(name) })
}

// Rename implements FS.
func (r *Revocable) Rename(oldName, newName string) error {
	return r.change(oldName, func() error { return r.base.Rename(oldName, newName) })
}

// MkdirAll implements FS.
func (r *Revocable) MkdirAll(name string, perm fs.FileMode) error {
	return r.change(name, func() error { return r.base.MkdirAll(name, perm) })
}

// Chtimes implements FS.
func (r *Revocable) Chtimes(name string, mtime time.Time) error {
	return r.change(name, func() error { return r.base.Chtimes(name, mtime) })
}

// SyncDir implements FS.
func (r *Revocable) SyncDir(name string) error {
	if err := r.admit(name, 0); err != nil {
		return err
	}
	return r.base.SyncDir(name)
}

// ReadDir implements FS.
func (r *Revocable) ReadDir(name string) ([]fs.DirEntry, error) { return inspect(r, name, FS.ReadDir) }

// Stat implements FS.
func (r *Revocable) Stat(name string) (fs.FileInfo, error) { return inspect(r, name, FS.Stat) }

// ReadFile keeps the shortcut of the function ReadFile.
func (r *Revocable) ReadFile(name string) ([]byte, error) { return inspect(r, name, ReadFile) }

// ReadNames keeps the shortcut of the function ReadNames.
func (r *Revocable) ReadNames(dir string) ([]string, error) { return inspect(r, dir, ReadNames) }

// Usage implements FS. The volume is the same for every owner.
func (r *Revocable) Usage(name string) (total, free int64, err error) { return r.base.Usage(name) }
