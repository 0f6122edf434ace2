package netio

import "syscall"

// listenAgain sets the backlog of a listening socket: Linux takes a second listen as a change of it.
func listenAgain(raw syscall.RawConn, backlog int) error {
	var failed error
	if err := raw.Control(func(fd uintptr) { failed = syscall.Listen(int(fd), backlog) }); err != nil {
		return err
	}
	return failed
}
