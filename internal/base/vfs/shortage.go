package vfs

import (
	"errors"
	"syscall"
)

// IsNoSpace reports whether an error means that a disk or a quota is used up.
func IsNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// IsFileLimit reports whether an error means that the process or the system can open no more files.
func IsFileLimit(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// allocateChunk is how many zeros Allocate writes at a time.
const allocateChunk = 1 << 20

// Allocate grows a file with zeros to a size, so that they occupy disk space. It writes them only where the file system
// cannot allocate blocks otherwise.
func Allocate(f File, size int64) error {
	if raw := f.OSFile(); raw != nil {
		if err := fallocate(raw, size); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	pos, err := f.Size()
	for zeros := make([]byte, min(size, allocateChunk)); err == nil && pos < size; pos += allocateChunk {
		_, err = f.WriteAt(zeros[:min(size-pos, allocateChunk)], pos)
	}
	return err
}

// WriteOut hands all of a file to the disk and waits for that. It reports a failed write as Sync would, and is cheaper
// on a Volume, because it need not make the file durable. Other file systems may ignore the cheaper call, as overlayfs does.
func WriteOut(f File) error {
	if _, ok := VolumeOf(f); ok {
		if err := writeBack(f.OSFile(), 0, 0); !errors.Is(err, errors.ErrUnsupported) { // a length of 0 is the whole file
			return err
		}
	}
	return f.Sync()
}
