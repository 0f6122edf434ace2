package vfs

import (
	"errors"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// allocate gives a range of a file its blocks, on ext4 only. XFS allocates ahead by itself, and btrfs would stop compressing the file.
func allocate(f *os.File, off, n int64) {
	if onExt4(f) {
		_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, off, n) // the write reports a full or broken disk
	}
}

// deallocate frees the blocks behind the end of a file. It keeps the modification time, which retention may go by.
func deallocate(f *os.File) {
	if st, err := f.Stat(); err == nil && onExt4(f) && f.Truncate(st.Size()) == nil {
		modified := unix.NsecToTimeval(st.ModTime().UnixNano())
		_ = unix.Futimes(int(f.Fd()), []unix.Timeval{modified, modified}) // a later time only delays retention
	}
}

func dropCache(f *os.File, off, n int64) error {
	if err := writeBack(f, off, n); err != nil && !errors.Is(err, errors.ErrUnsupported) { // Dirty pages would stay.
		return err
	}
	return os.NewSyscallError("fadvise", unix.Fadvise(int(f.Fd()), off, n, unix.FADV_DONTNEED))
}

func onExt4(f *os.File) bool {
	var volume unix.Statfs_t
	return unix.Fstatfs(int(f.Fd()), &volume) == nil && volume.Type == unix.EXT4_SUPER_MAGIC
}

// lockFile takes the lock that Java's file locks see, so that Apache Kafka and this program keep out of each other's
// directories. It belongs to the open file: a process that locks twice is refused, too. Kernels without it, such as gVisor's,
// get a lock that only this program heeds.
func lockFile(f *os.File) error {
	whole := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart}
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &whole)
	if errors.Is(err, unix.EINVAL) {
		return flock(f)
	}
	return lockError(err)
}

// openFile is os.OpenFile without the attempt to add the file to the network poller. That fails for regular files after five
// system calls, and a start opens several files for each partition.
func openFile(name string, flag int, perm os.FileMode) (*os.File, error) {
	fd, err := open(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// open asks the system to keep no access times. The first read after every append would otherwise write to the journal.
func open(name string, flag int, perm os.FileMode) (int, error) {
	for noAtime := unix.O_NOATIME; ; {
		fd, err := unix.Open(name, flag|noAtime|unix.O_CLOEXEC, uint32(perm.Perm()))
		switch {
		case err == nil:
			return fd, nil
		case errors.Is(err, unix.EPERM) && noAtime != 0: // only the owner of a file may ask for it
			noAtime = 0
		case !errors.Is(err, unix.EINTR):
			return -1, &os.PathError{Op: "open", Path: name, Err: err}
		}
	}
}

// readFile makes no os.File, which would cost as much as reading a small file.
func readFile(name string) ([]byte, error) {
	fd, err := open(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(fd) }() // read only: nothing can be lost
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return nil, &os.PathError{Op: "stat", Path: name, Err: err}
	}
	b := make([]byte, st.Size)
	for got := 0; got < len(b); {
		switch n, err := unix.Read(fd, b[got:]); {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return nil, &os.PathError{Op: "read", Path: name, Err: err}
		case n == 0:
			return b[:got], nil
		default:
			got += n
		}
	}
	return b, nil
}

// readNames makes no os.File and no fs.DirEntry, because a start lists the folder of every partition.
func readNames(dir string) ([]string, error) {
	fd, err := open(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(fd) }() // read only: nothing can be lost
	var buf [4 << 10]byte
	names := make([]string, 0, 4)
	for {
		switch n, err := unix.Getdents(fd, buf[:]); {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return nil, &os.PathError{Op: "readdirent", Path: dir, Err: err}
		case n == 0:
			slices.Sort(names)
			return names, nil
		default:
			_, _, names = unix.ParseDirent(buf[:n], -1, names)
		}
	}
}
