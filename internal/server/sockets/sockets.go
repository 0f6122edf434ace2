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

	// address is what was given to the ListenFunc.
	address string
}

// Set holds the sockets that no server has taken over. Only Advertised and Registered are safe for concurrent use.
type Set struct {
	// Brokers and Controllers are the sockets of the two roles. Whoever takes them over sets the field to nil.
	Brokers, Controllers []Socket

	node       *config.Node
	listen     ListenFunc
	advertised []config.Listener
	// suspended has the sockets that SuspendBrokers has closed.
	suspended []Socket
}

// Open opens all listeners. A host name is bound on all its addresses that this machine has, so localhost works with
// IPv4 and IPv6. The Set must be closed after an error too.
func (s *Set) Open(node *config.Node, listen ListenFunc) error {
	s.node, s.listen, s.advertised = node, listen, slices.Clone(node.Advertised)
	for _, l := range node.Listeners {
		if slices.Contains(node.ControllerListeners, l.Name) && l.Port == 0 && node.Standalone {
			continue // no other node needs this listener or could learn its port
		}
		if err := s.open(l); err != nil {
			return err
		}
	}
	for i, l := range s.advertised {
		if tcp, ok := s.Addr(l.Name).(*net.TCPAddr); ok && l.Port == 0 {
			s.advertised[i].Port = int32(tcp.Port)
		}
	}
	return nil
}

// SuspendBrokers closes the broker's sockets until ResumeBrokers, so that they refuse connections. A socket whose port the system has
// chosen stays open, as in Kafka. It might not get that port again, and no client knows the port before the broker has registered.
func (s *Set) SuspendBrokers() (err error) {
	var open []Socket
	for _, socket := range s.Brokers {
		if socket.Config.Port == 0 {
			open = append(open, socket)
			continue
		}
		err = errors.Join(err, socket.Close())
		s.suspended = append(s.suspended, socket)
	}
	s.Brokers = open
	return err
}

// ResumeBrokers opens the sockets that SuspendBrokers has closed. It looks no name up again, so it does not depend on a name server.
func (s *Set) ResumeBrokers() (err error) {
	for _, socket := range s.suspended {
		socket.Listener, err = s.listen("tcp", socket.address)
		if err != nil {
			return listenError(socket.Config, socket.address, err)
		}
		s.Brokers = append(s.Brokers, socket)
	}
	s.suspended = nil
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
		socket, err := s.listen("tcp", address)
		if errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT) {
			last = err // a name may stand for an address that this machine does not have, as ::1 without IPv6
			continue
		}
		if err != nil {
			return listenError(l, address, err)
		}
		if tcp, ok := socket.Addr().(*net.TCPAddr); ok && port == 0 {
			port = int32(tcp.Port)
		}
		if slices.Contains(s.node.ControllerListeners, l.Name) {
			s.Controllers = append(s.Controllers, Socket{socket, l, address})
		} else {
			s.Brokers = append(s.Brokers, Socket{socket, l, address})
		}
		opened++
	}
	if opened == 0 {
		return listenError(l, joinHostPort(l.Host, port), last)
	}
	return nil
}

func joinHostPort(host string, port int32) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// Addr returns where a listener of the broker is bound, or nil.
func (s *Set) Addr(listener string) net.Addr {
	for _, socket := range s.Brokers {
		if socket.Config.Name == listener {
			return socket.Addr()
		}
	}
	return nil
}

// Close closes the sockets that are still here.
func (s *Set) Close() (err error) {
	for _, socket := range slices.Concat(s.Brokers, s.Controllers) {
		err = errors.Join(err, socket.Close())
	}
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
