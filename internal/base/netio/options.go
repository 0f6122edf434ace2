package netio

import (
	"errors"
	"net"
	"syscall"
)

// SetBuffers sets the sizes of a connection's socket buffers in bytes; a negative one leaves the system's default.
// Connections that have none are left alone.
func SetBuffers(c net.Conn, send, receive int32) error {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return nil
	}
	var errs []error
	if send >= 0 {
		errs = append(errs, tcp.SetWriteBuffer(int(send)))
	}
	if receive >= 0 {
		errs = append(errs, tcp.SetReadBuffer(int(receive)))
	}
	return errors.Join(errs...)
}

// Abort resets a connection. The peer's next read fails instead of returning EOF, and undelivered data is lost. A
// connection that does not support resets is closed.
func Abort(c net.Conn) error {
	if l, ok := c.(interface{ SetLinger(seconds int) error }); ok {
		if err := l.SetLinger(0); err != nil {
			return errors.Join(err, c.Close())
		}
	}
	return c.Close()
}

// SetBacklog sets the length of a listener's accept queue. It does nothing for an in-memory listener, or if the system
// cannot change the backlog of an open socket.
func SetBacklog(l net.Listener, n int32) error {
	s, ok := l.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return err
	}
	return listenAgain(raw, int(n))
}
