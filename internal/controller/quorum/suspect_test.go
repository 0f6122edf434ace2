package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSuspectedLeaderIsReplacedOnlyByAMajority(t *testing.T) {
	for _, size := range []int{3, 5} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, size, nil)
			defer c.stop()
			old := c.leader()
			c.agree()
			before, followers := old.Leadership(), c.followers(old)
			for i, f := range followers {
				f.SuspectLeader(before.Epoch - 1)
				if i < size/2 {
					f.SuspectLeader(before.Epoch)
				}
			}
			time.Sleep(5 * time.Second)
			require.Equal(t, before, old.Leadership())

			c.kill(before.LeaderID, 1)
			for _, f := range followers {
				f.SuspectLeader(before.Epoch)
			}
			for _, wait := range []time.Duration{300 * time.Millisecond, 5 * time.Second} {
				time.Sleep(wait)
				id, epoch := followers[0].Leader()
				require.GreaterOrEqual(t, id, int32(0))
				require.Equal(t, before.Epoch+1, epoch, "one election is enough")
			}
		})
	}
}
