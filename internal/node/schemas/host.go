package schemas

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/problem"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/links"
	"github.com/kbroker/kbroker/internal/schema/registry"
	"github.com/kbroker/kbroker/protocol/private"
)

// Broker is what a Host needs of this node's broker.
type Broker interface {
	Image() *metadata.Image
	Fetch(context.Context, broker.FetchRequest, func([]broker.FetchedPartition))
	ListOffsets(context.Context, broker.ListOffsetsRequest) []broker.ListedOffset
}

// Groups is what a Host needs of this node's group coordinator.
type Groups interface {
	PartitionFor(group string) int32
	DescribeGroups(context.Context, identity.Caller, *kmsg.DescribeGroupsRequest) *kmsg.DescribeGroupsResponse
}

// HostOptions configures a Host. All fields are required.
type HostOptions struct {
	// Registry configures the registry; the Host sets its Applied and Cluster.
	Registry registry.Options
	Broker   Broker
	Groups   Groups
	Links    *links.Links
	// Subscribe passes on the changes of the metadata, and Run starts a loop that ends with the node.
	Subscribe func(quorum.Subscriber)
	Run       func(name string, loop func(context.Context) error)
	Problems  *problem.List
	Metrics   prometheus.Registerer
}

// Host runs the registry of a broker from when it is first needed. It is safe for concurrent use.
type Host struct {
	o HostOptions
	// Start returns the registry, and starts it with the first call.
	Start func() (*registry.Registry, error)
}

// NewHost starts nothing.
func NewHost(o HostOptions) *Host {
	h := &Host{o: o}
	h.Start = sync.OnceValues(h.start)
	return h
}

func (h *Host) start() (*registry.Registry, error) {
	// A pool of its own keeps changes that wait for their turn from holding the connections of transactions.
	peers := peer.NewPool(h.o.Links.ToBrokers())
	o := h.o.Registry
	o.Applied, o.Cluster = h.o.Broker.Image, cluster{h, peers}
	r, err := registry.New(o)
	if err != nil {
		return nil, err
	}
	h.o.Subscribe(func(*metadata.Image, *metadata.Delta) { r.ImageChanged() })
	r.ImageChanged()
	h.o.Problems.Add(r.Problems)
	h.o.Metrics.MustRegister(r.Metrics()...)
	h.o.Run("schema registry", func(ctx context.Context) error {
		defer peers.Close()
		return r.Run(ctx)
	})
	return r, nil
}

// Serve answers the registry of another broker.
func (h *Host) Serve(ctx context.Context, req *private.SchemaRegistryRequest) *private.SchemaRegistryResponse {
	resp := &private.SchemaRegistryResponse{}
	var err error
	if req.Kind == private.SchemaGroupMembers {
		resp.Members, err = h.localMembers(ctx, req.Group)
	} else {
		var r *registry.Registry
		if r, err = h.Start(); err == nil {
			return r.Serve(ctx, req)
		}
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.CoordinatorNotAvailable.Code, new(err.Error())
	}
	return resp
}

// CheckBatch is a broker.SchemaCheck. During a takeover, the topics of Confluent Platform may have the configs, but not every broker
// would apply them.
func (h *Host) CheckBatch(ctx context.Context, began time.Time, topic string, rules *config.TopicSchemas, batch []byte) error {
	if !h.o.Registry.Image().Policy().OwnRecords {
		return nil
	}
	r, err := h.Start()
	if err != nil {
		return err
	}
	return r.CheckBatch(ctx, began, topic, rules, batch)
}

// Features adds to the features of a broker's registration that it serves the registry. The controller then protects _schemas.
func Features(supported []metadata.FeatureRange, serves bool) []metadata.FeatureRange {
	if serves {
		return append(supported, metadata.FeatureRange{Name: metadata.FeatureSchemaRegistry, Max: 1})
	}
	return supported
}
