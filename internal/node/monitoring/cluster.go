package monitoring

import (
	"context"
	"runtime"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	onEveryNode  = " Every node reports it, so aggregate with max."
	onActiveOnly = " Only the active controller reports it."
)

var (
	clusterFamily family

	descBuild      = clusterFamily.add("kbroker_build_info", "Always 1. The labels hold the version of kbroker, the version of Go and this node's id.", "version", "goversion", "node_id")
	descReady      = clusterFamily.add("kbroker_ready", "1 if this node's /readyz succeeds, otherwise 0.")
	descActive     = clusterFamily.add("kbroker_active_controller", "1 if this node is the active controller, otherwise 0. The sum over a healthy cluster is 1.")
	descLeader     = clusterFamily.add("kbroker_quorum_leader", "Node id of the metadata quorum's leader, or -1 while this node is in contact with none.")
	descEpoch      = clusterFamily.add("kbroker_quorum_epoch", "Epoch of the metadata quorum. Every election raises it.")
	descMembers    = clusterFamily.add("kbroker_quorum_members", "Controllers of the metadata quorum, by role: voter or observer."+onActiveOnly, "role")
	descMemberLag  = clusterFamily.add("kbroker_quorum_member_lag", "Committed entries of the metadata log that a node has not confirmed, by its role: voter, observer or broker."+onActiveOnly, "node_id", "role")
	descInContact  = clusterFamily.add("kbroker_quorum_member_up", "1 if a node that follows the metadata log has sent a message within the last 10 seconds, otherwise 0."+onActiveOnly, "node_id", "role")
	descOffset     = clusterFamily.add("kbroker_metadata_offset", "Offset of the last entry of the metadata log that this node has applied.")
	descBrokers    = clusterFamily.add("kbroker_cluster_brokers", "Registered brokers, by state: live, stopping or fenced. A fenced broker has stopped or missed its heartbeats."+onEveryNode, "state")
	descTopics     = clusterFamily.add("kbroker_cluster_topics", "Topics of the cluster, including internal ones."+onEveryNode)
	descPartitions = clusterFamily.add("kbroker_cluster_partitions", "Partitions of the cluster, each counted once whatever its replication factor."+onEveryNode)
	descLeaderless = clusterFamily.add("kbroker_cluster_partitions_without_leader", "Partitions of the cluster that are offline."+onEveryNode)
	descImbalance  = clusterFamily.add("kbroker_cluster_partitions_without_preferred_leader", "Partitions of the cluster that are led by another replica than their first."+onEveryNode)
)

// contactTimeout is the silence after which a follower of the metadata log counts as down. Lag cannot show that, because the
// log of an idle cluster does not grow.
const contactTimeout = 10 * time.Second

// Cluster is a prometheus.Collector of one node's view of the cluster. Its functions are called concurrently.
type Cluster struct {
	NodeID  int32
	Version string
	Ready   func() error
	Image   func() *metadata.Image
	// Leader returns the quorum's leader, or model.NoLeader, and its epoch.
	Leader func() (id, epoch int32)
	// Quorum returns nil unless the node is a controller.
	Quorum func() *quorum.Quorum
}

// Describe implements prometheus.Collector.
func (*Cluster) Describe(ch chan<- *prometheus.Desc) { clusterFamily.describe(ch) }

// Collect implements prometheus.Collector.
func (c *Cluster) Collect(ch chan<- prometheus.Metric) {
	s := scrape(ch)
	s.gauge(descBuild, 1, c.Version, runtime.Version(), strconv.Itoa(int(c.NodeID)))
	s.flag(descReady, c.Ready() == nil)
	leader, epoch := c.Leader()
	s.gauge(descLeader, int64(leader))
	s.gauge(descEpoch, int64(epoch))
	s.image(c.Image())
	q := c.Quorum()
	active := q != nil && q.Leadership().Active
	s.flag(descActive, active)
	if !active {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	if d, err := q.Describe(ctx); err == nil && d.Active {
		s.members(&d)
	}
}

func (s scrape) image(img *metadata.Image) {
	var live, stopping, fenced, leaderless, imbalance int64
	for b := range img.Brokers() {
		switch {
		case b.Fenced:
			fenced++
		case b.InControlledShutdown:
			stopping++
		default:
			live++
		}
	}
	for t := range img.AllTopics() {
		for _, p := range t.Partitions {
			if p.Leader == model.NoLeader {
				leaderless++
			} else if p.Leader != p.Replicas[0] {
				imbalance++
			}
		}
	}
	s.gauge(descBrokers, live, "live")
	s.gauge(descBrokers, stopping, "stopping")
	s.gauge(descBrokers, fenced, "fenced")
	s.gauge(descLeaderless, leaderless)
	s.gauge(descImbalance, imbalance)
	s.gauge(descOffset, img.Offset())
	s.gauge(descTopics, int64(img.TopicCount()))
	s.gauge(descPartitions, int64(img.PartitionCount()))
}

func (s scrape) members(d *quorum.Description) {
	byRole := map[string][]quorum.Replica{"voter": d.Voters}
	for _, r := range d.Observers {
		role := "observer"
		if r.Member == 0 {
			role = "broker"
		}
		byRole[role] = append(byRole[role], r)
	}
	s.gauge(descMembers, int64(len(byRole["voter"])), "voter")
	s.gauge(descMembers, int64(len(byRole["observer"])), "observer")
	for role, replicas := range byRole {
		// A node whose disk was replaced can be a member twice. The member that is in trouble stands for both.
		stalest := map[int32]quorum.Replica{}
		for _, r := range replicas {
			if other, ok := stalest[r.ID]; !ok || r.LastFetch.Before(other.LastFetch) {
				stalest[r.ID] = r
			}
		}
		for id, r := range stalest {
			node := strconv.Itoa(int(id))
			s.flag(descInContact, time.Since(r.LastFetch) <= contactTimeout, node, role)
			if r.LogEndOffset != model.NoOffset {
				s.gauge(descMemberLag, max(0, d.HighWatermark-r.LogEndOffset), node, role)
			}
		}
	}
}
