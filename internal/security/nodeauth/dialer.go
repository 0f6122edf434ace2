package nodeauth

import (
	"fmt"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/peer"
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
		o.Dial = peer.DialTLS(d.Dial, d.Certificates.Endpoint(listener).Config)
	}
	return o
}
