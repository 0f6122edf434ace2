package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/controller/membership"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/links"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/internal/takeover/live"
	"github.com/kbroker/kbroker/protocol/private"
)

// brokerLink carries the broker's own requests to the active controller.
type brokerLink struct{ n *Node }

// Forward implements registration.Controller.
func (l brokerLink) Forward(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	live.FitRequest(l.n.image(), req)
	if l.n.diskWatcher.QuorumStuck() && req.Key() == kmsg.BrokerHeartbeat.Int16() {
		isSelf := func(id int32) bool { return id == l.n.o.Config.Node.ID }
		if others := slices.DeleteFunc(slices.Clone(l.n.quorum.Voters()), isSelf); len(others) > 0 {
			return l.n.links.Router.SendToVoters(ctx, others, req)
		}
	}
	return l.n.links.Router.Send(ctx, req)
}

// localController serves the requests on controller listeners. It refuses them unless this node is the active
// controller, so that the sender looks for the right one.
type localController struct{ n *Node }

// Forward implements api.Controller.
func (l localController) Forward(ctx context.Context, who api.Caller, req kmsg.Request) (kmsg.Response, error) {
	if !l.n.quorum.Leadership().Active {
		return nil, fmt.Errorf("node %d is not the active controller: %w", l.n.o.Config.Node.ID, kerr.NotController)
	}
	ctx, cancel := context.WithTimeout(ctx, l.n.settings.Current().Sockets.RequestTimeout)
	defer cancel()
	return l.n.controller.Handle(ctx, who, req)
}

// member serves the requests of other nodes to this node's quorum member.
type member struct {
	n *Node
	*controlnet.Inbox
}

// Fetch implements api.Quorum.
func (m member) Fetch(ctx context.Context, listener string,
	req *private.FetchMetadataRequest) (*private.FetchMetadataResponse, error) {
	if err := m.n.links.CheckCluster(req.ClusterID); err != nil { // This cluster's leader and epoch would mislead the caller.
		return &private.FetchMetadataResponse{ClusterID: m.n.disks.ClusterID(), LeaderID: -1, LeaderEpoch: -1}, err
	}
	resp, err := m.n.quorum.Fetch(ctx, req)
	if err != nil {
		resp = &private.FetchMetadataResponse{}
		resp.LeaderID, resp.LeaderEpoch = m.n.quorum.Leader()
	}
	if len(m.n.image().Controllers()) == 0 && listener != m.n.o.Config.Node.ControllerListeners[0] {
		return resp, err // controller.quorum.voters has the ports of another listener; the caller tries its own addresses
	}
	for _, c := range m.Controllers(listener) {
		if c.ID == resp.LeaderID {
			resp.LeaderHost, resp.LeaderPort = c.Host, c.Port
		}
	}
	return resp, err
}

// Controllers implements api.Quorum.
func (m member) Controllers(listener string) (voters []api.QuorumMember) {
	for _, v := range membership.Voters(&m.n.o.Config.Node, m.n.image(), listener) {
		voters = append(voters, api.QuorumMember(v))
	}
	return voters
}

// clusterView is what the request handlers see of the cluster.
type clusterView struct {
	image  func() *metadata.Image
	leader func() (id, epoch int32)
	config func() *config.Config
}

func (v clusterView) Image() *metadata.Image    { return v.image() }
func (v clusterView) Leader() (id, epoch int32) { return v.leader() }
func (v clusterView) Config() *config.Config    { return v.config() }

// takeoverView implements live.Cluster.
type takeoverView struct {
	*links.Links
	n *Node
}

func (v takeoverView) ClusterID() string         { return v.n.disks.ClusterID() }
func (v takeoverView) Image() *metadata.Image    { return v.n.image() }
func (v takeoverView) Leader() (id, epoch int32) { return v.n.quorumLeader() }

func (v takeoverView) WaitPublished(ctx context.Context, offset int64) error {
	return v.n.metadata.WaitPublished(ctx, offset)
}

// brokerDisks implements disks.Broker.
type brokerDisks struct{ broker *broker.Broker }

func (b brokerDisks) FailDir(dir *logdir.Dir, cause error) { b.broker.FailDir(dir, cause) }

func (b brokerDisks) ReportDiskFaults(faults []model.Impairment) {
	b.broker.Registration().ReportDiskFaults(faults)
}
