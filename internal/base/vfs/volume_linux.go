package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// Volume is a local file system that one call can sync as a whole.
type Volume struct {
	file   File
	device uint64
}

// VolumeOf returns the file system of a file, which must stay open while it is used. Only ext4 and XFS qualify: on network and FUSE
// file systems, syncfs need not reach the server's disk.
func VolumeOf(f File) (v Volume, ok bool) {
	var kind unix.Statfs_t
	if v.device, ok = deviceOf(f); !ok || unix.Fstatfs(int(f.OSFile().Fd()), &kind) != nil {
		return v, false
	}
	v.file = f
	return v, kind.Type == unix.EXT4_SUPER_MAGIC || kind.Type == unix.XFS_SUPER_MAGIC
}

func deviceOf(f File) (device uint64, ok bool) {
	var st unix.Stat_t
	raw := f.OSFile()
	ok = raw != nil && unix.Fstat(int(raw.Fd()), &st) == nil
	return st.Dev, ok
}

// Holds reports whether a file is on the volume. A partition's directory may be a link to another.
func (v Volume) Holds(f File) bool {
	device, ok := deviceOf(f)
	return ok && device == v.device
}

// Sync makes all files and names durable. Linux before 5.8 does not report failed writes here, so WriteOut the files that matter first.
func (v Volume) Sync() error {
	return os.NewSyscallError("syncfs", unix.Syncfs(int(v.file.OSFile().Fd())))
}
