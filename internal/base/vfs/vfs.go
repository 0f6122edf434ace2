// Package vfs is the seam between the broker and the file system. Production uses OS; tests use memfs, which can
// forget everything that was not synced (a crash clone), and faultfs, which makes chosen operations fail.
//
// What callers may rely on, and what memfs enforces:
//
//   - File.Sync makes the file's bytes and its length durable, nothing else. The file's *name* is durable only after
//     FS.SyncDir of its folder; so is a rename or a removal.
//   - Rename replaces the target atomically: after a crash the target holds either the old or the new content, provided
//     the source was synced before.
//   - Reads and writes at different offsets of one File may run concurrently.
package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"
)

// FS is a file system. All methods may be called concurrently. Errors are *fs.PathError or wrap one, so that
// errors.Is(err, fs.ErrNotExist) and friends work and the text names the path.
type FS interface {
	// Open opens with the flags of os.OpenFile. Folders cannot be opened; see SyncDir and ReadDir.
	Open(name string, flag int, perm fs.FileMode) (File, error)
	// Remove removes a file or an empty folder.
	Remove(name string) error
	// RemoveAll removes a tree; a missing one is no error.
	RemoveAll(name string) error
	// Rename replaces newName atomically. Neither name is durable until their folders are synced.
	Rename(oldName, newName string) error
	// MkdirAll creates a folder and its missing parents.
	MkdirAll(name string, perm fs.FileMode) error
	// ReadDir lists a folder sorted by name.
	ReadDir(name string) ([]fs.DirEntry, error)
	// Stat follows links.
	Stat(name string) (fs.FileInfo, error)
	// SyncDir makes creations, renames and removals in the folder durable.
	SyncDir(name string) error
	// Chtimes sets the modification time, which retention of Kafka's log reads when a segment holds no timestamp.
	Chtimes(name string, mtime time.Time) error
	// Lock takes an exclusive advisory lock, creating the file. It does not wait: a held lock is ErrLocked.
	// The lock ends when the closer is closed or the process ends.
	Lock(name string) (io.Closer, error)
	// Usage returns the size of the volume that holds name and the space available to this process, in bytes.
	Usage(name string) (total, free int64, err error)
}

// File is an open file. ReadAt and WriteAt may be called concurrently.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Name returns the name given to Open.
	Name() string
	// Size returns the current length in bytes.
	Size() (int64, error)
	// Truncate changes the length; growing fills with zeros.
	Truncate(size int64) error
	// Sync makes content and length durable (fdatasync where the system has it).
	Sync() error
	// DropCache makes the system forget what it has cached of n bytes, or of all from off on if n is 0. It writes dirty pages first,
	// so only those are lost whose write has failed. They must go before they are written again: ext4 would otherwise report a
	// successful sync, and still read zeros from the disk later. The range should be aligned to CacheUnit.
	DropCache(off, n int64) error
	// OSFile returns the file behind, for sendfile; nil when there is none. The caller must not close it nor move its
	// position.
	OSFile() *os.File
}

// CacheUnit is the largest piece in which Linux usually caches a file. It keeps a piece that File.DropCache covers only in part.
const CacheUnit = 2 << 20

// IsReadError reports whether the device has failed a read of a file. Unlike a failed write, that leaves the file as it was.
func IsReadError(err error) bool {
	if !errors.Is(err, syscall.EIO) {
		return false
	}
	var failed *fs.PathError
	return errors.As(err, &failed) && failed.Op == "read" // mutant: no-sector-repair
}

// IsTransient reports whether an error is a transient shortage of disk space or file descriptors, or a read-only volume. The
// data on disk is intact then. The result is meaningless for a failed sync.
func IsTransient(err error) bool {
	for _, e := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.EROFS} {
		if errors.Is(err, e) { // mutant: permanent-shortage
			return true
		}
	}
	return false
}

// shortcuts is implemented by wrappers of an FS that pass ReadNames and ReadFile on, which keeps them cheap on an OS.
type shortcuts interface {
	ReadNames(dir string) ([]string, error)
	ReadFile(name string) ([]byte, error)
}

// ReadNames returns the names in a folder, sorted. It is cheaper than FS.ReadDir.
func ReadNames(fsys FS, dir string) ([]string, error) {
	switch fsys := fsys.(type) {
	case OS:
		names, err := readNames(dir)
		return slices.DeleteFunc(names, func(name string) bool { return isAppleDouble(dir, name) }), err
	case shortcuts:
		return fsys.ReadNames(dir)
	}
	return namesOf(fsys.ReadDir(dir))
}

func namesOf(entries []fs.DirEntry, err error) ([]string, error) {
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, err
}

