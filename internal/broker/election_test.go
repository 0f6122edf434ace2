package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/protocol"
)

func TestListOffsetsWhileANewLeadersHighWatermarkLags(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		n := c.nodes[1]
		c.createTopic("t", []int32{1, 2}, "min.insync.replicas", "2")
		n.must("t", "a", "b")
		c.nodes[2].shutDown(true)
		time.Sleep(time.Second)
		late := time.Now().UnixMilli()
		require.NoError(t, (<-n.produce("t", "uncommitted", 1, time.Second)).err)
		n.shutDown(true)
		n.start()
		time.Sleep(time.Second)
		list := func(timestamp int64) ListedOffset {
			return n.b.ListOffsets(t.Context(), ListOffsetsRequest{ReplicaID: -1,
				Partitions: []ListOffsetsPartition{{Topic: "t", Timestamp: timestamp, CurrentLeaderEpoch: -1}}})[0]
		}
		for _, timestamp := range []int64{latestOffset, maxTimestamp, late, late + 1} {
			require.ErrorIs(t, list(timestamp).Err, kerr.OffsetNotAvailable, timestamp)
		}
		for _, timestamp := range []int64{earliestOffset, earliestLocal, 1} {
			require.NoError(t, list(timestamp).Err, timestamp)
			require.Zero(t, list(timestamp).Offset)
		}
	})
}

func TestFetchBelowTheLogStartIsOutOfRangeBeforeItDiverges(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1})
		n.must("t", "a", "b", "c")
		n.shutDown(true) // no record has leader epoch 1
		n.start()
		time.Sleep(time.Second)
		n.must("t", "d")
		require.NoError(t, n.deleteRecords("t", 2, time.Second).Err)
		epoch1 := func(r *FetchRequest) { r.Partitions[0].LastFetchedEpoch = 1 }
		require.EqualValues(t, 3, n.fetch("t", 2, epoch1).DivergingEndOffset)
		require.ErrorIs(t, n.fetch("t", 1, epoch1).Err, kerr.OffsetOutOfRange)
	})
}

func TestProduceThatWaitsWhenTheLeaderResignsIsToldOfTheAppend(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		n := c.nodes[1]
		c.createTopic("t", []int32{1, 2, 3})
		c.setCut(1, 3, true)
		waiting := n.produce("t", "a", -1, time.Minute)
		time.Sleep(time.Second)
		require.NoError(t, n.b.Registration().ControlledShutdown(t.Context(), nil))
		require.EqualValues(t, 1, c.nodes[2].replica("t").Log().LogEndOffset(), "the new leader has the record")
		require.Equal(t, kerr.NotEnoughReplicasAfterAppend.Code, protocol.CodeOf((<-waiting).err))
		require.Equal(t, kerr.NotLeaderForPartition.Code, protocol.CodeOf((<-n.produce("t", "b", -1, time.Minute)).err))
	})
}
