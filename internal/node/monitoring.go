package node

import "github.com/kbroker/kbroker/internal/node/monitoring"

// registerClusterMetrics runs before the node joins its cluster, so that a node that waits for a quorum shows why.
func (n *Node) registerClusterMetrics() error {
	return n.o.Registry.Register(&monitoring.Cluster{
		NodeID: n.o.Config.Node.ID, Version: n.o.Version, Ready: n.Ready, Image: n.metadata.Image, Leader: n.quorumLeader, Quorum: n.quorumMember,
	})
}

func (n *Node) registerLagMetrics() error {
	leaders := monitoring.Leaders{NodeID: n.o.Config.Node.ID, Local: n.broker, Send: brokerPeers{n}.Do}
	return n.o.Registry.Register(&monitoring.Lag{Commits: n.groups.AllCommits, HighWatermarks: leaders.HighWatermarks})
}
