package broker

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/storage/journal"
)

// unjournaled is a value that is too large for the journal, so its partition is synced by itself.
var unjournaled = strings.Repeat("v", journal.MaxEntry)

// slowDisk starts a broker with two topics that want every record synced. Syncs of the first one's log wait for the
// returned channel to be closed.
func slowDisk(t *testing.T) (n *clusterNode, release chan struct{}, syncs *atomic.Int32) {
	c := newCluster(t, 1)
	n = c.nodes[1]
	n.shutDown(false)
	n.faults = faultfs.New(n.fs, 1)
	n.start()
	for _, topic := range []string{"slow", "quick"} {
		c.createTopic(topic, []int32{1}, "flush.messages", "1")
	}
	awaitJournals()
	release, syncs = make(chan struct{}), &atomic.Int32{}
	n.faults.SetHook(func(c faultfs.Call) error {
		if c.Op == faultfs.OpSync && strings.Contains(c.Path, "slow-0") {
			if strings.HasSuffix(c.Path, ".log") {
				syncs.Add(1)
			}
			<-release
		}
		return nil
	})
	return n, release, syncs
}

func TestASlowSyncHoldsUpNoOtherPartition(t *testing.T) {
	run(t, func(t *testing.T) {
		n, release, _ := slowDisk(t)
		slow := n.produce("slow", unjournaled, 1, time.Hour)
		n.must("quick", "b", "c")
		require.Empty(t, slow, "not before it is synced")
		close(release)
		require.NoError(t, (<-slow).err)
	})
}

// An append that arrives during a sync waits for the next sync, which must follow.
func TestAppendsDuringASyncShareTheNext(t *testing.T) {
	run(t, func(t *testing.T) {
		n, release, syncs := slowDisk(t)
		first := n.produce("slow", unjournaled, 1, time.Hour)
		synctest.Wait()
		var rest []<-chan produced
		for range 10 {
			rest = append(rest, n.produce("slow", unjournaled, 1, time.Hour))
		}
		synctest.Wait()
		require.EqualValues(t, 1, syncs.Load(), "one sync of a partition at a time")
		close(release)
		require.NoError(t, (<-first).err)
		for _, r := range rest {
			require.NoError(t, (<-r).err)
		}
		synctest.Wait()
		require.EqualValues(t, 2, syncs.Load())
		require.EqualValues(t, 11, n.replica("slow").Log().RecoveryPoint())
	})
}
