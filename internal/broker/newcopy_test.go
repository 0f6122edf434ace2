package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Broker 3 misses a tombstone and an abort, and returns without the file that numbers its logs.
func TestFolderWithoutItsCheckpointCountsOnlyForAReplicaThatWasInSync(t *testing.T) {
	const checkpoint = "data/" + string(logdir.Incarnations)
	mishaps := map[string]func(vfs.FS) error{
		"missing": func(disk vfs.FS) error { return disk.Remove(checkpoint) },
		"empty":   func(disk vfs.FS) error { return vfs.WriteFileAtomic(disk, checkpoint, nil) },
	}
	for name, tc := range map[string]struct {
		timeout string
		readded bool
		held    int
	}{
		"the timeout":             {timeout: "600000"},
		"removed and added again": {timeout: "-1", readded: true},
		"it is waited for":        {timeout: "-1", held: 2},
	} {
		for file, mishap := range mishaps {
			t.Run(name+"/"+file, func(t *testing.T) {
				run(t, func(t *testing.T) {
					settings := append([]string{"compaction.coordination.replica.timeout.ms=" + tc.timeout}, quiet...)
					c := newClusterAt(t, metadata.OldestServedLevel, 3, settings...)
					c.createTopic("first", []int32{1})
					c.createTable(1, 2, 3)
					leader, away := c.nodes[1], c.nodes[3]
					leader.inTransaction("t", 0, "aborted", "v")
					time.Sleep(time.Second)
					away.shutDown(true)
					if tc.readded {
						c.reassign("t", 1, 2)
					}
					leader.keyed("t", 0, "0", nil)
					leader.endTransaction("t", false)
					c.compactTable(1, 2)
					c.trickle(2 * readersTime)
					c.requireHeld(tc.held, 1, 2)
					leader.inTransaction("t", 1, "committed", "v")
					leader.endTransaction("t", true)
					if tc.readded {
						c.reassign("t", 1, 2, 3)
					}
					require.NoError(t, mishap(away.fs))
					away.start()
					c.trickle(5 * time.Minute)
					require.Len(t, c.partition("t").ISR, 3)
					require.Equal(t, leader.committed("t"), away.committed("t"))
					if tc.held == 0 {
						away.requireStray("t-0")
					} else {
						require.Len(t, away.folders("t-0"), 1)
					}
				})
			})
		}
	}
}
