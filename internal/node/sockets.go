package node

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
	"github.com/kbroker/kbroker/internal/server"
)

// openSockets opens all listeners. A host name is bound on all its addresses that this machine has, so localhost works with
// IPv4 and IPv6.
func (n *Node) openSockets() error {
	node := &n.o.Config.Node
	for _, l := range node.Listeners {
		if slices.Contains(node.ControllerListeners, l.Name) && l.Port == 0 && node.Standalone {
			continue // no other node needs this listener or could learn its port
		}
		if err := n.openListener(l); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) openListener(l config.Listener) error {
	addrs, err := addresses(l.Host)
	if err != nil {
		return fmt.Errorf("listener %s: host %s cannot be resolved: %w", l.Name, l.Host, err)
	}
	port, opened := l.Port, 0
	var last error
	for _, addr := range addrs {
		s, err := n.o.Listen("tcp", net.JoinHostPort(addr, strconv.Itoa(int(port))))
		if errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT) {
			last = err // a name may stand for an address that this machine does not have, as ::1 without IPv6
			continue
		}
		if err != nil {
			return listenError(l, addr, port, err)
		}
		if tcp, ok := s.Addr().(*net.TCPAddr); ok && port == 0 {
			port = int32(tcp.Port)
		}
		listener := server.Listener{Name: l.Name, Socket: s, TLS: n.certificates.server(l), SASL: n.sasl.offered[l.Name]}
		listener.ForNodes = l.Name == n.o.Config.Node.InterBroker || slices.Contains(n.o.Config.Node.ControllerListeners, l.Name)
		if slices.Contains(n.o.Config.Node.ControllerListeners, l.Name) {
			n.controllerSockets = append(n.controllerSockets, listener)
		} else {
			listener.Protected = l.Name == n.o.Config.Node.InterBroker && n.hasOtherClientListener(l.Name)
			n.sockets = append(n.sockets, listener)
		}
		opened++
	}
	if opened == 0 {
		return listenError(l, l.Host, port, last)
	}
	return nil
}

// hasOtherClientListener reports whether clients have another listener than the named one, which is then for brokers alone.
func (n *Node) hasOtherClientListener(name string) bool {
	node := &n.o.Config.Node
	return slices.ContainsFunc(node.Listeners, func(l config.Listener) bool {
		return l.Name != name && !slices.Contains(node.ControllerListeners, l.Name)
	})
}

var errPortInUse = errors.New("the port is in use by another process")

func listenError(l config.Listener, addr string, port int32, err error) error {
	where := fmt.Sprintf("listener %s cannot be opened at %s", l.Name, net.JoinHostPort(addr, strconv.Itoa(int(port))))
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%s: %w; stop it or choose another port with listeners", where, errPortInUse)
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
	slices.SortStableFunc(addrs, func(a, b string) int { return strings.Count(a, ":") - strings.Count(b, ":") })
	return slices.Compact(addrs), err
}

// advertised returns the advertised listeners, with port 0 replaced by the bound port.
func (n *Node) advertised() []config.Listener {
	out := slices.Clone(n.o.Config.Node.Advertised)
	for i := range out {
		if out[i].Port != 0 {
			continue
		}
		for _, s := range n.sockets {
			if tcp, ok := s.Socket.Addr().(*net.TCPAddr); ok && s.Name == out[i].Name {
				out[i].Port = int32(tcp.Port)
			}
		}
	}
	return out
}

// registeredListeners returns the advertised listeners with the inter-broker listener first. Other brokers learn from that
// order on which listener to accept the offset exchange.
func (n *Node) registeredListeners() []config.Listener {
	out := n.advertised()
	if i := slices.IndexFunc(out, func(l config.Listener) bool { return l.Name == n.o.Config.Node.InterBroker }); i > 0 {
		out[0], out[i] = out[i], out[0]
	}
	return out
}
