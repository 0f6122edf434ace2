package node

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/replication"
)

// brokerLink carries the broker's own requests to the active controller.
type brokerLink struct{ n *Node }

// Forward implements registration.Controller.
func (l brokerLink) Forward(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	fitToKRaft(l.n.metadata.Image(), req)
	if voters := l.n.otherVoters(); len(voters) > 0 && req.Key() == kmsg.BrokerHeartbeat.Int16() {
		return l.n.router.SendToVoters(ctx, voters, req)
	}
	return l.n.router.Send(ctx, req)
}

// localController serves the requests on controller listeners. It refuses them unless this node is the active controller, so
// that the sender looks for the right one.
type localController struct{ n *Node }

// Forward implements api.Controller.
func (l localController) Forward(ctx context.Context, who api.Caller, req kmsg.Request) (kmsg.Response, error) {
	if !l.n.quorum.Leadership().Active {
		return nil, fmt.Errorf("node %d is not the active controller: %w", l.n.o.Config.Node.ID, kerr.NotController)
	}
	ctx, cancel := context.WithTimeout(ctx, l.n.cfg.Load().Sockets.RequestTimeout)
	defer cancel()
	return l.n.controller.Handle(ctx, who, req)
}

// member serves the requests of other nodes to this node's quorum member.
type member struct {
	n *Node
	*controlnet.Inbox
}

// Fetch implements api.Quorum.
func (m member) Fetch(ctx context.Context, listener string, req *private.FetchMetadataRequest) (*private.FetchMetadataResponse, error) {
	var resp *private.FetchMetadataResponse
	err := m.n.checkCluster(req.ClusterID)
	if err == nil {
		resp, err = m.n.quorum.Fetch(ctx, req)
	}
	if err != nil {
		resp = &private.FetchMetadataResponse{}
		resp.LeaderID, resp.LeaderEpoch = m.n.quorum.Leader()
	}
	if len(m.n.metadata.Image().Controllers()) == 0 && listener != m.n.o.Config.Node.ControllerListeners[0] {
		return resp, err // controller.quorum.voters has the ports of another listener; the caller tries its own addresses
	}
	for _, c := range m.n.controllers(listener) {
		if c.ID == resp.LeaderID {
			resp.LeaderHost, resp.LeaderPort = c.Host, c.Port
		}
	}
	return resp, err
}

// checkCluster refuses a node of another cluster.
func (n *Node) checkCluster(id string) error {
	if own := n.knownCluster(); own != "" && id != "" && own != id {
		return fmt.Errorf("controller %d belongs to cluster %s, not to cluster %s: %w", n.o.Config.Node.ID, own, id, kerr.InconsistentClusterID)
	}
	return nil
}

// Controllers implements api.Quorum.
func (m member) Controllers(listener string) []api.QuorumMember { return m.n.controllers(listener) }

// brokerPeers creates links to the inter-broker listeners of other brokers.
type brokerPeers struct{ n *Node }

// Peer implements replication.Peers.
func (p brokerPeers) Peer(id int32) replication.Peer {
	return peer.NewLink(p.n.brokerPeerOptions(), func() (string, error) { return p.n.brokerAddress(id) })
}

// clusterView is what the request handlers of a broker see of the cluster.
type clusterView struct{ n *Node }

func (v clusterView) Image() *metadata.Image { return v.n.imageForClients() }

func (v clusterView) Leader() (id, epoch int32) { return v.n.metadata.Leader() }

func (v clusterView) Config() *config.Config { return v.n.cfg.Load() }

// controllerView is what the request handlers of a controller see of the cluster.
type controllerView struct{ n *Node }

func (v controllerView) Image() *metadata.Image { return v.n.quorum.Image() }

func (v controllerView) Leader() (id, epoch int32) { return v.n.quorum.Leader() }

func (v controllerView) Config() *config.Config {
	own := v.n.o.Config
	if own.Node.Broker {
		return v.n.cfg.Load() // the broker applies the dynamic configs
	}
	img := v.Image()
	cfg, _ := own.WithDynamic( // the active controller logs what is left out
		img.Config(metadata.ResourceBroker, ""), img.Config(metadata.ResourceBroker, strconv.Itoa(int(own.Node.ID))))
	return cfg
}
