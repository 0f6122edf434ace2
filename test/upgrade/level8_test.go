//go:build upgrade

package upgrade

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// hasLevel8 reports whether a binary protects topics against deletion.
func hasLevel8(binary string) bool { return hasLevel7(binary) && binary != seventh.binary }

func (c *cluster) populateLevel8() {
	c.run("topic create protected --partitions 1 --replication-factor %d --config deletion.protection.enable=true", len(c.Nodes()))
	c.useLevel8()
}

func (c *cluster) useLevel8() {
	_, err := c.try(c.founder, "topic delete protected")
	require.ErrorContains(c.t, err, "deletion.protection.enable")
}

// Release 0.8.0 compacts an idle topic, and keeps its tombstones for segment.ms, which is a week. On a disk that date is in the batch, and
// in a bucket it is in the manifest. The tombstone of a later erasure must not wait for it.
func TestDatesOfIdleTopicsHoldUpNoErasure(t *testing.T) {
	c := start(t, eighth.binary, 1)
	const table = "--partitions 1 --config cleanup.policy=compact --config delete.retention.ms=500 --config min.cleanable.dirty.ratio=1"
	c.run("topic create disk %s", table)
	c.run("topic create bucket %s --config %s --config %s", table, tieredConfigs[0], tieredConfigs[1])
	for _, topic := range []string{"disk", "bucket"} {
		c.deleteAlice(topic)
		c.awaitRecords(topic, "bob=bob", "alice=", "carol=carol")
	}
	time.Sleep(3 * time.Second) // Without their dates, the tombstones would be gone by now.

	c.restart(current)
	for _, topic := range []string{"disk", "bucket"} {
		c.awaitRecords(topic, "bob=bob", "alice=", "carol=carol")
		out, err := c.try(current, "key erase %s bob --yes --wait --timeout %v", topic, patience)
		require.NoError(t, err, out)
		c.write(topic, 0, "dave")
		c.run("config alter topic %s --set max.compaction.lag.ms=31536000000", topic) // Otherwise the tombstone would stay for readers.
	}
	c.awaitRecords("disk", "alice=", "carol=carol", "dave=dave")
	c.awaitRecords("bucket", "carol=carol", "dave=dave")
}

func (c *cluster) deleteAlice(topic string) {
	c.write(topic, 0, "alice", "bob")
	require.NoError(c.t, c.client().ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Key: []byte("alice")}).FirstErr())
	c.write(topic, 0, "carol")
}

// awaitRecords waits until a topic has exactly these records, each as key=value.
func (c *cluster) awaitRecords(topic string, want ...string) {
	c.t.Helper()
	c.eventually(func(t *assert.CollectT) {
		var got []string
		for _, r := range c.read(topic, true) {
			got = append(got, fmt.Sprintf("%s=%s", r.Key, r.Value))
		}
		require.Equal(t, want, got, topic)
	})
}
