//go:build !(linux && (amd64 || arm64)) || nolinkname

package vfs

import (
	"errors"
	"os"
)

func datasync(f *os.File) error { return f.Sync() }

func syncFolder(f *os.File) error { return datasync(f) }

func writeBack(*os.File, int64, int64) error { return errors.ErrUnsupported }
