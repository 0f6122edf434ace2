package sockets

import "golang.org/x/sys/unix"

// hold keeps a bound socket until release. Linux lets sockets with SO_REUSEADDR share a port while none listens, so that option is off
// meanwhile. It was needed to bind beside the closed connections of the previous process.
func hold(socket uintptr) (release func(), err error) {
	if err := unix.SetsockoptInt(int(socket), unix.SOL_SOCKET, unix.SO_REUSEADDR, 0); err != nil {
		return nil, err
	}
	fd, err := unix.FcntlInt(socket, unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return func() {
		// A child process that is just starting has the socket too, and must not stand in the listener's way. The listener reports it if it does.
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
		_ = unix.Close(fd)
	}, nil
}
