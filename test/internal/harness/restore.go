package harness

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
)

// RequireFenced checks that a topic whose tier another cluster has taken is reported and refuses writes.
func (c *Cluster) RequireFenced(topic string) {
	c.Helper()
	c.AwaitFinding("tier-taken-over")
	time.Sleep(2 * time.Second)
	cl := c.Client(kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	require.ErrorIs(c, cl.ProduceSync(c.Context(), RecordOf("fenced=1")).FirstErr(), kerr.PolicyViolation)
}

// NewClusterOnBucket starts an empty cluster on a network of its own. It saves a backup every second.
func NewClusterOnBucket(t *testing.T, bucket *memstore.Store, nodes int, settings ...string) *Cluster {
	t.Helper()
	roles := []string{BrokerOnly, BrokerOnly, Combined}[3-nodes:] // Broker 1 restores, and reaches the controller by the network.
	c := StartCluster(t, bucket, roles, append([]string{
		TierSwitch, "remote.log.storage.url=file:///tier", "remote.log.manager.task.interval.ms=1000", "remote.log.delete.grace.ms=2000",
		"remote.log.backup.interval.ms=1000", "offsets.topic.replication.factor=1", "schema.registry.topic.replication.factor=1",
		"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1",
		"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1",
	}, settings...))
	for _, n := range c.Running() {
		c.Await("the store", n.Node.Parts().TierStore.Ready)
	}
	return c
}

// StoreOwner returns the id under which the cluster writes to the bucket.
func (c *Cluster) StoreOwner() model.UUID { return c.Running()[0].Node.Parts().TierStore.Owner() }

// LoseAfterBackup destroys the cluster once it has saved its last changes. It returns the flag that names its backup.
func (c *Cluster) LoseAfterBackup() (from string) {
	time.Sleep(3 * time.Second)
	from = " --from " + c.StoreOwner().String()
	for _, n := range c.Running() {
		n.Kill(1, 0)
	}
	return from
}

// Restore runs a restore that must succeed.
func (c *Cluster) Restore(arguments string) (report tierapi.RestoreReport) {
	c.Helper()
	output := c.ExpectCommand(0, "tier restore --json "+arguments)
	require.NoError(c, json.Unmarshal([]byte(output), &report), output)
	return report
}

// NewFullCluster has the schema registry, an authorizer and a quick cleaner besides its tier.
func NewFullCluster(t *testing.T, bucket *memstore.Store, nodes int) *Cluster {
	return NewClusterOnBucket(t, bucket, nodes, WithRegistry, WithAuthorizer, OpenWithoutACLs, "log.cleaner.backoff.ms=1000",
		"schema.registry.auth.listener.name=PLAINTEXT")
}

// LowerToLastRelease gives the cluster the feature level of the last release, which no command can. The active controller notices that
// only after a restart.
func (c *Cluster) LowerToLastRelease() {
	const level = metadata.OldestServedLevel
	for _, n := range c.Running() { // Only the active controller succeeds.
		if n.Roles != BrokerOnly {
			n.Node.Parts().Quorum.Propose(c.Context(), []metadata.Record{&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: level}})
		}
	}
	c.Await("the level", func() bool {
		return c.Nodes[1].Node.Parts().Metadata.Image().Feature(metadata.FeatureKbrokerVersion) == level
	})
}
