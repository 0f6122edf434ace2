package broker

import (
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/broker/repair"
	"github.com/kbroker/kbroker/protocol/private"
)

// flip damages the batch at a position in the first segment of the topic "t".
func (n *clusterNode) flip(pos int64) {
	f, err := n.fs.Open(n.replica("t").Log().Segments()[0].LogPath(), os.O_RDWR, 0)
	require.NoError(n.c.t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("?"), pos)
	require.NoError(n.c.t, err)
}

// scrub scrubs the topic "t" and returns the states of the findings.
func (n *clusterNode) scrub(acceptLoss bool) (states []string) {
	req := &private.ScrubRequest{ID: time.Now().UnixNano(), AcceptLoss: acceptLoss, TopicIDs: [][16]byte{n.b.Image().Topic("t").ID}}
	n.b.Scrub(req)
	time.Sleep(10 * time.Second)
	resp := n.b.Scrub(req)
	require.True(n.c.t, resp.Done)
	for _, f := range resp.Findings {
		states = append(states, f.State)
	}
	return states
}

// withLargeSegment returns a follower whose segment of 3 MB is damaged, and counts the bytes of its new segments.
func withLargeSegment(t *testing.T, fileLimit int64) (*clusterNode, *atomic.Int64) {
	c := smallDisks(t, 2)
	n, written := c.nodes[2], new(atomic.Int64)
	n.shutDown(true)
	n.faults = faultfs.New(n.fs, 1)
	n.start()
	c.createTopic("t", []int32{1, 2})
	for range 150 {
		c.nodes[1].must("t", largeValue)
	}
	n.flip(30_000)
	n.faults.SetHook(func(call faultfs.Call) error {
		if call.Op == faultfs.OpWrite && strings.HasSuffix(call.Path, ".log.cleaned") {
			if call.Offset > fileLimit {
				return syscall.EFBIG
			}
			written.Add(int64(call.Len))
		}
		return nil
	})
	return n, written
}

func TestARepairWaitsForRoom(t *testing.T) {
	run(t, func(t *testing.T) {
		n, written := withLargeSegment(t, smallVolume)
		require.NoError(t, vfs.WriteFile(n.fs, "other", make([]byte, 5<<19)))
		time.Sleep(6 * time.Second)
		require.Equal(t, []string{private.ScrubWaiting}, n.scrub(false))
		time.Sleep(time.Minute)
		require.Zero(t, written.Load())
		require.False(t, n.b.o.Dirs[0].Full())
		require.Equal(t, "records-damaged", n.b.DamageProblems()[0].Code)
		require.Contains(t, n.b.DamageProblems()[0].Message, "needs at least 2 MiB more in data")
		require.NoError(t, n.fs.Remove("other"))
		time.Sleep(15 * time.Second)
		require.Empty(t, n.b.DamageProblems())
		n.c.settles("t")
	})
}

func TestARepairThatFailsLateRestsLonger(t *testing.T) {
	run(t, func(t *testing.T) {
		n, written := withLargeSegment(t, 2<<20)
		n.fs.SetCapacity(1 << 30) // or the lack of room would delay the attempts
		require.Equal(t, []string{private.ScrubWaiting}, n.scrub(false))
		require.Positive(t, written.Load())
		require.Less(t, written.Load(), int64(10*repair.WastedBytesPerSecond))
	})
}

func TestARepairGivesWayToSmallWrites(t *testing.T) {
	run(t, func(t *testing.T) {
		n, _ := withLargeSegment(t, smallVolume)
		n.shutDown(true)
		n.c.config = []string{"background.io.bytes.per.second=1048576"}
		n.start()
		for i := 0; n.b.repairs.Stats().Repaired == 0; i++ {
			require.Less(t, i, 10_000)
			if n.b.background.Wrote(1, time.Now()); i == 10 {
				_ = n.replica("t").damage.Check(0, 3)
			}
			time.Sleep(5 * time.Millisecond)
		}
		require.Greater(t, n.b.background.Paused(), time.Second)
	})
}

func TestEveryReplicaReportsAnAcceptedLoss(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		for range 3 {
			c.nodes[1].must("t", largeValue)
		}
		c.nodes[1].flip(30_000)
		c.nodes[2].flip(30_000)
		require.Equal(t, []string{private.ScrubLost}, c.nodes[1].scrub(false))
		require.Empty(t, c.lossKinds())
		for _, n := range []*clusterNode{c.nodes[1], c.nodes[2]} {
			require.Equal(t, []string{private.ScrubGivenUp}, n.scrub(true))
			require.Len(t, c.lossKinds(), int(n.id))
			require.Equal(t, dataloss.Event{Kind: dataloss.GivenUp, Topic: "t", Broker: n.id, From: 1, Committed: 2}, c.losses[n.id-1])
		}
	})
}

func TestAFolderRemovedUnderARunningBrokerIsFetchedAgain(t *testing.T) {
	for _, id := range []int32{1, 2} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 2)
			c.createTopic("t", []int32{1, 2})
			c.nodes[1].must("t", "a")
			n, before := c.nodes[id], c.partition("t").Incarnation(id)
			require.NoError(t, n.fs.RemoveAll("data/t-0"))
			n.scrub(false)
			c.settles("t")
			require.Greater(t, c.partition("t").Incarnation(id), before)
			require.Equal(t, []string{"t-0"}, n.folders("t-0"))
			require.EqualValues(t, 1, n.replica("t").Log().LogEndOffset())
		})
	}
}

func TestTheRemovedFolderOfTheOnlyReplicaIsNotReplaced(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1})
		n.must("t", "a")
		require.NoError(t, n.fs.RemoveAll("data/t-0"))
		require.Equal(t, []string{private.ScrubUnreadable}, n.scrub(false))
		time.Sleep(time.Minute)
		require.EqualValues(t, model.NoLeader, c.partition("t").Leader)
		require.Empty(t, n.folders("t-0"))
	})
}
