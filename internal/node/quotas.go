package node

import (
	"time"

	"github.com/kbroker/kbroker/internal/security/quota"
)

// newQuotas returns the quota manager that the node's broker and controller share.
func (n *Node) newQuotas() *quota.Manager {
	m := quota.New(quota.Options{Config: n.o.Config.Quotas, Logger: n.log.Named("quotas")})
	n.o.Registry.MustRegister(m)
	return m
}

// admitConnection applies connection_creation_rate to the listeners of the broker.
func (n *Node) admitConnection(_, host string) (delay time.Duration, admit bool) {
	return n.quotas.AdmitConnection(n.broker.Image().Quotas(), host, time.Now())
}
