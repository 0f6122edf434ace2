package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/console/history"
	"github.com/kbroker/kbroker/internal/console/signon"
	"github.com/kbroker/kbroker/internal/console/web"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
	"github.com/kbroker/kbroker/internal/security/httpauth"
	"github.com/kbroker/kbroker/internal/security/nodeauth"
)

// consoleDialTimeout keeps a machine that is switched off from stalling the pages.
const consoleDialTimeout = 2 * time.Second

// newWebConsole must run while the node still owns its sockets.
func (n *Node) newWebConsole(at net.Addr) *web.Server {
	o := web.Options{
		NodeID: n.o.Config.Node.ID, Version: n.o.Version, Logger: n.log.Named("console"), Serving: n.health.Started.Load,
		AuditLog: n.auditLog,
		Image:    n.image,
		Tiered:   n.o.Config.Tier.Enabled(),
		DependsOnHost: func(user string, groups *identity.Groups) bool {
			return web.DependsOnHost(n.o.Config, n.image(), user, groups)
		},
	}
	o.Policy = web.NewPolicy(n.o.Config, at, httpauth.NamesOf(n.sasl.Offered))
	o.ExternalRegistry, o.SchemaMemory, o.Secured = n.externalRegistry(), n.schemaMemory, n.o.Config.IsSecured()
	o.Authorization, o.TrustedProxies = n.o.Config.Authorization, n.o.Config.TrustedProxies()
	if n.schemaListener != nil {
		o.SchemaRegistry = n.schemaListener.ForConsole(o.Policy.Listener.Name)
	}
	if o.Policy.Off != "" {
		o.Logger.Info("the web console is off: " + o.Policy.Off)
	} else {
		o.Logger.Info("the web console is on: " + o.Policy.String())
	}
	if n.o.Config.SignOn.Issuer != "" && o.Policy.Off == "" {
		n.addSignOn(&o)
	}
	for _, l := range n.sockets.Advertised() {
		if l.Name == o.Policy.Listener.Name {
			o.Seed, o.Dial = l.Address(), n.consoleDialer(l)
		}
		if l.Name == n.o.Config.Node.InterBroker {
			asNode := nodeauth.Dialer{Config: n.o.Config, Certificates: n.certificates, SASL: n.sasl, Dial: n.shortcutTo(l)}
			o.Recorder = &history.Recorder{Seed: l.Address(), Peer: asNode.PeerOptions(l.Name), Serving: o.Serving, Logger: o.Logger}
		}
	}
	return web.New(o)
}

func (n *Node) addSignOn(o *web.Options) {
	if obstacle := o.Policy.SignOnObstacle(); obstacle != "" {
		o.Logger.Warn(obstacle)
	}
	listener := o.Policy.Listener.Name
	o.SignOn = signon.New(signon.Options{
		SignOn: n.o.Config.SignOn, ClientSecret: n.o.Config.SignOnSecret(), Dial: n.o.Dial,
		Identify: func(ctx context.Context, token string) (*sasl.Identity, error) {
			return httpauth.IdentifyToken(ctx, n.sasl.Offered(listener), token)
		},
	})
	o.AskBroker = func(ctx context.Context, id int32, req kmsg.Request) (kmsg.Response, error) {
		return n.links.Do(ctx, id, req)
	}
}

// shortcutTo returns a dialer that reaches this broker at its socket, because the advertised address may be a port that is
// mapped outside a container.
func (n *Node) shortcutTo(advertised config.Listener) peer.DialFunc {
	own := cmp.Or(n.sockets.Address(advertised.Name), advertised.Address()) // Go dials an unspecified address on the local system
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, consoleDialTimeout)
		defer cancel()
		if address == advertised.Address() {
			address = own
		}
		return n.o.Dial(ctx, network, address)
	}
}

// consoleDialer connects to a listener without the node's certificate.
func (n *Node) consoleDialer(advertised config.Listener) peer.DialFunc {
	dial := n.shortcutTo(advertised)
	if !config.UsesTLS(advertised.SecurityProtocol) {
		return dial
	}
	return peer.DialTLS(dial, func(host string) *tls.Config {
		c := n.certificates.Endpoint(advertised.Name).Config(host)
		c.Certificates, c.GetClientCertificate = nil, nil
		return c
	})
}
