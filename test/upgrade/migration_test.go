//go:build upgrade

package upgrade

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// shortSession shortens the time that a migration gives to silent nodes.
const shortSession = "broker.session.timeout.ms=4000"

func (c *cluster) requireLevel(level int) {
	c.t.Helper()
	out, err := c.try(current, "feature list")
	require.NoError(c.t, err)
	require.Regexp(c.t, fmt.Sprintf(`kbroker\.version +%d `, level), out)
}

// launch starts a node that is not expected to serve, and returns what it has printed since.
func (c *cluster) launch(binary string, n *kafka.Node) (output func() string) {
	printed := len(n.Output())
	n.SetBinary(binary)
	require.NoError(c.t, n.Launch())
	return func() string { return n.Output()[printed:] }
}

func (c *cluster) awaitLog(output func() string, text string) {
	c.t.Helper()
	c.eventually(func(t *assert.CollectT) { require.Contains(t, output(), text) })
}

// The machine of one voter is down while the others are upgraded, and returns with its old release (migration.U3, migration.U4).
func TestMigrationWithAVoterAbsent(t *testing.T) {
	forReleasesAtOnce(t, func(t *testing.T, r *release) {
		if !r.needsMigration() {
			t.Skip("this tree serves at the level of this release")
		}
		c := start(t, r.binary, 3, shortSession)
		open := c.populate()
		before, records := c.capture(), values(c.read("plain", true))
		present, absent := c.Nodes()[:2], c.Nodes()[2]
		c.stop(absent)
		c.stop(present...)
		for _, n := range present {
			n.SetBinary(current)
		}
		c.StartNodes(present...)
		c.requireLevel(int(metadata.OldestServedLevel))
		require.Equal(t, records, values(c.read("plain", true)))

		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		out, err := absent.Command(ctx).CombinedOutput()
		require.EqualError(t, err, "exit status 1")
		require.Contains(t, string(out), "written by a version of kbroker that this one does not know")
		c.start(current, absent)
		c.requireState(before)
		c.commit(open)
	})
}

// An operator tries a rolling upgrade from a release that needs a migration (migration.U1 to migration.U3).
func TestUpgradedNodesWaitWhileAnEarlierReleaseRuns(t *testing.T) {
	c := start(t, third.binary, 3)
	nodes := c.Nodes()
	c.run("topic create t --partitions 1 --replication-factor 3")
	c.write("t", 0, "a")
	// The node follows the metadata log, and every start renews the two files that say which node it is. The release reads those below.
	renewed := regexp.MustCompile(`/__cluster_metadata-0/|/data/(meta\.properties|kbroker-identity)$`)
	ownData := func(n *kafka.Node) map[string]uint32 {
		sums := checksums(t, n.LogDir())
		maps.DeleteFunc(sums, func(path string, _ uint32) bool { return renewed.MatchString(path) })
		return sums
	}

	c.stop(nodes[0])
	before := ownData(nodes[0])
	c.awaitLog(c.launch(current, nodes[0]), "it is waiting for nodes [2 3]")
	c.write("t", 0, "b")
	c.stop(nodes[0])
	require.Equal(t, before, ownData(nodes[0]))
	c.start(third.binary, nodes[0])
	c.AwaitInSync()

	var outputs []func() string
	for _, n := range nodes[:2] {
		c.stop(n)
		outputs = append(outputs, c.launch(current, n))
		c.awaitLog(outputs[len(outputs)-1], "it is waiting for nodes [")
	}
	// The last old node restarts. It gets through its start only if an upgraded controller gives the quorum back to it.
	both := func() string { return outputs[0]() + outputs[1]() }
	c.stop(nodes[2])
	c.awaitLog(both, "the migration of the metadata waits")
	c.StartNodes(nodes[2])
	c.write("t", 0, "c")
	c.awaitLog(outputs[0], "it is waiting for nodes [3]")
	require.NotContains(t, both(), "the metadata are migrated")

	c.stop(nodes[2])
	c.start(current, nodes[2])
	c.AwaitInSync()
	c.requireLevel(int(metadata.OldestServedLevel))
	require.Equal(t, []string{"a", "b", "c"}, values(c.read("t", true)))
}

// The last release may still run at the level of 0.5.0. It can serve what the migration has written (migration.U5, migration.U6).
func TestTransactionsThatWereOpenAtLevel5AreAborted(t *testing.T) {
	c := start(t, third.binary, 1)
	c.run("topic create transactions --partitions 1")
	c.restart(last.binary)
	_, err := c.try(last.binary, "feature upgrade kbroker.version=5")
	require.NoError(t, err)
	require.NoError(t, c.beginTransaction("committed").EndTransaction(t.Context(), kgo.TryCommit))
	open := c.beginTransaction("open")
	c.Nodes()[0].Kill()

	c.start(current, c.Nodes()...)
	c.requireAborted(open)
	later := c.beginTransaction("later")
	c.restart(last.binary)
	c.restart(current)
	require.NoError(t, later.EndTransaction(t.Context(), kgo.TryCommit), "a transaction from after the migration outlasts restarts")
	c.eventually(func(t *assert.CollectT) {
		require.Equal(t, []string{"committed", "later"}, values(c.read("transactions", true)))
	})
}

// requireAborted fails if a producer can commit its open transaction.
func (c *cluster) requireAborted(producer *kgo.Client) {
	c.t.Helper()
	require.ErrorContains(c.t, producer.EndTransaction(c.t.Context(), kgo.TryCommit), "PRODUCER_FENCED")
}
