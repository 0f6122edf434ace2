package vfs

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// OpenUncached opens a file for reads that come from the disk and leave the page cache as it is. Where the file system cannot do
// that, the reads are ordinary ones.
func OpenUncached(fsys FS, name string) (File, error) {
	f, err := fsys.Open(name, os.O_RDONLY, 0)
	if err != nil || f.OSFile() == nil {
		return f, err
	}
	if _, unsupported := unix.FcntlInt(f.OSFile().Fd(), unix.F_SETFL, unix.O_DIRECT); unsupported == nil {
		return directFile{f}, nil
	}
	return f, nil
}

const (
	// directAlign is a multiple of the block size of every common device. O_DIRECT needs memory, position and length aligned to it.
	directAlign = 4096
	directBytes = 1<<20 + directAlign
)

var directBuffers = sync.Pool{New: func() any {
	b := make([]byte, directBytes+directAlign)
	skip := -uintptr(unsafe.Pointer(unsafe.SliceData(b))) % directAlign
	b = b[skip:][:directBytes]
	return &b
}}

// directFile reads any range of a file that was opened with O_DIRECT.
type directFile struct{ File }

// ReadAt implements io.ReaderAt.
func (f directFile) ReadAt(p []byte, pos int64) (n int, err error) {
	buf := directBuffers.Get().(*[]byte)
	defer directBuffers.Put(buf)
	for n < len(p) {
		skip := int((pos + int64(n)) % directAlign)
		want := min(directBytes, (skip+len(p)-n+directAlign-1)/directAlign*directAlign)
		// os.File.ReadAt would follow a short read with an unaligned one.
		got, err := syscall.Pread(int(f.OSFile().Fd()), (*buf)[:want], pos+int64(n-skip))
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil {
			return n, &os.PathError{Op: "read", Path: f.Name(), Err: err}
		}
		if got <= skip {
			return n, io.EOF
		}
		n += copy(p[n:], (*buf)[skip:got])
	}
	return n, nil
}
