package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// On one Kafka broker, a record that was acknowledged with acks=1 is below the end offset at once.
func TestRequestsAboutTheEndIncludeWhatAcksOneHasAnswered(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		n.shutDown(false)
		n.faults = faultfs.New(n.fs, 1)
		n.start()
		c.createTopic("t", []int32{1})
		awaitJournals()
		n.must("t", "a")
		syncsTake := func(d time.Duration) {
			n.faults.SetHook(func(c faultfs.Call) error {
				if c.Op == faultfs.OpSync && strings.HasSuffix(c.Path, ".wal") {
					time.Sleep(d)
				}
				return nil
			})
		}
		syncsTake(50 * time.Millisecond)
		end := func() int64 {
			return n.b.ListOffsets(t.Context(), ListOffsetsRequest{ReplicaID: -1, Partitions: []ListOffsetsPartition{
				{Topic: "t", Timestamp: latestOffset, CurrentLeaderEpoch: -1}}})[0].Offset
		}
		began := time.Now()
		require.NoError(t, (<-n.produce("t", "b", 1, time.Minute)).err)
		require.Zero(t, time.Since(began))
		require.EqualValues(t, 2, end())

		require.NoError(t, (<-n.produce("t", "c", 1, time.Minute)).err)
		require.NoError(t, n.b.DeleteRecords(t.Context(), time.Minute, []DeleteRecordsPartition{{Topic: "t", Offset: 3}})[0].Err)

		require.NoError(t, (<-n.produce("t", "d", -1, 0)).err, "a timeout of 0 is enough on Kafka")

		time.Sleep(5 * time.Second)
		syncsTake(5 * time.Second)
		began = time.Now()
		n.produce("t", "d", -1, time.Minute)
		require.EqualValues(t, 4, end())
		require.Zero(t, time.Since(began), "a write that has no answer yet delays nobody")
		n.produce("t", "e", 1, time.Minute)
		require.EqualValues(t, 4, end())
		require.Equal(t, syncPatience, time.Since(began))
	})
}
