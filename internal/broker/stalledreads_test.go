package broker

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each read that has reached the file system would occupy a thread.
func TestStalledReadsAreBoundedAndHoldUpNoWrites(t *testing.T) {
	const clients = 1500
	for _, stage := range []string{"lookup", "records", "search by time"} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 2)
			n := c.nodes[1]
			var stalling atomic.Bool
			var stalled atomic.Int64
			disk, sending := make(chan struct{}), make(chan struct{})
			n.onLogReads(func(path string) {
				if stalling.Load() && strings.Contains(path, "old-0") {
					stalled.Add(1)
					<-disk
				}
			})
			c.createTopic("old", []int32{1})
			c.createTopic("new", []int32{1, 2}, "flush.messages", "1")
			large := strings.Repeat("x", 20_000) // No cache in memory takes it.
			n.must("old", large)
			_, err := n.replica("old").Stored.Roll()
			require.NoError(t, err)

			stalling.Store(stage != "records")
			var readers sync.WaitGroup
			for range clients {
				readers.Go(func() {
					if stage == "search by time" {
						req := ListOffsetsRequest{ReplicaID: -1, Partitions: []ListOffsetsPartition{{Topic: "old", CurrentLeaderEpoch: -1}}}
						assert.NoError(t, n.b.ListOffsets(t.Context(), req)[0].Err)
						return
					}
					req := FetchRequest{ReplicaID: -1, Partitions: []FetchPartition{
						{Topic: TopicRef{Name: "old"}, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1},
					}}
					n.b.Fetch(t.Context(), req, func(out []FetchedPartition) {
						defer releaseAll(out)
						<-sending
						records, err := out[0].Read.Records.ReadAll()
						assert.NoError(t, err)
						assert.Greater(t, len(records), len(large))
					})
				})
			}
			synctest.Wait()
			stalling.Store(true)
			close(sending)
			synctest.Wait()
			assert.EqualValues(t, 128, stalled.Load(), stage)
			n.must("new", large)
			n.consume("new", 0, func(records []byte) { assert.Greater(t, len(records), len(large)) })
			close(disk)
			readers.Wait()
		})
	}
}
