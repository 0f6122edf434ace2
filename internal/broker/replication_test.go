package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// content is everything that a replica's log holds.
func content(t testing.TB, r *hosted) []byte {
	t.Helper()
	var all []byte
	for at := r.Log().LogStartOffset(); at < r.Log().LogEndOffset(); {
		data, next, err := r.Log().ReadVerified(at, r.Log().LogEndOffset(), 1<<20)
		require.NoError(t, err)
		at = next
		require.NotEmpty(t, data)
		all = append(all, data...)
	}
	return all
}

// requireEqualLogs checks that replicas agree in every byte and bound.
func (c *cluster) requireEqualLogs(topic string, ids ...int32) {
	c.t.Helper()
	first := c.nodes[ids[0]].replica(topic)
	for _, id := range ids[1:] {
		r := c.nodes[id].replica(topic)
		require.Equal(c.t, first.Log().Offsets(), r.Log().Offsets(), "replica of %d", id)
		require.Equal(c.t, content(c.t, first), content(c.t, r), "replica of %d", id)
	}
}

// must appends records with acks=all.
func (n *clusterNode) must(topic string, values ...string) {
	n.c.t.Helper()
	for _, v := range values {
		got := <-n.produce(topic, v, -1, time.Minute)
		require.NoError(n.c.t, got.err)
	}
}

func TestAcknowledgedByAllIsOnAllReplicas(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3})
		for i := range 20 {
			begin := time.Now()
			got := <-c.nodes[1].produce("t", fmt.Sprint(i), -1, time.Second)
			require.NoError(t, got.err)
			require.EqualValues(t, i, got.offset)
			require.Zero(t, time.Since(begin), "an append waits for fetches, not for timers")
			for id := int32(2); id <= 3; id++ {
				require.Equal(t, got.offset+1, c.nodes[id].replica("t").Log().LogEndOffset())
			}
		}
		time.Sleep(time.Second) // the followers hear of the last high watermark with their next answer
		c.requireEqualLogs("t", 1, 2, 3)
		require.EqualValues(t, 20, c.nodes[3].replica("t").Log().HighWatermark())
	})
}

func TestAcksOfOneDoesNotWait(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.setCut(2, 1, true)
		got := <-c.nodes[1].produce("t", "a", 1, time.Second)
		require.NoError(t, got.err)
		require.Zero(t, c.nodes[1].replica("t").Log().HighWatermark(), "consumers do not see what only the leader has")
		got = <-c.nodes[1].produce("t", "b", -1, time.Second)
		require.ErrorIs(t, got.err, kerr.RequestTimedOut)
		c.setCut(2, 1, false)
		c.nodes[1].must("t", "c")
		require.EqualValues(t, 3, c.nodes[1].replica("t").Log().HighWatermark())
	})
}

func TestLateFollowerLeavesAndComesBack(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, "min.insync.replicas", "2")
		c.nodes[1].must("t", "a")
		c.setCut(3, 1, true)
		begin := time.Now()
		c.nodes[1].must("t", "b") // waits until 3 is out
		require.InDelta(t, 30, time.Since(begin).Seconds(), 16)
		require.Equal(t, []int32{1, 2}, c.partition("t").ISR)

		c.setCut(2, 1, true)
		got := <-c.nodes[1].produce("t", "c", -1, time.Minute)
		require.ErrorIs(t, got.err, kerr.RequestTimedOut, "the ISR of one is below the minimum: the high watermark stands")
		require.Equal(t, []int32{1}, c.partition("t").ISR)
		got = <-c.nodes[1].produce("t", "d", -1, time.Minute)
		require.ErrorIs(t, got.err, kerr.NotEnoughReplicas)
		require.EqualValues(t, 2, c.nodes[1].replica("t").Log().HighWatermark())
		got = <-c.nodes[1].produce("t", "e", 1, time.Minute)
		require.NoError(t, got.err, "acks=1 is not held to the minimum")

		c.setCut(2, 1, false)
		c.setCut(3, 1, false)
		time.Sleep(3 * time.Second)
		require.ElementsMatch(t, []int32{1, 2, 3}, c.partition("t").ISR)
		c.nodes[1].must("t", "f")
		time.Sleep(time.Second)
		c.requireEqualLogs("t", 1, 2, 3)
		require.EqualValues(t, 5, c.nodes[1].replica("t").Log().HighWatermark())
	})
}

func TestFollowerCrashesAndCatchesUp(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.nodes[1].must("t", "a", "b", "c")
		c.nodes[2].crash(1, 50)
		c.nodes[1].must("t", "d", "e") // the controller fences 2, which takes it out of the ISR
		require.Equal(t, []int32{1}, c.partition("t").ISR)
		c.nodes[2].start()
		time.Sleep(3 * time.Second)
		require.ElementsMatch(t, []int32{1, 2}, c.partition("t").ISR)
		c.requireEqualLogs("t", 1, 2)
		c.nodes[1].must("t", "f")
	})
}

func TestOldLeaderTruncatesUnreplicatedRecords(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3})
		c.nodes[1].must("t", "a", "b")
		c.setCut(2, 1, true)
		c.setCut(3, 1, true)
		for _, v := range []string{"lost", "lost too"} {
			require.NoError(t, (<-c.nodes[1].produce("t", v, 1, time.Second)).err)
		}
		c.nodes[1].crash(1, 100)
		c.setCut(2, 1, false)
		c.setCut(3, 1, false)
		time.Sleep(20 * time.Second)
		require.EqualValues(t, 2, c.partition("t").Leader)
		c.nodes[2].must("t", "c")
		c.nodes[1].start()
		time.Sleep(3 * time.Second)
		require.Len(t, c.partition("t").ISR, 3)
		c.requireEqualLogs("t", 1, 2, 3)
		require.EqualValues(t, 3, c.nodes[1].replica("t").Log().LogEndOffset())
	})
}

func TestLeaderHandsOver(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3})
		c.nodes[1].must("t", "a")
		c.nodes[1].shutDown(true)
		require.EqualValues(t, 2, c.partition("t").Leader)
		begin := time.Now()
		c.nodes[2].must("t", "b")
		require.Less(t, time.Since(begin), 600*time.Millisecond)
		c.nodes[1].start() // once its last session is over
		time.Sleep(2 * time.Second)
		require.Len(t, c.partition("t").ISR, 3)
		c.requireEqualLogs("t", 1, 2, 3)
	})
}

// With flush.messages=1 an acknowledgement of all replicas means that each has synced the record, not only the leader.
func TestFollowersSyncBeforeTheyCount(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		slow := c.nodes[3]
		slow.shutDown(true)
		slow.faults = faultfs.New(slow.fs, 1)
		slow.start()
		c.createTopic("t", []int32{1, 2, 3}, "flush.messages", "1")
		c.nodes[1].must("t", "first")
		awaitJournals()
		slow.faults.SetHook(func(call faultfs.Call) error {
			if call.Op == faultfs.OpSync && strings.HasSuffix(call.Path, ".wal") {
				time.Sleep(time.Second)
			}
			return nil
		})
		begin := time.Now()
		c.nodes[1].must("t", "second")
		require.GreaterOrEqual(t, time.Since(begin), time.Second)
		slow.faults.SetHook(nil)
		for id := int32(1); id <= 3; id++ {
			require.Equal(t, int64(2), c.nodes[id].durable("t"), "replica of %d", id)
		}
	})
}
