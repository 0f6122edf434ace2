//go:build linux && (amd64 || arm64) && !nolinkname

package vfs

import (
	"errors"
	"os"
	"syscall"
	_ "unsafe" // for go:linkname

	"golang.org/x/sys/unix"
)

// The syncs in this file wait for a disk, and give up Go's processor meanwhile. An ordinary system call keeps it until the runtime's
// monitor has seen the same call twice, and that looks only every 10 ms in a calm process. So a series of syncs blocks a processor as
// a computation would. Once that holds for all of them, nobody polls the network and every request stands still.
// BenchmarkRoundTripBesideSyncs measures the difference. The build tag nolinkname selects ordinary system calls.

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

// onFile makes a system call whose first argument is an open file, and repeats it after a signal.
func onFile(op string, f *os.File, trap, a2, a3, a4 uintptr) error {
	for {
		switch errno := withoutProcessor(trap, f.Fd(), a2, a3, a4); errno {
		case 0:
			return nil
		case unix.EINTR:
		default:
			return &os.PathError{Op: op, Path: f.Name(), Err: errno}
		}
	}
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
