package netns

import (
	"errors"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// listenUDP opens a socket in the namespace of a host. The socket stays there, whichever thread uses it.
//
// The thread has to return to its own namespace rather than end, because the kernel would kill the nodes that it has started.
func (w *Network) listenUDP(host int32, address string) (net.PacketConn, error) {
	runtime.LockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return nil, err
	}
	defer own.Close()
	var socket net.PacketConn
	if err = enter("/run/netns/" + w.host(host)); err == nil {
		socket, err = net.ListenPacket("udp4", address)
	}
	if errBack := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); errBack != nil {
		return nil, errors.Join(err, errBack) // The thread stays locked, so no other goroutine runs in the wrong namespace.
	}
	runtime.UnlockOSThread()
	return socket, err
}

// enter moves the thread into a network namespace.
func enter(path string) error {
	namespace, err := os.Open(path)
	if err != nil {
		return err
	}
	defer namespace.Close()
	return unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
}
