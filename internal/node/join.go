package node

import (
	"context"
	"fmt"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/controller/membership"
	"github.com/kbroker/kbroker/internal/metadata"
)

// joinCluster waits for the metadata and checks that they belong to this node's cluster. A controller waits for the others
// without limit. A broker times out, and so does a controller that knows neither its cluster nor its voters.
func (n *Node) joinCluster(ctx context.Context) error {
	if n.o.Config.Node.Broker || n.disks.ClusterID() == "" && len(n.o.Config.Node.Voters) == 0 {
		var cancel context.CancelFunc
		ctx, cancel = n.withMetadataTimeout(ctx)
		defer cancel()
	}
	if c := &n.o.Config.Node; n.quorum != nil && n.disks.ClusterID() == "" && len(c.Voters) == 0 && !c.Standalone {
		id, err := membership.AskForCluster(ctx, n.links.FindLeader, n.log)
		if err == nil {
			err = n.o.HostName.CompareBeforeJoining(ctx, func() (*metadata.Image, error) { return n.links.FetchImage(ctx, nil) })
		}
		if err == nil {
			err = n.disks.Claim(id)
		}
		if err != nil {
			return err
		}
	}
	introduced := n.startMembership()
	if err := n.awaitMetadata(ctx); err != nil {
		return n.takeover.ExplainSilence(err)
	}
	id := n.image().ClusterID()
	if own := n.disks.ClusterID(); own != "" && own != id {
		return fmt.Errorf("this node belongs to cluster %s, the controllers to cluster %s: %s", own, id,
			membership.OtherClusterAdvice)
	}
	if n.disks.ClusterID() != id {
		n.identifyMetadataDir()
		if err := n.disks.Claim(id); err != nil {
			return err
		}
	}
	if !introduced {
		n.startMembership()
	}
	if c := &n.o.Config.Node; c.Standalone && len(n.links.Voters()) > 1 {
		n.log.Warn("the metadata quorum has several members, but the configuration names only this one: with an "+
			"empty disk this node would begin a cluster of its own; name others in controller.quorum.bootstrap.servers",
			zap.Int("voters", len(n.links.Voters())))
	}
	return nil
}

// withMetadataTimeout bounds the wait for the first metadata. The time for which empty voters wait for each other does
// not count.
func (n *Node) withMetadataTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	c := n.o.Config
	// The voters are in the configuration, or may have been named when the directory was formatted.
	severalVoters := len(c.Node.Voters) > 1 || n.quorum != nil && n.disks.ClusterID() != "" && !c.Node.Standalone
	mayBeFirstStart := severalVoters && (c.Node.Controller || n.disks.ClusterID() == "") && !n.disks.HasRecords()
	if mayBeFirstStart {
		return membership.WithJoinTimeout(ctx, c, c.Controller.FoundingTimeout)
	}
	return membership.WithJoinTimeout(ctx, c, 0)
}

// identifyMetadataDir restores the id of the metadata directory from the log, if the directory has none.
func (n *Node) identifyMetadataDir() {
	if n.quorum == nil || !n.o.Config.Node.Standalone {
		return // a replicated log may describe this node's previous disk
	}
	if self := n.image().Controller(n.quorum.Member()); self != nil {
		n.disks.MetadataDir().Identify(self.Directory)
	}
}

// startMembership starts the membership loop. It reports false if that must wait until the node knows its cluster.
func (n *Node) startMembership() bool {
	if n.quorum == nil || n.disks.ClusterID() == "" {
		return n.quorum == nil
	}
	n.run("quorum membership", membership.New(membership.Options{
		Config: n.o.Config, FS: n.disks.FS(), Quorum: n.quorum, Directory: n.links.Directory, Self: n.disks.Self(),
		ClusterID: n.disks.ClusterID(), Forward: brokerLink{n}.Forward, FindLeader: n.links.FindLeader, Logger: n.log,
	}).Run)
	return true
}

// awaitMetadata returns once this node has the metadata of a cluster. A controller's image holds those of its own log
// from the beginning. Only a publication shows that they are current, and that a majority of the voters accepts this
// node.
func (n *Node) awaitMetadata(ctx context.Context) error {
	defer n.health.Obstacle.Set(func() string { return membership.WhyWaiting(n.quorum) })()
	for offset := int64(0); ; {
		if err := n.metadata.WaitPublished(ctx, offset); err != nil {
			return fmt.Errorf("the cluster's metadata are not there: %s: %w", membership.WhyTimedOut(n.quorum), err)
		}
		img := n.image()
		if img.ClusterID() != "" {
			return nil
		}
		offset = img.Offset() + 1
	}
}
