//go:build upgrade

package upgrade

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/fullscan"
)

// The release opens a log with a durable point and half-written indexes, truncates below that point, and writes other records there.
func TestRollbackTruncatesBelowADurablePoint(t *testing.T) {
	r := last
	c := start(t, r.binary, 3, "log.flush.offset.checkpoint.interval.ms=300", "log.index.interval.bytes=4", "min.insync.replicas=1",
		"unclean.leader.election.enable=true", "broker.session.timeout.ms=3000")
	upgraded, other := c.Nodes()[0], c.Nodes()[1]
	c.createOn("points", upgraded.ID, other.ID)
	dir := filepath.Join(upgraded.LogDir(), "points-0")
	run := func(n *kafka.Node, binary string) {
		n.SetBinary(binary)
		require.NoError(t, n.Start(t.Context()))
	}
	crashWithPoint := func() {
		c.eventually(func(t *assert.CollectT) { assert.FileExists(t, filepath.Join(dir, seglog.PointFile)) })
		upgraded.Kill()
		used, err := fullscan.Compare(vfs.OS{}, dir, 4)
		require.NoError(t, err)
		require.True(t, used)
	}
	shared, lost, later := strings.Fields("a b c"), strings.Fields("d e f"), strings.Fields("g h i j")
	c.write("points", 0, shared...)
	c.AwaitInSync()
	c.stop(other)
	c.write("points", 0, lost...)
	upgraded.Kill()
	run(upgraded, current)
	crashWithPoint()

	run(other, r.binary)
	c.eventually(func(collect *assert.CollectT) {
		_, _ = c.admin().ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"points": {0: {}}})
		topics, _ := c.admin().ListTopics(t.Context(), "points")
		assert.Equal(collect, other.ID, topics["points"].Partitions[0].Leader)
	})
	c.write("points", 0, later...)
	run(upgraded, r.binary)
	c.AwaitInSync()

	upgraded.Kill()
	run(upgraded, current)
	crashWithPoint()
	run(upgraded, current)
	c.AwaitInSync()
	c.stop(other)
	require.Equal(t, slices.Concat(shared, later), values(c.read("points", true)))
}

// createOn creates a topic with one partition on some brokers.
func (c *cluster) createOn(topic string, brokers ...int32) {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: brokers}},
	}}
	response, err := request.RequestWith(c.t.Context(), c.client())
	require.NoError(c.t, err)
	require.Zero(c.t, response.Topics[0].ErrorCode)
}
