package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/partition"
)

func (c *cluster) deleteTopic(name string) {
	c.t.Helper()
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Version, req.TimeoutMillis = 5, 10_000
	req.TopicNames = []string{name}
	require.NoError(c.t, kerr.ErrorForCode(c.admin(req).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode))
}

// The checkpoints of a deleted topic are not those of the next one of its name.
func TestANewTopicBeginsAtItsOwnBeginningAfterACrash(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1})
		n.must("t", "a", "b", "c")
		require.NoError(t, n.b.DeleteRecords(t.Context(), time.Second, []DeleteRecordsPartition{{Topic: "t", Offset: 3}})[0].Err)
		time.Sleep(2 * time.Minute) // until all of that is in the checkpoints
		c.deleteTopic("t")
		c.createTopic("t", []int32{1})
		n.must("t", "d", "e", "f", "g")
		n.crash(1, 100)
		n.start()
		require.EqualValues(t, 0, n.replica("t").Log().LogStartOffset())
		require.EqualValues(t, 4, n.replica("t").Log().LogEndOffset())
	})
}

// The recovery point from before a truncation does not cover later appends. A power failure may tear those, and the replica fetches them
// again.
func TestTruncationLowersTheSavedRecoveryPoint(t *testing.T) {
	for seed := range uint64(8) { // each leaves something else of what was not synced
		run(t, func(t *testing.T) {
			c := newCluster(t, 2, unsynced)
			c.createTopic("t", []int32{1, 2})
			c.nodes[1].must("t", "a", "b")
			c.setCut(2, 1, true)
			for _, v := range []string{"lost", "lost too"} {
				require.NoError(t, (<-c.nodes[1].produce("t", v, 1, time.Second)).err)
			}
			c.nodes[1].shutDown(true) // all four are synced now
			require.EqualValues(t, 2, c.partition("t").Leader)
			c.setCut(2, 1, false)
			c.nodes[1].start()
			c.settles("t")
			require.EqualValues(t, 2, c.nodes[1].replica("t").Log().LogEndOffset())
			c.nodes[2].must("t", strings.Repeat("c", 600), "d")
			c.nodes[1].crash(seed, 50)
			c.nodes[1].start()
			c.settles("t")
			require.EqualValues(t, 4, c.nodes[1].replica("t").Log().LogEndOffset())
		})
	}
}

// A log may start in the middle of a batch, as after DeleteRecords. A new replica first begins at the start, then at the batch. Power
// that fails right afterwards leaves it torn where it was never synced.
func TestANewReplicaOfALogThatStartsInsideABatchSurvivesACrash(t *testing.T) {
	for seed := range uint64(8) {
		run(t, func(t *testing.T) {
			c := newCluster(t, 2, unsynced)
			c.createTopic("t", []int32{1})
			_, err := c.nodes[1].replica("t").appendAsLeader(batchOf(t, "a", strings.Repeat("b", 2000), "c"), -1, partition.AppendOptions{ProduceVersion: 9}, nil)
			require.NoError(t, err)
			require.NoError(t, c.nodes[1].b.DeleteRecords(t.Context(), time.Second, []DeleteRecordsPartition{{Topic: "t", Offset: 2}})[0].Err)
			c.reassign("t", 1, 2)
			c.settles("t")
			require.EqualValues(t, 3, c.nodes[2].replica("t").Log().LogEndOffset())
			c.nodes[2].crash(seed, 50)
			c.nodes[2].start()
			c.settles("t")
			require.EqualValues(t, 3, c.nodes[2].replica("t").Log().LogEndOffset())
		})
	}
}
