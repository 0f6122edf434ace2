package netio

import (
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// rawReceiver reads from the socket below a TCP connection into two places at once. As in rawSender, the function that
// the runtime calls when the socket is readable is made once.
type rawReceiver struct {
	raw  syscall.RawConn
	step func(fd uintptr) bool

	into [2][]byte
	wait bool
	n    int
	err  error
	// lowWater is the socket's SO_RCVLOWAT, and wanted is that for the next wait. The kernel takes 0 for 1.
	lowWater, wanted int32
}

func newRawReceiver(src io.Reader) *rawReceiver {
	tcp, ok := src.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	r := &rawReceiver{raw: raw}
	r.step = r.pull
	return r
}

func (r *rawReceiver) read(p, next []byte, wait bool) (int, error) {
	r.into, r.wait, r.n, r.err = [2][]byte{p, next}, wait, 0, nil
	err := r.raw.Read(r.step)
	r.into = [2][]byte{} // an idle connection holds on to nothing
	switch {
	case err != nil:
		return 0, err
	case errors.Is(r.err, unix.EAGAIN):
		return 0, ErrNothingYet
	case r.err != nil:
		return 0, fmt.Errorf("read: %w", r.err)
	case r.n == 0:
		return 0, io.EOF
	}
	return r.n, nil
}

// expect uses few levels, because each change is a system call.
func (r *rawReceiver) expect(n int) {
	const low, high = 64 << 10, 256 << 10
	switch {
	case n >= high:
		r.wanted = high
	case n >= low:
		r.wanted = low
	default:
		r.wanted = 0
	}
}

// pull makes one read. It returns false to be called again when the socket is readable.
func (r *rawReceiver) pull(fd uintptr) bool {
	for {
		if len(r.into[1]) == 0 {
			r.n, r.err = syscall.Read(int(fd), r.into[0]) // not unix.Read: the race detector knows that it follows the peer's write
		} else {
			r.n, r.err = unix.Readv(int(fd), r.into[:])
		}
		switch {
		case errors.Is(r.err, unix.EINTR):
		case !r.wait || !errors.Is(r.err, unix.EAGAIN):
			return true
		case r.lowWater == r.wanted:
			return false
		default: // read again afterwards: an old kernel does not report the bytes that came before the change
			r.lowWater = r.wanted
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, int(r.lowWater)) // without it every packet wakes the reader
		}
	}
}
