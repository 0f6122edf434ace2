package web

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/auth"
)

// level is what the console allows at most. Each includes the ones before it.
type level int

const (
	levelOff level = iota
	levelMetadata
	levelRead
	levelWrite
)

// levelNames are the values of http.console.access.
var levelNames = []string{"off", "metadata", "read", "write"}

// Policy is what the console of a node offers. It is immutable.
type Policy struct {
	// Listener is the Kafka listener that the console is a client of.
	Listener config.Listener
	// Off explains why there is no console. It is empty if there is one.
	Off string

	level level
	// mechanisms are those of the listener that a person can log in with. There are none if it has no login.
	mechanisms []string
	hosts      Hosts
	// localOnly is set if the console is on only because its address is a loopback one. It explains that to other machines.
	localOnly string
}

// NewPolicy decides what a console at an address offers (web.W4). offered returns the SASL mechanisms of a listener.
func NewPolicy(c *config.Config, at net.Addr, offered func(listener string) []string) Policy {
	access := strings.ToLower(c.HTTP.ConsoleAccess)
	switch {
	case access == "off":
		return Policy{Off: "http.console.access is off"}
	case !c.Node.Broker:
		return Policy{Off: "this node is only a controller: open the console of a broker"}
	}
	p := chooseListener(c, offered)
	if p.Off != "" {
		return p
	}
	p.hosts = HostsOf(c)
	tcp, _ := at.(*net.TCPAddr)
	bypass := bypassAdvice(c, p.Listener, offered)
	switch {
	case access != "auto":
		p.level = level(slices.Index(levelNames, access))
	case p.hasLogin() && c.HTTP.TLS && bypass == "":
		p.level = levelRead
	case tcp != nil && tcp.IP.IsLoopback():
		p.level, p.localOnly = levelRead, cmp.Or(bypass, exposedAdvice)
	case bypass != "":
		return Policy{Off: bypass}
	case p.hasLogin():
		return Policy{Off: "passwords would cross the network in clear: set http.ssl.enable=true, or http.console.access=read behind a proxy with HTTPS"}
	default:
		return Policy{Off: exposedAdvice}
	}
	return p
}

const exposedAdvice = "other machines can reach this address: set http.console.access=read to open the console to them, " +
	"or http.console.access=metadata to do so without records"

func (p *Policy) hasLogin() bool { return len(p.mechanisms) > 0 }

// String describes the policy for the start of a node.
func (p *Policy) String() string {
	switch {
	case p.Off != "":
		return "health checks and metrics only"
	case p.hasLogin():
		return fmt.Sprintf("%s access for the users of listener %s", levelNames[p.level], p.Listener.Name)
	}
	return fmt.Sprintf("%s access through listener %s", levelNames[p.level], p.Listener.Name)
}

// bypassAdvice is not empty if the console would carry passwords to the listener between brokers while clients identify
// themselves with certificates or Kerberos. A firewall may keep clients from that listener, and the console would lead around
// it. An operator who has named the listener wants that.
func bypassAdvice(c *config.Config, chosen config.Listener, offered func(string) []string) string {
	if c.HTTP.ConsoleListener != "" || chosen.Name != c.Node.InterBroker {
		return ""
	}
	for _, l := range c.Node.Advertised {
		if l.Name != chosen.Name && (clientAuth(c, l) != "none" || slices.Contains(offered(l.Name), "GSSAPI")) {
			return fmt.Sprintf("clients of listener %s authenticate with certificates or Kerberos, and the console would let "+
				"them use a password of %s, the listener between brokers: add a SASL listener for people, or allow this "+
				"with http.console.listener.name=%[2]s", l.Name, chosen.Name)
		}
	}
	return ""
}

// clientAuth returns whether a listener asks for client certificates: none, requested or required.
func clientAuth(c *config.Config, l config.Listener) string {
	value, _ := c.TLSSettings(l.Name)("ssl.client.auth")
	if !config.UsesTLS(l.SecurityProtocol) {
		return "none"
	}
	return cmp.Or(strings.ToLower(strings.TrimSpace(value)), "none")
}

// chooseListener never picks a listener without a login on a secured node, because that one may be meant for brokers alone. An
// unsecured node uses the listener between brokers, whose addresses it is sure to reach.
func chooseListener(c *config.Config, offered func(string) []string) Policy {
	named := c.HTTP.ConsoleListener
	chosen := Policy{Off: "this node is secured, and the console needs a listener with SCRAM, PLAIN or OAUTHBEARER that does not require " +
		"client certificates: add one, or name a listener for anonymous use in http.console.listener.name"}
	if named != "" {
		chosen.Off = fmt.Sprintf("http.console.listener.name is %s: want a broker listener that requires neither client certificates nor Kerberos", named)
	} else if !c.IsSecured() {
		named = c.Node.InterBroker
	}
	for _, l := range c.Node.Advertised {
		p := Policy{Listener: l}
		p.mechanisms = slices.DeleteFunc(slices.Clone(loginMechanisms), func(m string) bool { return !slices.Contains(offered(l.Name), m) })
		switch {
		case clientAuth(c, l) == "required":
		case auth.UsesSASL(l.SecurityProtocol) && !p.hasLogin():
		case strings.EqualFold(named, l.Name):
			return p
		case named == "" && p.hasLogin() && (chosen.Off != "" || chosen.Listener.Name == c.Node.InterBroker):
			chosen = p
		}
	}
	return chosen
}

// DependsOnHost reports whether an ACL for particular hosts applies to a user. The brokers see the console's address and not
// the browser's, so they would give such a user the wrong rights. An empty name stands for any user.
func DependsOnHost(c *config.Config, img *metadata.Image, user string) bool {
	principal := "User:" + user
	if c.Authorization.Class == "" || slices.Contains(config.SplitSuperUsers(c.Authorization.SuperUsers), principal) {
		return false
	}
	for acl := range img.ACLsFrom("", "") {
		if acl.Host != metadata.ACLWildcard && (user == "" || acl.Principal == principal || acl.Principal == "User:*") {
			return true
		}
	}
	return false
}
