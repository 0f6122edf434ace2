package broker

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestAFloodedLogIsSyncedEarlyOnlyBesideSmallWrites(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, unsynced)
		c.createTopic("t", []int32{1, 2})
		leader, large := c.nodes[1], strings.Repeat("x", 1_000_000)
		synced := func() []int64 {
			synctest.Wait()
			return []int64{leader.replica("t").Log().RecoveryPoint(), c.nodes[2].replica("t").Log().RecoveryPoint()}
		}
		for range 70 {
			leader.must("t", large)
		}
		require.Equal(t, []int64{0, 0}, synced())
		for range 2 {
			leader.must("t", "small")
			leader.must("t", large)
			require.Equal(t, []int64{72, 72}, synced())
		}
	})
}
