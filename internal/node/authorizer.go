package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/internal/server/api"
)

// newAuthorizer returns the authorizer for one kind of listener. It must read the same image as that listener's handlers,
// because fetch sessions repeat their checks when that image's ACLs change. See authorizer.Options for loaded.
func (n *Node) newAuthorizer(image func() *metadata.Image, loaded <-chan struct{}) api.Authorizer {
	if n.audit == nil {
		n.audit = authorizer.NewAudit(n.log.Named("authorizer"), n.o.Registry)
		n.o.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "kbroker_acls", Help: "ACLs in the cluster's metadata."},
			func() float64 { return float64(image().ACLCount()) }))
	}
	c := n.o.Config.Authorization
	if c.Class == "" {
		return api.AllowAll{}
	}
	return authorizer.New(authorizer.Options{Config: c, Image: image, Loaded: loaded, Audit: n.audit})
}
