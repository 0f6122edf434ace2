package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/test/long"
)

// An absent broker is logged an hour after it first blocks a removal, and then daily, in one line for all partitions. DescribeCompaction
// shows since when.
func TestBrokerThatBlocksRemovalIsLogged(t *testing.T) {
	long.Search(t)
	run(t, func(t *testing.T) {
		core, seen := observer.New(zapcore.WarnLevel)
		c := newCluster(t, 3, quiet...)
		c.nodes[1].shutDown(false)
		c.log = zap.New(core)
		c.nodes[1].start()
		said := func() []observer.LoggedEntry {
			return seen.FilterMessageSnippet("tombstones and transaction markers are kept").All()
		}
		for _, topic := range []string{"t", "u"} {
			c.createTopic(topic, []int32{1, 2, 3}, append([]string{"delete.retention.ms", "7200000"}, tiny...)...)
			c.configure(topic, "max.compaction.lag.ms", "9223372036854775807")
		}
		time.Sleep(time.Minute)
		c.nodes[3].shutDown(false)
		begin := time.Now()
		for _, topic := range []string{"t", "u"} {
			c.nodes[1].keyed(topic, 0, "k", nil)
			c.nodes[1].keyed(topic, 0, "x", []byte("v"))
			c.nodes[1].keyed(topic, 0, "x", []byte("v"))
			c.nodes[1].keyed(topic, 0, "x", []byte("v"))
		}
		time.Sleep(time.Hour)
		s := c.nodes[1].b.DescribeCompaction(nil)[0]
		require.EqualValues(t, 1, s.Tombstones)
		require.EqualValues(t, -1, s.HeldSince)
		require.Zero(t, c.nodes[1].metric("kbroker_compaction_waits_for_broker"), "nothing is due yet")
		require.Equal(t, "nothing to do", s.NextReason, "time alone does not end this wait")
		time.Sleep(110 * time.Minute)
		require.Empty(t, said())
		s = c.nodes[1].b.DescribeCompaction(nil)[0]
		require.Equal(t, "nothing to do", s.NextReason)
		require.InDelta(t, begin.Add(2*time.Hour).UnixMilli(), s.HeldSince, 60_000)
		require.EqualValues(t, 2, c.nodes[1].metric("kbroker_compaction_waits_for_broker", "3"))
		time.Sleep(time.Hour)
		require.Len(t, said(), 1)
		fields := said()[0].ContextMap()
		require.EqualValues(t, 3, fields["broker"])
		require.EqualValues(t, 2, fields["partitions"])
		time.Sleep(24 * time.Hour)
		require.Len(t, said(), 2)
		c.configure("t", "max.compaction.lag.ms", distantDeadline)
		c.configure("u", "max.compaction.lag.ms", distantDeadline)
		c.nodes[3].start()
		time.Sleep(5 * time.Hour)
		require.Len(t, said(), 2)
		s = c.nodes[1].b.DescribeCompaction(nil)[0]
		require.Zero(t, s.Tombstones)
		require.EqualValues(t, -1, s.HeldSince)
	})
}
