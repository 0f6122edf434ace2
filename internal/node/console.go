package node

import (
	"net"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/console"
	"github.com/kbroker/kbroker/internal/node/monitoring/jmx"
	"github.com/kbroker/kbroker/internal/security/httpauth"
)

// startConsole opens the HTTP listener. A port in use is only a warning, so that several nodes can share a machine.
func (n *Node) startConsole() error {
	c := n.o.Config.HTTP
	if c.Listener == "" {
		return nil
	}
	l, err := n.o.Listen("tcp", c.Listener)
	if err != nil {
		n.log.Warn("no console: its address cannot be opened; choose another one with http.listener, or none with http.listener=",
			zap.String("address", c.Listener), zap.Error(err))
		return nil
	}
	o := console.Options{
		Listener: l, Gatherer: jmx.Wrap(n.o.Registry, jmx.Style(c.JMXNames)),
		Ready: n.Ready, InSync: n.health.InSync, Serving: n.health.Serving, Profiles: c.Profiles, Logger: n.log.Named("console"),
		Access: console.Access{
			Username: c.Username, Password: n.o.Config.HTTPPassword(), Secured: n.o.Config.IsSecured(), Hosts: httpauth.HostsOf(n.o.Config),
		},
	}
	o.Web = n.newWebConsole(l.Addr())
	scheme := "http://"
	if c.TLS {
		scheme, o.TLS = "https://", n.certificates.Endpoint(config.HTTPListener).ServerConfig
	}
	// Every node has a listener on localhost by default, so only one that was opened to others suggests that somebody wants the metrics.
	if o.Access.HealthOnly() && !httpauth.IsLoopback(l.Addr()) {
		n.log.Warn(console.NoLoginAdvice)
	}
	n.consoleURL, n.console = scheme+browsableAddress(c.Listener, l.Addr()), console.New(o)
	return nil
}

// browsableAddress returns the host:port that a browser on this machine can open.
func browsableAddress(configured string, bound net.Addr) string {
	host, port, _ := net.SplitHostPort(configured) // config has checked it
	if port == "0" {
		_, port, _ = net.SplitHostPort(bound.String())
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	return net.JoinHostPort(host, port)
}
