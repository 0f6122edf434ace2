package sockets

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
)

// Socket is an open socket of a listener.
type Socket struct {
	net.Listener
	Config config.Listener
}

// reservation is a socket of the broker that does not listen yet.
type reservation struct {
	listener config.Listener
	address  string
	release  func()
}

// Set holds the sockets that no server has taken over. Only Advertised and Registered are safe for concurrent use.
type Set struct {
	// Brokers and Controllers are the sockets of the two roles. Whoever takes them over sets the field to nil.
	Brokers, Controllers []Socket

	node       *config.Node
	listen     ListenFunc
	reserve    ReserveFunc
	advertised []config.Listener
	reserved   []reservation
}

// Open binds all listeners, but those of the broker refuse connections until ListenForClients. A host name is bound on all its addresses
// that this machine has, so localhost works with IPv4 and IPv6. The Set must be closed after an error too.
func (s *Set) Open(node *config.Node, listen ListenFunc, reserve ReserveFunc) error {
	s.node, s.listen, s.reserve, s.advertised = node, listen, reserve, slices.Clone(node.Advertised)
	for _, l := range node.Listeners {
		if slices.Contains(node.ControllerListeners, l.Name) && l.Port == 0 && node.Standalone {
			continue // no other node needs this listener or could learn its port
		}
		if err := s.open(l); err != nil {
			return err
		}
	}
	for i, l := range s.advertised {
		if _, bound, err := net.SplitHostPort(s.Address(l.Name)); err == nil && l.Port == 0 {
			port, _ := strconv.Atoi(bound) // It is a number.
			s.advertised[i].Port = int32(port)
		}
	}
	return nil
}

// ListenForClients opens the sockets that Open has only reserved. It looks no name up again, so it does not depend on a name server.
func (s *Set) ListenForClients() error {
	for len(s.reserved) > 0 {
		r := s.reserved[0]
		s.reserved = s.reserved[1:]
		r.release()
		socket, err := s.listen("tcp", r.address)
		if err != nil {
			return listenError(r.listener, r.address, err)
		}
		s.Brokers = append(s.Brokers, Socket{socket, r.listener})
	}
	return nil
}

// ReopenControllers opens the controller listeners again, after a server has closed them.
func (s *Set) ReopenControllers() error {
	c := s.node
	for _, l := range c.Listeners {
		if slices.Contains(c.ControllerListeners, l.Name) {
			if err := s.open(l); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Set) open(l config.Listener) error {
	addrs, err := addresses(l.Host)
	if err != nil {
		return fmt.Errorf("listener %s: host %s cannot be resolved: %w", l.Name, l.Host, err)
	}
	port, opened := l.Port, 0
	var last error
	for _, addr := range addrs {
		address := joinHostPort(addr, port)
		bound, err := s.bind(l, address)
		if errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT) {
			last = err // a name may stand for an address that this machine does not have, as ::1 without IPv6
			continue
		}
		if err != nil {
			return listenError(l, address, err)
		}
		if tcp, ok := bound.(*net.TCPAddr); ok && port == 0 {
			port = int32(tcp.Port)
		}
		opened++
	}
	if opened == 0 {
		return listenError(l, joinHostPort(l.Host, port), last)
	}
	return nil
}

// bind reserves an address of a listener, or listens there and returns the socket's address. A socket whose port the system chooses
// listens at once, as in Kafka. No client knows that port before the broker has registered.
func (s *Set) bind(l config.Listener, address string) (net.Addr, error) {
	role := &s.Brokers
	if slices.Contains(s.node.ControllerListeners, l.Name) {
		role = &s.Controllers
	}
	if role == &s.Brokers && l.Port != 0 { // mutant: ports/accept-while-starting
		release, err := s.reserve(address)
		if err == nil {
			s.reserved = append(s.reserved, reservation{l, address, release})
		}
		return nil, err
	}
	socket, err := s.listen("tcp", address)
	if err != nil {
		return nil, err
	}
	*role = append(*role, Socket{socket, l})
	return socket.Addr(), nil
}

func joinHostPort(host string, port int32) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// Address returns where a listener of the broker is bound, or an empty string.
func (s *Set) Address(listener string) string {
	for _, socket := range s.Brokers {
		if socket.Config.Name == listener {
			return socket.Addr().String()
		}
	}
	for _, r := range s.reserved {
		if r.listener.Name == listener {
			return r.address
		}
	}
	return ""
}

// Close closes the sockets that are still here.
func (s *Set) Close() (err error) {
	for _, socket := range slices.Concat(s.Brokers, s.Controllers) {
		err = errors.Join(err, socket.Close())
	}
	for _, r := range s.reserved {
		r.release()
	}
	s.reserved = nil
	return err
}

// ErrPortInUse is in the error for an address at which another process listens.
var ErrPortInUse = errors.New("the port is in use by another process")

func listenError(l config.Listener, address string, err error) error {
	where := fmt.Sprintf("listener %s cannot be opened at %s", l.Name, address)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%s: %w; stop it or choose another port with listeners", where, ErrPortInUse)
	case errors.Is(err, syscall.EACCES):
		return fmt.Errorf("%s: ports below 1024 need privileges; choose another port with listeners", where)
	default:
		return fmt.Errorf("%s: %w", where, err)
	}
}

// resolveTimeout bounds the look-up of a listener's host name.
const resolveTimeout = 5 * time.Second

// addresses returns what to listen on for a host: all addresses of a name, IPv4 first, and the host itself otherwise.
func addresses(host string) ([]string, error) {
	if host == "" || net.ParseIP(host) != nil {
		return []string{host}, nil
	}
	if host == "localhost" {
		return []string{"127.0.0.1", "::1"}, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupHost(ctx, host)
	lists.SortStableFunc(addrs, func(a, b string) int { return strings.Count(a, ":") - strings.Count(b, ":") })
	return slices.Compact(addrs), err
}

// Advertised returns the advertised listeners, with port 0 replaced by the bound port.
func (s *Set) Advertised() []config.Listener { return slices.Clone(s.advertised) }

// Registered returns the advertised listeners with the inter-broker listener first. Other brokers learn from that
// order on which listener to accept the offset exchange.
func (s *Set) Registered() []config.Listener {
	out := s.Advertised()
	if i := slices.IndexFunc(out, func(l config.Listener) bool { return l.Name == s.node.InterBroker }); i > 0 {
		out[0], out[i] = out[i], out[0]
	}
	return out
}
