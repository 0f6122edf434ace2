//go:build upgrade

package upgrade

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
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
	for _, binary := range []string{eighth.binary, current} {
		c.awaitRecords("disk", "alice=", "carol=carol", "dave=dave")
		c.awaitRecords("bucket", "carol=carol", "dave=dave")
		c.restart(binary)
	}
}

// Release 0.8.0 neither asks for a source that has compacted as far, nor says how far it has. Repairs work in both directions all the same.
func TestRepairOfACompactedLogBetweenReleases(t *testing.T) {
	c := start(t, eighth.binary, 2)
	c.run("topic create table --partitions 1 --replication-factor 2 --config cleanup.policy=compact")
	c.deleteAlice("table")
	c.run("compaction run table --wait --timeout %v", patience)
	c.stop(c.Nodes()[0])
	c.start(current, c.Nodes()[0])
	c.AwaitInSync()
	for _, n := range c.Nodes() {
		c.damage(n, "table", "carol")
		require.Contains(t, c.run("scrub table --timeout %v", patience), "1 repaired")
	}
	c.awaitRecords("table", "bob=bob", "alice=", "carol=carol")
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

// damage changes a text in the first segment of a topic's first partition.
func (c *cluster) damage(n *kafka.Node, topic, text string) {
	path := filepath.Join(n.LogDir(), topic+"-0", "00000000000000000000.log")
	data, err := os.ReadFile(path)
	require.NoError(c.t, err)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(c.t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("?"), int64(bytes.Index(data, []byte(text))))
	require.NoError(c.t, err)
}
