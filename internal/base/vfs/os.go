package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// ErrLocked is returned by FS.Lock when another process (or another opener in this one) holds the lock.
var ErrLocked = errors.New("in use by another process")

// OS is the operating system's file system.
type OS struct{}

var _ FS = OS{}

type osFile struct{ *os.File }

func (f osFile) OSFile() *os.File { return f.File }

func (f osFile) Size() (int64, error) {
	st, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

func (f osFile) Sync() error { return datasync(f.File) }

func (f osFile) DropCache(off, n int64) error { return dropCache(f.File, off, n) }

// Open implements FS.
func (OS) Open(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := openFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// Remove implements FS.
func (OS) Remove(name string) error { return os.Remove(name) }

// RemoveAll implements FS.
func (OS) RemoveAll(name string) error { return os.RemoveAll(name) }

// Rename implements FS.
func (OS) Rename(oldName, newName string) error { return os.Rename(oldName, newName) }

// MkdirAll implements FS.
func (OS) MkdirAll(name string, perm fs.FileMode) error { return os.MkdirAll(name, perm) }

// ReadDir implements FS.
func (OS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(name)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return isAppleDouble(name, e.Name()) }), err
}

// isAppleDouble recognises the files in which macOS keeps attributes in archives and on exFAT or SMB. Listings leave them out, because
// ._00000000000000000000.log would pass for a damaged segment. A topic's name may begin like that too, so folders and links stay.
func isAppleDouble(dir, name string) bool {
	if !strings.HasPrefix(name, "._") {
		return false
	}
	info, err := os.Lstat(filepath.Join(dir, name))
	return err == nil && info.Mode().IsRegular()
}

// Stat implements FS.
func (OS) Stat(name string) (fs.FileInfo, error) { return os.Stat(name) }

// SyncDir implements FS.
func (OS) SyncDir(name string) error {
	if !syncsDirectories {
		return nil
	}
	d, err := openFile(name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	err = syncFolder(d)
	if cerr := d.Close(); err == nil {
		err = cerr
	}
	return err
}

// Chtimes implements FS.
func (OS) Chtimes(name string, mtime time.Time) error { return os.Chtimes(name, mtime, mtime) }

// Usage implements FS.
func (OS) Usage(name string) (total, free int64, err error) { return usage(name) }

// Lock implements FS.
func (OS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := lockFile(f); err != nil {
		_ = f.Close() // the lock error is the one to report
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return f, nil
}

func dirOf(name string) string { return filepath.Dir(name) }
