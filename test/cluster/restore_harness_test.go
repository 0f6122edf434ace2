package cluster

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
)

const uploadSoon = "remote.upload.interval.ms=1000"

// newClusterOnBucket starts an empty cluster on a network of its own. It saves a backup every second.
func newClusterOnBucket(t *testing.T, bucket *memstore.Store, nodes int, settings ...string) *cluster {
	t.Helper()
	roles := []string{brokerOnly, brokerOnly, combined}[3-nodes:] // Broker 1 restores, and reaches the controller by the network.
	c := startCluster(t, bucket, roles, append([]string{
		tierSwitch, "remote.log.storage.url=file:///tier", "remote.log.manager.task.interval.ms=1000", "remote.log.delete.grace.ms=2000",
		"remote.log.backup.interval.ms=1000", "offsets.topic.replication.factor=1", "schema.registry.topic.replication.factor=1",
		"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1",
		"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1",
	}, settings...))
	for _, n := range c.running() {
		c.await("the store", n.node.Parts().TierStore.Ready)
	}
	return c
}

func (c *cluster) storeOwner() model.UUID { return c.running()[0].node.Parts().TierStore.Owner() }

// loseAfterBackup destroys the cluster once it has saved its last changes. It returns the flag that names its backup.
func (c *cluster) loseAfterBackup() (from string) {
	time.Sleep(3 * time.Second)
	from = " --from " + c.storeOwner().String()
	for _, n := range c.running() {
		n.kill(1, 0)
	}
	return from
}

// appendRecords writes records such as "key=value" to partition 0.
func (c *cluster) appendRecords(topic string, records ...string) {
	c.Helper()
	cl := c.client(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	for _, r := range records {
		require.NoError(c, cl.ProduceSync(c.Context(), recordOf(r)).FirstErr())
	}
}

func (c *cluster) awaitUploaded(topic string, end int64) {
	c.Helper()
	c.await("the upload", func() bool { return c.storedManifest(topic).End >= end })
}

// committedRecords returns what a reader of committed data gets from partition 0, and checks that no transaction is open.
func (c *cluster) committedRecords(topic string) []string {
	c.Helper()
	s := c.serves(c.leader(topic, 0), topic, kgo.ReadCommitted())
	require.Equal(c, s.highWatermark, s.lastStable)
	return s.records
}

func (c *cluster) commitOffset(group, topic string, at int64) {
	c.Helper()
	c.admin(func(ctx context.Context, a *kadm.Client) {
		offsets := kadm.Offsets{}
		offsets.Add(kadm.Offset{Topic: topic, At: at, LeaderEpoch: -1, Metadata: "of " + group})
		require.NoError(c, a.CommitAllOffsets(ctx, group, offsets))
	})
}

func (c *cluster) committedOffset(group, topic string) (offset kadm.Offset) {
	c.Helper()
	c.admin(func(ctx context.Context, a *kadm.Client) {
		offsets, err := a.FetchOffsets(ctx, group)
		require.NoError(c, err)
		found, ok := offsets.Lookup(topic, 0)
		require.True(c, ok, "group %s has no offset in %s", group, topic)
		offset = found.Offset
	})
	return offset
}

// restore runs a restore that must succeed.
func (c *cluster) restore(arguments string) (report tierapi.RestoreReport) {
	c.Helper()
	output := c.expectCommand(0, "tier restore --json "+arguments)
	require.NoError(c, json.Unmarshal([]byte(output), &report), output)
	return report
}

func (c *cluster) awaitHealthSays(text string) {
	c.Helper()
	var output string
	for deadline := time.Now().Add(15 * time.Minute); !strings.Contains(output, text); _, output = c.commandLine("health") {
		require.True(c, time.Now().Before(deadline), "health does not say %q:\n%s", text, output)
		time.Sleep(time.Second)
	}
}