// ReadFile returns the whole content of a file. Meant for small files such as checkpoints.
func ReadFile(fsys FS, name string) ([]byte, error) {
	switch fsys := fsys.(type) {
	case OS:
		return readFile(name)
	case shortcuts:
		return fsys.ReadFile(name)
	}
	f, err := fsys.Open(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read only: nothing can be lost
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b[:n], err
}

// WriteFile replaces a file without syncing. A crash may leave any part of it, so the content must be recoverable.
func WriteFile(fsys FS, name string, data []byte) error { return write(fsys, name, data, false) }

// WriteFileAtomic replaces a file so that after a crash it holds either its old or its new content, durably the new
// one once this returns: write name+".tmp", sync, rename, sync the folder.
func WriteFileAtomic(fsys FS, name string, data []byte) error {
	if err := ReplaceFile(fsys, name, data); err != nil {
		return err
	}
	return fsys.SyncDir(dirOf(name))
}

// ReplaceFile is WriteFileAtomic without the last step: until the caller has synced the folder, a crash may bring the old
// content back.
func ReplaceFile(fsys FS, name string, data []byte) error {
	if err := write(fsys, name+tmpSuffix, data, true); err != nil {
		if IsNoSpace(err) {
			_ = fsys.Remove(name + tmpSuffix) // it would keep the last free blocks
		}
		return err
	}
	return fsys.Rename(name+tmpSuffix, name)
}

// BeginReplace is the part of ReplaceFile that does not wait for the disk. Many files are replaced several times faster when
// all are begun before the first is finished.
func BeginReplace(fsys FS, name string, data []byte) error {
	return write(fsys, name+tmpSuffix, data, false)
}

// BeginReplaceFrom is BeginReplace for content that is too large to hold in memory.
func BeginReplaceFrom(fsys FS, name string, content func(io.Writer) error) error {
	return writeWith(fsys, name+tmpSuffix, func(f File) error { return content(io.NewOffsetWriter(f, 0)) })
}

// TempName returns the file that BeginReplace writes, for callers that sync and rename it themselves.
func TempName(name string) string { return name + tmpSuffix }

// FinishReplace syncs the file that BeginReplace wrote and renames it into place.
func FinishReplace(fsys FS, name string) error {
	if err := SyncFile(fsys, name+tmpSuffix); err != nil {
		return err
	}
	return fsys.Rename(name+tmpSuffix, name)
}

const tmpSuffix = ".tmp"

func write(fsys FS, name string, data []byte, sync bool) error {
	return writeWith(fsys, name, func(f File) error {
		if _, err := f.WriteAt(data, 0); err != nil || !sync {
			return err
		}
		return f.Sync()
	})
}

func writeWith(fsys FS, name string, fill func(File) error) error {
	f, err := fsys.Open(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	if err := fill(f); err != nil {
		_ = f.Close() // the first error is the one to report
		return err
	}
	return f.Close()
}

// SyncFile opens a file and makes its content and length durable.
func SyncFile(fsys FS, name string) error {
	f, err := fsys.Open(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	err = f.Sync()
	return errors.Join(err, f.Close())
}

// pieceBytes is what WriteBack hands to the disk at a time. It is large enough for a spinning disk to keep most of its rate.
const pieceBytes = 4 << 20

// WriteBack prepares the sync of a file that may have much to write between two byte positions. A plain sync would queue all of it at
// once, and every other read and sync on that disk would wait behind it. Wrong positions cost only time.
//
// It leaves the last piece to the sync, and makes nothing durable. It asks more before each piece of n bytes, and
// returns the position that it has reached. An error counts as a failed sync: the system reports a failed write only once.
func WriteBack(f File, from, to int64, more func(n int) bool) (int64, error) {
	for raw := f.OSFile(); raw != nil && to-from > pieceBytes && more(pieceBytes); from += pieceBytes {
		err := writeBackPiece(f, from)
		if errors.Is(err, errors.ErrUnsupported) {
			break
		}
		if err != nil {
			return from, err
		}
	}
	return from, nil
}

// MkdirAllDurable creates a folder and its missing parents, all of which survive a crash once this returns.
func MkdirAllDurable(fsys FS, name string, perm fs.FileMode) error {
	var created []string // folders that get a new entry, the deepest first
	for dir := name; ; {
		_, err := fsys.Stat(dir)
		if err == nil {
			break
		}
		parent := dirOf(dir)
		if !errors.Is(err, fs.ErrNotExist) || parent == dir {
			return err
		}
		created, dir = append(created, parent), parent
	}
	if err := fsys.MkdirAll(name, perm); err != nil {
		return err
	}
	for _, dir := range created {
		if err := fsys.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
