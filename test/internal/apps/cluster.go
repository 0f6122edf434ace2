package apps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/internal/netns"
)

// ControllerPort is the port of the quorum on every node.
const ControllerPort = 9093

// Cluster is the set of nodes that the applications use.
type Cluster struct {
	*kit.Cluster
	// Net is nil if the nodes share the loopback address.
	Net *netns.Network
}

// Prepare configures three combined nodes, each on a host of its own, and starts nothing. It skips the test on a machine without network
// namespaces.
func Prepare(t *testing.T, w *kafka.Workspace, o kafka.Options) *Cluster {
	o.Nodes = 3
	c := &Cluster{Net: netns.New(t, 3)}
	c.Net.Need()
	var voters []string
	for id := int32(1); id <= 3; id++ {
		voters = append(voters, fmt.Sprintf("%d@%s:%d", id, c.Net.Addr(id), ControllerPort))
	}
	c.Cluster = kit.Prepare(t, w, o, "controller.quorum.voters="+strings.Join(voters, ","), "min.insync.replicas=2",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "auto.leader.rebalance.enable=false")
	for _, n := range c.Nodes() {
		n.Addr, n.Wrapper = c.Net.Addr(n.ID)+":9092", c.Net.Inside(n.ID)
		listeners := fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s:%d", n.Addr, c.Net.Addr(n.ID), ControllerPort)
		require.NoError(t, n.Configure(listeners, "advertised.listeners=PLAINTEXT://"+n.Addr))
	}
	return c
}

// CreateTopics creates topics with three replicas, or with one on a single node.
func (c *Cluster) CreateTopics(partitions int32, topics ...string) {
	admin := c.Admin()
	defer admin.Close()
	created, err := admin.CreateTopics(c.T.Context(), partitions, int16(min(3, len(c.Nodes()))), nil, topics...)
	require.NoError(c.T, errors.Join(err, created.Error()))
}

// Others returns all nodes but one.
func (c *Cluster) Others(n *kafka.Node) []*kafka.Node {
	return slices.DeleteFunc(c.Nodes(), func(other *kafka.Node) bool { return other == n })
}

// FromNode applies a fault to the paths from a node to the other nodes.
func (c *Cluster) FromNode(n *kafka.Node, fault func(from, to int32) (heal func())) (heal func()) {
	others := c.Others(n)
	return netns.Both(fault(n.ID, others[0].ID), fault(n.ID, others[1].ID))
}

// AroundNode is FromNode in both directions.
func (c *Cluster) AroundNode(n *kafka.Node, fault func(from, to int32) (heal func())) (heal func()) {
	return c.FromNode(n, func(a, b int32) func() { return netns.Both(fault(a, b), fault(b, a)) })
}

// ActiveController returns the leader of the quorum.
func (c *Cluster) ActiveController() (active *kafka.Node) {
	cl := c.Client()
	defer cl.Close()
	c.Await("an active controller", func(ctx context.Context) error {
		req := kmsg.NewPtrDescribeQuorumRequest()
		req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		if len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].LeaderID < 1 {
			return fmt.Errorf("the answer is %+v", resp)
		}
		leads := func(n *kafka.Node) bool { return n.ID == resp.Topics[0].Partitions[0].LeaderID }
		active = c.Voters()[slices.IndexFunc(c.Voters(), leads)]
		return nil
	})
	return active
}

// LeadAll makes a node the leader of all topics, and thus the only coordinator.
func (c *Cluster) LeadAll(n *kafka.Node) {
	others := c.Others(n)
	c.Arrange(fmt.Sprintf("node %d to lead everything", n.ID), func(kadm.PartitionDetail) []int32 {
		return []int32{n.ID, others[0].ID, others[1].ID}
	})
}

// Arrange reassigns each partition that lacks its wanted replicas or is not led by the first of them, and elects that one.
func (c *Cluster) Arrange(what string, wanted func(kadm.PartitionDetail) []int32) {
	admin := c.Admin()
	defer admin.Close()
	c.Await(what, func(ctx context.Context) error {
		var moves kadm.AlterPartitionAssignmentsReq
		c.AwaitInSync().EachPartition(func(p kadm.PartitionDetail) {
			if replicas := wanted(p); p.Leader != replicas[0] || !slices.Equal(p.Replicas, replicas) {
				moves.Assign(p.Topic, p.Partition, replicas)
			}
		})
		if len(moves) == 0 {
			return nil
		}
		_, moveErr := admin.AlterPartitionAssignments(ctx, moves)
		_, electErr := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		return errors.Join(fmt.Errorf("%d topics have another leader", len(moves)), moveErr, electErr)
	})
}
