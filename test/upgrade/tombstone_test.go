//go:build upgrade

package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Under 0.6.0, a tombstone is overdue and waits for a replica that does not compact. That replica still serves the value, so the
// tombstone must outlast the pass that follows the migration by delete.retention.ms. Then it must go.
func TestTombstoneWaitsAcrossTheMigration(t *testing.T) {
	c := upgradeWithOverdueTombstones(t)
	c.awaitRemoval(c.enableLastCleaner())
}

// tableRetention is the delete.retention.ms of the topic "table". It is longer than a restart takes.
const tableRetention = 15 * time.Second

// upgradeWithOverdueTombstones returns a cluster that runs this tree. The cleaner of its last node is off.
func upgradeWithOverdueTombstones(t *testing.T) *cluster {
	c := prepare(t, sixth.binary, 3)
	require.NoError(t, c.Nodes()[2].Configure("log.cleaner.enable=false"))
	c.start(sixth.binary, c.Nodes()...)
	c.createCompacted("table")
	c.run("config alter topic table --set delete.retention.ms=%d", tableRetention.Milliseconds())
	c.deleteKey("table")
	c.eventually(func(t *assert.CollectT) {
		require.Equal(t, 1, c.countInTable("deleted"), "only the partition that the last node leads still serves the value")
	})
	time.Sleep(tableRetention)
	c.restart(current)
	c.AwaitInSync()
	return c
}

// enableLastCleaner lets the last node compact, and returns a time at which it had not done so yet.
func (c *cluster) enableLastCleaner() time.Time {
	require.Equal(c.t, len(c.Nodes()), c.countInTable(""), "each partition keeps its tombstone for the last node")
	n := c.Nodes()[2]
	c.stop(n)
	require.NoError(c.t, n.Configure("log.cleaner.enable=true"))
	enabled := time.Now()
	c.start(current, n)
	c.AwaitInSync()
	return enabled
}

// awaitRemoval waits until the tombstones are gone, and fails if the first one goes too early.
func (c *cluster) awaitRemoval(enabled time.Time) {
	c.eventually(func(t *assert.CollectT) { require.Less(t, c.countInTable(""), len(c.Nodes())) })
	require.GreaterOrEqual(c.t, time.Since(enabled), tableRetention, "a reader that got the value had no time to reach its tombstone")
	c.awaitValues("table", "kept", "last")
	c.run("audit --topic table")
}

// countInTable counts the records with a value. That of a tombstone is empty.
func (c *cluster) countInTable(value string) (count int) {
	for _, r := range c.read("table", true) {
		if string(r.Value) == value {
			count++
		}
	}
	return count
}
