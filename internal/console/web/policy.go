package web

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/httpauth"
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
	hosts      httpauth.Hosts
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
	if c.SignOn.Issuer != "" && !p.hasLogin() { // an operator who has asked for a login must not get a console without one
		return Policy{Off: p.SignOnObstacle()}
	}
	p.hosts = httpauth.HostsOf(c)
	bypass := bypassAdvice(c, p.Listener, offered)
	switch {
	case access != "auto":
		p.level = level(slices.Index(levelNames, access))
	case p.hasLogin() && c.HTTP.TLS && bypass == "":
		p.level = levelRead
	case httpauth.IsLoopback(at):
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

// SignOnObstacle explains why the console's listener cannot serve single sign-on. It is empty if it can.
func (p *Policy) SignOnObstacle() string {
	if slices.Contains(p.mechanisms, "OAUTHBEARER") {
		return ""
	}
	return fmt.Sprintf("single sign-on needs OAUTHBEARER, which listener %s does not offer: add it to sasl.enabled.mechanisms, "+
		"or name another listener in http.console.listener.name", p.Listener.Name)
}

// String describes the policy for the start of a node.
func (p *Policy) String() string {
	switch {
	case p.Off != "":
		return "without the web console"
	case p.hasLogin():
		return fmt.Sprintf("%s access for the users of listener %s", levelNames[p.level], p.Listener.Name)
	}
	return fmt.Sprintf("%s access through listener %s", levelNames[p.level], p.Listener.Name)
}

// bypassAdvice is not empty if the console would lead passwords around the authentication of clients. An operator who has
// named the listener wants that.
func bypassAdvice(c *config.Config, chosen config.Listener, offered httpauth.Offered) string {
	bypassed := httpauth.Bypassed(c, chosen, offered)
	if c.HTTP.ConsoleListener != "" || bypassed == "" {
		return ""
	}
	return fmt.Sprintf("clients of listener %s authenticate with certificates or Kerberos, and the console would let "+
		"them use a password of %s, the listener between brokers: add a SASL listener for people, or allow this "+
		"with http.console.listener.name=%[2]s", bypassed, chosen.Name)
}

func chooseListener(c *config.Config, offered httpauth.Offered) Policy {
	named := c.HTTP.ConsoleListener
	switch l, ok := httpauth.ChooseListener(c, named, offered); {
	case ok:
		return Policy{Listener: l.Listener, mechanisms: l.Mechanisms}
	case named != "":
		return Policy{Off: fmt.Sprintf("http.console.listener.name is %s: want a broker listener that requires neither client certificates nor Kerberos", named)}
	}
	return Policy{Off: "this node is secured, and the console needs a listener with SCRAM, PLAIN or OAUTHBEARER that does not require " +
		"client certificates: add one, or name a listener for anonymous use in http.console.listener.name"}
}

// DependsOnHost reports whether an ACL for particular hosts applies to a user. The brokers see the console's address and not
// the browser's, so they would give such a user the wrong rights. An empty name stands for any user.
func DependsOnHost(c *config.Config, img *metadata.Image, user string, groups *identity.Groups) bool {
	principal := "User:" + user
	if c.Authorization.Class == "" || slices.Contains(config.SplitSuperUsers(c.Authorization.SuperUsers), principal) {
		return false
	}
	for acl := range img.ACLsFrom("", "") {
		if acl.Host != metadata.ACLWildcard && (user == "" || acl.Principal == principal || acl.Principal == "User:*" || groups.HasPrincipal(acl.Principal)) {
			return true
		}
	}
	return false
}
