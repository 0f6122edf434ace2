package vfs

import (
	"errors"
	"io"
	"io/fs"
	"sync/atomic"
	"syscall"
	"time"
)

// Watched is a file system that counts its running operations, so that another goroutine can tell that the disk hangs.
// An operation costs two atomic additions. It reads no clock: it belongs to one of two generations, and the older one has
// to end before Sample begins a new one.
type Watched struct {
	base FS
	// active receives an element at the first operation after a Sample.
	active chan struct{}
	// unused is set from a Sample until the next operation.
	unused     atomic.Bool
	generation atomic.Uint32
	running    [2]atomic.Int64
	// synced and refused are set by operations and cleared by Sample.
	synced, refused atomic.Bool
}

var _ FS = (*Watched)(nil)

// Watch returns fsys with its operations counted.
func Watch(fsys FS) *Watched { return &Watched{base: fsys, active: make(chan struct{}, 1)} }

// Activity is what has happened on a file system since the previous Sample.
type Activity struct {
	// Used is set if an operation has begun or is running.
	Used bool
	// Waiting is set if an operation is running that was running already before the previous Sample, and before every
	// earlier one in an unbroken series that said so.
	Waiting bool
	// Synced is set if data has reached the disk. Reads and writes prove nothing, because the page cache serves them.
	Synced bool
	// Refused is set if an operation has failed because the volume is read-only.
	Refused bool
}

// Sample returns the activity since the previous call. Only one goroutine may call it.
func (w *Watched) Sample() Activity {
	a := Activity{Used: !w.unused.Swap(true), Synced: w.synced.Swap(false), Refused: w.refused.Swap(false)}
	current := w.generation.Load()
	a.Waiting = w.running[current^1].Load() > 0
	a.Used = a.Used || a.Waiting || w.running[current].Load() > 0
	if !a.Waiting {
		w.generation.Store(current ^ 1)
	}
	return a
}

// Active yields an element when an operation begins after a Sample, so that an idle disk needs no timer.
func (w *Watched) Active() <-chan struct{} { return w.active }

// Wake makes Active yield an element.
func (w *Watched) Wake() {
	select {
	case w.active <- struct{}{}:
	default: // an element is pending
	}
}

// begin counts an operation. The caller passes the result to end. Go evaluates the calls in an argument list from left
// to right, so end(begin(), operation()) encloses the operation.
func (w *Watched) begin() *atomic.Int64 {
	running := &w.running[w.generation.Load()]
	running.Add(1)
	if w.unused.Load() && w.unused.Swap(false) {
		w.Wake()
	}
	return running
}

// end returns err.
func (w *Watched) end(running *atomic.Int64, err error) error {
	if err != nil && errors.Is(err, syscall.EROFS) {
		w.refused.Store(true)
	}
	running.Add(-1)
	return err
}

// endSync is end for an operation that has waited for the disk itself.
func (w *Watched) endSync(running *atomic.Int64, err error) error {
	if err == nil {
		w.synced.Store(true)
	}
	return w.end(running, err)
}

// Open implements FS.
func (w *Watched) Open(name string, flag int, perm fs.FileMode) (File, error) {
	op := w.begin()
	f, err := w.base.Open(name, flag, perm)
	if w.end(op, err) != nil {
		return nil, err
	}
	return &watchedFile{f, w}, nil
}

// Remove implements FS.
func (w *Watched) Remove(name string) error { return w.end(w.begin(), w.base.Remove(name)) }

// RemoveAll implements FS. It is not counted, because a large tree takes long on a healthy disk.
func (w *Watched) RemoveAll(name string) error {
	err := w.base.RemoveAll(name)
	return w.end(w.begin(), err)
}

// Rename implements FS.
func (w *Watched) Rename(oldName, newName string) error {
	return w.end(w.begin(), w.base.Rename(oldName, newName))
}

// MkdirAll implements FS.
func (w *Watched) MkdirAll(name string, perm fs.FileMode) error {
	return w.end(w.begin(), w.base.MkdirAll(name, perm))
}

// ReadDir implements FS.
func (w *Watched) ReadDir(name string) ([]fs.DirEntry, error) {
	op := w.begin()
	entries, err := w.base.ReadDir(name)
	return entries, w.end(op, err)
}

// Stat implements FS.
func (w *Watched) Stat(name string) (fs.FileInfo, error) {
	op := w.begin()
	info, err := w.base.Stat(name)
	return info, w.end(op, err)
}

// SyncDir implements FS.
func (w *Watched) SyncDir(name string) error { return w.endSync(w.begin(), w.base.SyncDir(name)) }

// Chtimes implements FS.
func (w *Watched) Chtimes(name string, mtime time.Time) error {
	return w.end(w.begin(), w.base.Chtimes(name, mtime))
}

// Lock implements FS.
func (w *Watched) Lock(name string) (io.Closer, error) { return w.base.Lock(name) }

// Usage implements FS.
func (w *Watched) Usage(name string) (total, free int64, err error) {
	op := w.begin()
	total, free, err = w.base.Usage(name)
	return total, free, w.end(op, err)
}

// ReadFile keeps the shortcut of the function ReadFile.
func (w *Watched) ReadFile(name string) ([]byte, error) {
	op := w.begin()
	data, err := ReadFile(w.base, name)
	return data, w.end(op, err)
}

// ReadNames keeps the shortcut of the function ReadNames.
func (w *Watched) ReadNames(dir string) ([]string, error) {
	op := w.begin()
	names, err := ReadNames(w.base, dir)
	return names, w.end(op, err)
}

// Chmod serves MakePrivate.
func (w *Watched) Chmod(name string, mode fs.FileMode) error { return Chmod(w.base, name, mode) }

type watchedFile struct {
	File
	w *Watched
}

func (f *watchedFile) ReadAt(b []byte, off int64) (int, error) {
	op := f.w.begin()
	n, err := f.File.ReadAt(b, off)
	op.Add(-1)
	return n, err
}

func (f *watchedFile) WriteAt(b []byte, off int64) (int, error) {
	op := f.w.begin()
	n, err := f.File.WriteAt(b, off)
	return n, f.w.end(op, err)
}

func (f *watchedFile) Truncate(size int64) error { return f.w.end(f.w.begin(), f.File.Truncate(size)) }

func (f *watchedFile) Sync() error { return f.w.endSync(f.w.begin(), f.File.Sync()) }

func (f *watchedFile) DropCache(off, n int64) error {
	return f.w.endSync(f.w.begin(), f.File.DropCache(off, n))
}

// writeBackPiece writes a piece of f to the disk. If f is watched, that counts as a sync: a disk that takes piece after
// piece does not hang, however long other syncs wait behind them.
func writeBackPiece(f File, from int64) error {
	switch f := f.(type) {
	case *watchedFile:
		return f.w.endSync(f.w.begin(), writeBack(f.OSFile(), from, pieceBytes))
	case interface{ Unwrap() File }:
		return writeBackPiece(f.Unwrap(), from)
	}
	return writeBack(f.OSFile(), from, pieceBytes)
}
