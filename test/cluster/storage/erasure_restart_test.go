package storage

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// withWatchedTopics has so many topics with a deadline that each broker surveys some of them.
func withWatchedTopics(t *testing.T, test func(c *harness.Cluster)) {
	const configs = "--config cleanup.policy=compact --config max.compaction.lag.ms=86400000"
	withMarkedValue(t, func(c *harness.Cluster) {
		for i := range 20 {
			c.ExpectCommand(0, fmt.Sprintf("topic create watched%d --replication-factor 3 %s", i, configs))
		}
		c.ExpectCommand(0, "compaction describe")
		test(c)
	})
}

// With TCP, the first write to a connection of the old process succeeds. Here it does so only while the path is cut.
func TestRestartedBrokerCanBeSearchedAtOnce(t *testing.T) {
	withWatchedTopics(t, func(c *harness.Cluster) {
		c.Nodes[1].Kill(1, 100) // The clock of a controller is compared on other connections, so these stay unused.
		require.NoError(c, c.Nodes[1].Start())
		c.AwaitInSync()
		line := "compaction describe"
		for i := range 20 {
			line += fmt.Sprint(" watched", i)
		}
		c.Net.Cut(harness.HostOf(2), harness.HostOf(1))
		time.AfterFunc(200*time.Millisecond, c.Net.HealAll)
		require.NotContains(c, c.ExpectCommand(0, line), "cannot be searched")
	})
}

func TestAdviceToWipeABrokerEndsWhenItReturns(t *testing.T) {
	withWatchedTopics(t, func(c *harness.Cluster) {
		require.NoError(c, c.Nodes[3].Stop())
		for i := range 20 {
			_, out := c.CommandLine(fmt.Sprint("compaction describe watched", i))
			require.Contains(c, out, "wipe its disks")
		}
		require.NoError(c, c.Nodes[3].Start())
		c.AwaitInSync()
		require.NotContains(c, c.ExpectCommand(0, "compaction describe"), "wipe")
	})
}

func TestOneFailedRequestBringsNoAdviceToWipeABroker(t *testing.T) {
	withWatchedTopics(t, func(c *harness.Cluster) {
		defer c.Net.HealAll()
		c.Net.Cut(harness.HostOf(2), harness.HostOf(3))
		var all string
		for i := range 20 {
			_, out := c.CommandLine(fmt.Sprint("compaction describe watched", i))
			all += out
		}
		require.Contains(c, all, "cannot be searched")
		require.NotContains(c, all, "wipe")
	})
}
