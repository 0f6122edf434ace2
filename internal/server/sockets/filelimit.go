package sockets

import (
	"context"
	"net"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

type (
	// ListenFunc is the type of net.Listen.
	ListenFunc = func(network, address string) (net.Listener, error)
	dialFunc   = func(ctx context.Context, network, address string) (net.Conn, error)
)

// FreeFiles closes idle files, and reports whether there were any. Its methods call it when a connection finds no
// free file descriptor, and then try once more.
type FreeFiles func() bool

func (free FreeFiles) retry(open func() (net.Conn, error)) (net.Conn, error) {
	conn, err := open()
	if vfs.IsFileLimit(err) && free() { // mutant: no-descriptor-for-clients
		return open()
	}
	return conn, err
}

// Dial wraps a function that opens connections.
func (free FreeFiles) Dial(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return free.retry(func() (net.Conn, error) { return dial(ctx, network, address) })
	}
}

// Listen wraps a function that opens listeners.
func (free FreeFiles) Listen(listen ListenFunc) ListenFunc {
	return func(network, address string) (net.Listener, error) {
		l, err := listen(network, address)
		if err != nil {
			return nil, err
		}
		return &retryingListener{l, free}, nil
	}
}

type retryingListener struct {
	net.Listener
	free FreeFiles
}

func (l *retryingListener) Accept() (net.Conn, error) { return l.free.retry(l.Listener.Accept) }
