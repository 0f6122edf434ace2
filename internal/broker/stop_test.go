package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition/segment"
)

// A broker that stops before its registration has opened no log. It must not mark the logs of an earlier crash as clean. It must not
// overwrite the checkpoints either, or deleted records would return.
func TestStopBeforeTheLogsAreOpenedChangesNothing(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("t", []int32{1})
		n := c.nodes[1]
		n.must("t", "a", "b", "c")
		require.NoError(t, n.b.DeleteRecords(t.Context(), 0, []DeleteRecordsPartition{{Topic: "t", Offset: 2}})[0].Err)
		n.shutDown(false)
		starts, err := vfs.ReadFile(n.fs, "data/"+string(logdir.LogStarts))
		require.NoError(t, err)
		require.Contains(t, string(starts), "t 0 2")
		n.start()
		n.crash(1, 50)

		require.False(t, n.beginAndStop(), "what the crash has torn is still there")
		after, err := vfs.ReadFile(n.fs, "data/"+string(logdir.LogStarts))
		require.NoError(t, err)
		require.Equal(t, string(starts), string(after))
		n.start()
		require.EqualValues(t, 2, n.replica("t").Log().LogStartOffset())

		n.shutDown(false)
		epoch := c.quorum.Image().Broker(1).Epoch
		require.True(t, n.beginAndStop(), "a clean stop stays one")
		d, err := logdir.Open(n.fs, "data")
		require.NoError(t, err)
		require.Equal(t, logdir.CleanShutdown{Clean: true, BrokerEpoch: epoch, ExactStarts: true}, d.CleanShutdown())
		require.NoError(t, d.Close(true, -1))
	})
}

// The other brokers confirm the new leaders at once, so a controlled shutdown does not wait for their heartbeat interval.
func TestAStopDoesNotWaitForTheNextHeartbeats(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{2, 1, 3})
		n := c.nodes[2]
		n.must("t", "a")
		begin := time.Now()
		require.NoError(t, n.b.Registration().ControlledShutdown(t.Context(), nil))
		require.Less(t, time.Since(begin), n.b.Config().Controller.HeartbeatInterval/10)
		require.NotEqual(t, int32(2), c.partition("t").Leader)
	})
}

// beginAndStop starts a broker and stops it before it is registered. It returns whether the directory is clean then.
func (n *clusterNode) beginAndStop() bool {
	t := n.c.t
	t.Helper()
	d, err := logdir.Open(n.fs, "data")
	require.NoError(t, err)
	require.NoError(t, d.Claim(testCluster, 1))
	b, err := New(Options{NodeID: 1, Config: n.c.load(1), Logger: zap.NewNop(), Dirs: []*logdir.Dir{d}, Files: segment.NewCache(10)})
	require.NoError(t, err)
	b.Start(nil)
	clean, err := b.Close()
	require.NoError(t, err)
	require.NoError(t, d.Close(clean[d], b.Epoch()))
	return clean[d]
}
