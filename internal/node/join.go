package node

import (
	"cmp"
	"context"
	"fmt"

	"go.uber.org/zap"
)

// otherClusterAdvice ends the errors of a node whose directories do not belong to the cluster that it has found. That node may be
// the only one with data, so the advice deletes nothing.
const otherClusterAdvice = "check log.dirs and the addresses of the controllers (controller.quorum.voters or " +
	"controller.quorum.bootstrap.servers). If they are right, the others have founded or recovered a cluster without this node. " +
	"Keep its directories, which may hold the only copy of the data: docs/operate/recovery.md shows how 'kbroker recover' goes on from there"

// knownCluster returns the id of this node's cluster, or an empty string until it is known.
func (n *Node) knownCluster() string { return *n.clusterID.Load() }

// withJoinTimeout bounds a step of the start that needs the controllers.
func (n *Node) withJoinTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if d := n.o.Config.Controller.RegistrationTimeout; d > 0 {
		return context.WithTimeout(ctx, d)
	}
	return context.WithCancel(ctx)
}

// joinCluster waits for the metadata and checks that they belong to this node's cluster. A controller waits for the others
// without limit. A broker times out, and so does a controller that knows neither its cluster nor its voters.
func (n *Node) joinCluster(ctx, run context.Context) error {
	if n.o.Config.Node.Broker || n.knownCluster() == "" && len(n.o.Config.Node.Voters) == 0 {
		var cancel context.CancelFunc
		ctx, cancel = n.withMetadataTimeout(ctx)
		defer cancel()
	}
	if c := &n.o.Config.Node; n.quorum != nil && n.knownCluster() == "" && len(c.Voters) == 0 && !c.Standalone {
		if err := n.askForCluster(ctx); err != nil {
			return err
		}
	}
	introduced := n.startMembership(run)
	if err := n.awaitMetadata(ctx); err != nil {
		return err
	}
	id := n.metadata.Image().ClusterID()
	if own := n.knownCluster(); own != "" && own != id {
		return fmt.Errorf("this node belongs to cluster %s, the controllers to cluster %s: %s", own, id, otherClusterAdvice)
	}
	if n.knownCluster() != id {
		n.identifyMetadataDir()
		if err := n.claimDirs(id); err != nil {
			return err
		}
	}
	if !introduced {
		n.startMembership(run)
	}
	if c := &n.o.Config.Node; c.Standalone && len(n.controllers("")) > 1 {
		n.log.Warn("the metadata quorum has several members, but the configuration names only this one: with an empty disk this node would "+
			"begin a cluster of its own; name others in controller.quorum.bootstrap.servers", zap.Int("voters", len(n.controllers(""))))
	}
	return nil
}

// awaitMetadata returns once this node has the metadata of a cluster. A controller's image holds those of its own log from the
// beginning. Only a publication shows that they are current, and that a majority of the voters accepts this node.
func (n *Node) awaitMetadata(ctx context.Context) error {
	why := func() string { return cmp.Or(n.quorumObstacle(), noMajority) }
	defer n.obstacle.Store(n.obstacle.Swap(&why))
	for offset := int64(0); ; {
		if err := n.metadata.WaitPublished(ctx, offset); err != nil {
			return fmt.Errorf("the cluster's metadata are not there: %s: %w", why(), err)
		}
		img := n.metadata.Image()
		if img.ClusterID() != "" {
			return nil
		}
		offset = img.Offset() + 1
	}
}

// refusedBy records that a controller has rejected this node's cluster id. The node fails once a majority has.
func (n *Node) refusedBy(id int32, err error) {
	n.refusals.Lock()
	defer n.refusals.Unlock()
	if n.refusals.by == nil {
		n.refusals.by = map[int32]bool{}
	}
	n.refusals.by[id] = true
	if len(n.refusals.by) > len(n.quorum.Voters())/2 {
		n.fail(fmt.Errorf("the other controllers refuse this node: %w; %s", err, otherClusterAdvice))
	}
}
