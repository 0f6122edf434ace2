//go:build upgrade

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Release 0.7.0 gives up an absent replica of a user's topic by itself. That broker returns after the upgrade, and has lost
// its checkpoints. Its old log has a value whose tombstone is gone.
func TestReplicaThatWasGivenUpReturnsAfterTheUpgrade(t *testing.T) {
	c := start(t, seventh.binary, 3)
	away := c.Nodes()[2]
	c.run("topic create table --partitions 1 --replication-factor 3 --config cleanup.policy=compact --config delete.retention.ms=500 " +
		"--config max.compaction.lag.ms=1000 --config internal.segment.bytes=2000")
	c.write("table", 0, "kept", "deleted")
	c.AwaitInSync()
	c.stop(away)
	client := c.client()
	for i := range 100 {
		key := fmt.Sprint("another key ", i)
		if i == 0 {
			key = "deleted"
		}
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "table", Key: []byte(key)}).FirstErr())
	}
	c.write("table", 0, "last")
	servesTable := func(t *assert.CollectT) { require.Equal(t, []string{"kept", "last"}, values(c.read("table", true))) }
	c.eventually(servesTable)

	checkpoints, err := filepath.Glob(filepath.Join(away.LogDir(), "*-checkpoint"))
	require.NoError(t, err)
	require.NotEmpty(t, checkpoints)
	for _, file := range checkpoints {
		require.NoError(t, os.Remove(file))
	}
	c.stop(c.Nodes()[:2]...)
	c.start(current, c.Nodes()...)
	c.AwaitInSync()
	c.eventually(servesTable)
	c.run("audit --topic table")
	strays, err := filepath.Glob(filepath.Join(away.LogDir(), "table-0.*-stray"))
	require.NoError(t, err)
	require.Len(t, strays, 1)
}
