package nodeauth

import (
	"context"
	"fmt"
	"net"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/netio"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/security/auth/tlsconfig"
)

// Dialer connects a node to the listeners of other nodes.
type Dialer struct {
	Config       *config.Config
	Dial         peer.DialFunc
	Certificates *Certificates
	SASL         *SASL
}

// PeerOptions configures connections to the named listener.
func (d Dialer) PeerOptions(listener string) peer.Options {
	node := &d.Config.Node
	o := peer.Options{
		Dial: d.Dial, Login: d.SASL.logins[listener], ClientID: fmt.Sprintf("broker-%d", node.ID), Negotiate: true,
	}
	if config.UsesTLS(node.Protocol(listener)) {
		o.Dial = dialWatched(d.Dial, d.Certificates.Endpoint(listener))
	}
	return o
}

// dialWatched adds TLS to dial. A connection is closed once the other node's certificate is revoked.
func dialWatched(dial peer.DialFunc, e *tlsconfig.Endpoint) peer.DialFunc {
	dial = peer.DialTLS(dial, e.Config)
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if c, ok := conn.(*netio.TLSConn); ok {
			// Closing the socket fails its owner's next read or write, and the owner then closes c.
			c.OnClose = e.Watch(new(c.ConnectionState()), func(error) { _ = c.NetConn().Close() })
		}
		return conn, err
	}
}
