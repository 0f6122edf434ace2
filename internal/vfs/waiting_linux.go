//go:build linux && (amd64 || arm64)

package vfs

import (
	"errors"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The calls in this file wait for a disk, and give up Go's processor meanwhile. An ordinary system call keeps it until the runtime's
// monitor has seen the same call twice, and that looks only every 10 ms in a calm process. So a series of syncs blocks a processor as
// a computation would. Once that holds for all of them, nobody polls the network and every request stands still.
// BenchmarkRoundTripBesideSyncs measures the difference.

// The runtime promises to keep these two functions for programs that link to them (go.dev/issue/67401).

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// withoutProcessor must not grow its stack or call anything that does, because the runtime may scan the stack meanwhile.
//
//go:nosplit
//go:norace
func withoutProcessor(trap, a1, a2, a3, a4 uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(trap, a1, a2, a3, a4, 0, 0)
	exitsyscall()
	return errno
}

// waitingCall makes a system call, and repeats it after a signal. A pointer must become a uintptr in the list of arguments itself.
// Only then does the compiler keep its target alive and in place.
//
//go:uintptrescapes
func waitingCall(trap, a1, a2, a3, a4 uintptr) error {
	for {
		switch errno := withoutProcessor(trap, a1, a2, a3, a4); errno {
		case 0:
			return nil
		case unix.EINTR:
		default:
			return errno
		}
	}
}

// onFile makes a waiting call whose first argument is an open file.
func onFile(op string, f *os.File, trap, a2, a3, a4 uintptr) error {
	return pathError(op, f.Name(), waitingCall(trap, f.Fd(), a2, a3, a4))
}

// onPath makes a waiting call that takes a folder, a name and one more argument.
func onPath(op, name string, trap, arg uintptr) error {
	p, err := unix.BytePtrFromString(name)
	if err == nil {
		err = waitingCall(trap, workingDir, uintptr(unsafe.Pointer(p)), arg, 0)
	}
	return pathError(op, name, err)
}

// workingDir is the negative AT_FDCWD as an argument.
const workingDir = ^uintptr(-unix.AT_FDCWD - 1)

func pathError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &os.PathError{Op: op, Path: name, Err: err}
}

// datasync flushes content and length but not the access times: one journal commit less than fsync.
func datasync(f *os.File) error { return onFile("fdatasync", f, unix.SYS_FDATASYNC, 0, 0, 0) }

func syncFolder(f *os.File) error { return onFile("sync", f, unix.SYS_FSYNC, 0, 0, 0) }

// writeBack writes n bytes of the page cache to the disk and waits for them. That does not make them durable.
func writeBack(f *os.File, off, n int64) error {
	err := onFile("sync_file_range", f, unix.SYS_SYNC_FILE_RANGE, uintptr(off), uintptr(n), unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EPERM) { // from a sandbox
		return errors.ErrUnsupported
	}
	return err
}

// mkdir is os.Mkdir. It waits for whoever else changes the parent.
func mkdir(name string, perm os.FileMode) error {
	return onPath("mkdir", name, unix.SYS_MKDIRAT, uintptr(perm.Perm()))
}

// remove is os.Remove. It frees the file's blocks, which the disk may have to discard.
func remove(name string) error {
	err := onPath("remove", name, unix.SYS_UNLINKAT, 0)
	if errors.Is(err, unix.EISDIR) {
		return onPath("remove", name, unix.SYS_UNLINKAT, unix.AT_REMOVEDIR)
	}
	return err
}

// rename is os.Rename. It removes the file that had the new name.
func rename(oldName, newName string) error {
	from, errFrom := unix.BytePtrFromString(oldName)
	to, errTo := unix.BytePtrFromString(newName)
	if errFrom != nil || errTo != nil || isFolder(newName) {
		return os.Rename(oldName, newName) // it refuses these, whereas the system would replace an empty folder
	}
	if err := waitingCall(unix.SYS_RENAMEAT, workingDir, uintptr(unsafe.Pointer(from)), workingDir, uintptr(unsafe.Pointer(to))); err != nil {
		return &os.LinkError{Op: "rename", Old: oldName, New: newName, Err: err}
	}
	return nil
}
