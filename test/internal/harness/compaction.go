package harness

import (
	"bytes"
	"context"
	"fmt"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
)

// DistantDeadline is a max.compaction.lag.ms of one year. It causes no pass, but tombstones then go as soon as no replica needs them.
const DistantDeadline = "31536000000"

// Compacted makes a topic of one partition on three nodes whose segments end after a minute.
func (c *Cluster) Compacted(topic string) {
	c.Helper()
	c.Admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.CreateTopic(ctx, 1, 3, map[string]*string{
			"cleanup.policy": kadm.StringPtr("compact"), "segment.ms": kadm.StringPtr("60000"), "min.cleanable.dirty.ratio": kadm.StringPtr("0.01"),
		}, topic)
		require.NoError(c, err)
		require.NoError(c, resp.Err)
	})
}

// CompactedTopic is a compacted topic with three replicas on four brokers, and its expected content.
type CompactedTopic struct {
	*Cluster
	Values map[string]string
}

// Assign gives the topic to brokers; the first one is to lead.
func (s *CompactedTopic) Assign(ids ...int32) {
	s.Helper()
	s.Admin(func(ctx context.Context, a *kadm.Client) {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign("t", 0, ids)
		resp, err := a.AlterPartitionAssignments(ctx, req)
		require.NoError(s, err)
		require.NoError(s, resp.Error())
	})
}

// Set changes a setting of all brokers; an empty value takes it back.
func (s *CompactedTopic) Set(key, value string) {
	s.Helper()
	s.Admin(func(ctx context.Context, a *kadm.Client) {
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value}
		if value == "" {
			change = kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key}
		}
		resp, err := a.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})
		require.NoError(s, err)
		for _, r := range resp {
			require.NoError(s, r.Err)
		}
	})
}

// ReviveDeletedKey creates the topic t, in which a deleted key is alive on the first replicas. One of them leads. It returns the assignment.
func (c *Cluster) ReviveDeletedKey(replicas, wrong int) []int32 {
	const segment = "/data/t-0/00000000000000000000.log"
	c.Expect(0, fmt.Sprintf("topic create t --partitions 1 --replication-factor %d --config cleanup.policy=compact --config delete.retention.ms=1000", replicas))
	c.Write("t", "deleted=old")
	leader := c.Leader("t", 0)
	assignment := leader.Node.Parts().Metadata.Image().Topic("t").Partitions[0].Replicas
	value, err := vfs.ReadFile(leader.Disk, segment)
	require.NoError(c, err)
	c.Write("t", "deleted", "kept=v")
	c.Expect(0, "compaction run t --wait")
	for _, id := range assignment {
		c.Await("the tombstone goes", func() bool {
			data, err := vfs.ReadFile(c.Nodes[id].Disk, segment)
			return err == nil && !bytes.Contains(data, []byte("deleted"))
		})
	}
	for _, id := range assignment[:wrong] {
		n := c.Nodes[id]
		require.NoError(c, n.Stop())
		rest, err := vfs.ReadFile(n.Disk, segment)
		require.NoError(c, err)
		require.NoError(c, vfs.WriteFileAtomic(n.Disk, segment, append(value, rest...)))
		require.NoError(c, seglog.DropPlan(n.Disk, "/data/t-0")) // Kafka leaves no manifest that would contradict the segment.
		require.NoError(c, n.Start())
		c.AwaitInSync()
	}
	c.Expect(0, "leader elect")
	c.Await("the wrong replica leads", func() bool { return c.Leader("t", 0).ID == assignment[0] })
	return assignment
}

// CreateCompacted creates the topic t with an assignment.
func (c *Cluster) CreateCompacted(replicas ...int32) {
	c.Expect(0, "topic create t --partitions 1 --replication-factor 1 --config cleanup.policy=compact --config segment.ms=60000 "+
		"--config min.cleanable.dirty.ratio=0.0001")
	c.Reorder(replicas...)
}
