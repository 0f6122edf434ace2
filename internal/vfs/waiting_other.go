//go:build !(linux && (amd64 || arm64))

package vfs

import (
	"errors"
	"os"
)

func datasync(f *os.File) error {
	MayBlock()
	return f.Sync()
}

func syncFolder(f *os.File) error { return datasync(f) }

func writeBack(*os.File, int64, int64) error { return errors.ErrUnsupported }

func mkdir(name string, perm os.FileMode) error { return os.Mkdir(name, perm) }

func remove(name string) error { return os.Remove(name) }

func rename(oldName, newName string) error { return os.Rename(oldName, newName) }
