package node

import (
	"context"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/problem"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/controller"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/coordinator/group"
	"github.com/kbroker/kbroker/internal/coordinator/readers"
	"github.com/kbroker/kbroker/internal/metadata/settings"
	"github.com/kbroker/kbroker/internal/node/disks"
	"github.com/kbroker/kbroker/internal/node/health"
	"github.com/kbroker/kbroker/internal/node/links"
	"github.com/kbroker/kbroker/internal/node/schemas"
	"github.com/kbroker/kbroker/internal/schema/registry"
	"github.com/kbroker/kbroker/internal/security/nodeauth"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/txncoord"
)

// Parts are the components of a started node, for tests that check state which no request shows. A component is nil if
// the node's roles do not need it.
type Parts struct {
	Options        *Options
	Settings       *settings.Effective
	Metadata       clusterLog
	Disks          *disks.Set
	Links          *links.Links
	SASL           *nodeauth.SASL
	TierStore      *holder.Holder
	Quorum         *quorum.Quorum
	Controller     *controller.Controller
	Broker         *broker.Broker
	Groups         *group.Coordinator
	Txns           *txncoord.Coordinator
	Readers        *readers.Service
	Schemas        *registry.Registry
	SchemaListener *schemas.Listener
	Health         *health.Health
	Problems       *problem.List
	Losses         *dataloss.Journal

	// Resign gives the quorum's leadership away.
	Resign func(context.Context)
	// Abort stops the node without handing anything over.
	Abort func() error
}

// Parts returns the node's components.
func (n *Node) Parts() Parts {
	return Parts{
		Options: &n.o, Settings: n.settings, Metadata: n.metadata, Disks: n.disks, Links: n.links, SASL: n.sasl,
		TierStore: n.tierStore, Quorum: n.quorum, Controller: n.controller, Broker: n.broker, Groups: n.groups,
		Txns: n.txns, Readers: n.readers, Schemas: n.schemas, SchemaListener: n.schemaListener, Health: n.health,
		Problems: &n.problems, Losses: n.losses, Resign: n.resign, Abort: func() error { return n.stop(false) },
	}
}
