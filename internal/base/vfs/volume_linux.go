package vfs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Volume is a local file system that one call can sync as a whole.
type Volume struct {
	file   File
	device uint64
}

// VolumeOf returns the file system of a file, which must stay open while it is used. Only ext4 and XFS on a block device qualify: on
// network and FUSE file systems, syncfs need not reach the server's disk. 9p reports the type of its host, but has no block device.
func VolumeOf(f File) (v Volume, ok bool) {
	v.file = f
	if v.device, ok = deviceOf(f); !ok || unix.Major(v.device) == 0 {
		return v, false
	}
	return v, hasType(f, unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC)
}

// InMemory reports whether a file is on tmpfs, where nothing survives a power failure and a sync costs nothing.
func InMemory(f File) bool { return hasType(f, unix.TMPFS_MAGIC) }

func hasType(f File, types ...uint32) bool {
	var found unix.Statfs_t
	raw := f.OSFile()
	return raw != nil && unix.Fstatfs(int(raw.Fd()), &found) == nil && slices.Contains(types, uint32(found.Type))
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

// Sync makes all files and names durable. The volume's file must be a folder. Linux before 5.8 does not report failed writes here, so
// WriteOut the files that matter first.
//
// syncfs can also succeed although the commit of the file system's journal has failed. The file system then refuses every change, so
// the creation of a file without a name finds that out.
func (v Volume) Sync() error {
	folder := int(v.file.OSFile().Fd())
	if err := unix.Syncfs(folder); err != nil {
		return os.NewSyscallError("syncfs", err)
	}
	probe, err := unix.Openat(folder, ".", unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return &os.PathError{Op: "create a file after syncfs in", Path: v.file.Name(), Err: err}
	}
	return unix.Close(probe)
}

// UnsafeOptions says which options of an ext4 volume defeat its syncs. It finds none if the kernel does not show them.
func (v Volume) UnsafeOptions() []string {
	device, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(v.device), unix.Minor(v.device)))
	if err != nil {
		return nil
	}
	options, err := os.ReadFile(filepath.Join("/proc/fs/ext4", filepath.Base(device), "options"))
	if err != nil {
		return nil
	}
	return unsafeOptions(strings.Fields(string(options)))
}

func unsafeOptions(options []string) (found []string) {
	if slices.Contains(options, "nobarrier") {
		found = append(found, "with nobarrier, a sync leaves records in the disk's cache")
	}
	switch {
	case slices.Contains(options, "data=writeback"):
		found = append(found, "with data=writeback, the end of a file can show old data after a power failure")
	case !slices.Contains(options, "data=ordered") && !slices.Contains(options, "data=journal"):
		found = append(found, "without a journal, a power failure can damage the file system itself")
	}
	return found
}
