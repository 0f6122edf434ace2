package sockets

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"syscall"
)

// ReserveFunc checks that a listener could be opened at an address, and returns the errors of net.Listen. Until release is called,
// connections to the address are refused.
type ReserveFunc = func(address string) (release func(), err error)

// errBound stops package net before it listens.
var errBound = errors.New("the socket is bound")

// Reserve is the ReserveFunc of the real network. It binds a socket and never listens, so no client gets in even for a moment. On Linux,
// that socket also keeps other processes from the port.
func Reserve(address string) (release func(), err error) {
	// Package net chooses the address family and the options, so they are those of the later listener.
	c := net.ListenConfig{Control: func(network, resolved string, raw syscall.RawConn) error {
		at, failed := socketAddress(network, resolved)
		if failed != nil {
			return failed
		}
		err := raw.Control(func(fd uintptr) {
			if failed = bind(syscall.Bind, fd, at); failed == nil {
				release, failed = hold(fd)
			}
		})
		return cmp.Or(err, failed, errBound)
	}}
	c.SetMultipathTCP(false) // It would try again with plain TCP after any error.
	_, err = c.Listen(context.Background(), "tcp", address)
	if release != nil {
		return release, nil
	}
	return nil, err
}

// bind hides that the type of a socket differs between systems.
func bind[Socket ~int | ~uintptr](call func(Socket, syscall.Sockaddr) error, fd uintptr, at syscall.Sockaddr) error {
	return call(Socket(fd), at)
}

func socketAddress(network, address string) (syscall.Sockaddr, error) {
	if strings.HasPrefix(address, ":") {
		address = "0.0.0.0" + address
	}
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	ip, port := parsed.Addr(), int(parsed.Port())
	if network == "tcp4" {
		return &syscall.SockaddrInet4{Addr: ip.As4(), Port: port}, nil
	}
	at := &syscall.SockaddrInet6{Port: port}
	if !ip.IsUnspecified() { // 0.0.0.0 stands for all addresses of both families.
		at.Addr = ip.As16()
	}
	if ip.Zone() != "" {
		at.ZoneId = zoneIndex(ip.Zone())
	}
	return at, nil
}

// zoneIndex takes the name or the number of a network interface. For an unknown one it returns 0, which the system refuses.
func zoneIndex(zone string) uint32 {
	if link, err := net.InterfaceByName(zone); err == nil {
		return uint32(link.Index)
	}
	index, _ := strconv.ParseUint(zone, 10, 32)
	return uint32(index)
}

// ReserveByListening is the ReserveFunc of a simulated network, which cannot bind without listening.
func ReserveByListening(listen ListenFunc) ReserveFunc {
	return func(address string) (func(), error) {
		l, err := listen("tcp", address)
		if err != nil {
			return nil, err
		}
		return func() {}, l.Close()
	}
}
