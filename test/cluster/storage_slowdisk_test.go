package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

// slowDown delays the syncs of a node. Writes cannot be delayed in virtual time; see hang.
func (c *frailCluster) slowDown(id int32, delay time.Duration) (end func()) {
	c.disks[id].SetHook(func(call faultfs.Call) error {
		// A log syncs these files under a mutex, and a checkpoint of the journal that waits for it would stop the virtual clock.
		underLock := strings.Contains(call.Path, "leader-epoch") || strings.Contains(call.Path, "manifest")
		if call.Op == faultfs.OpSync && !underLock {
			time.Sleep(delay)
		}
		return nil
	})
	return func() { c.disks[id].SetHook(nil) }
}

func TestBrokerWithASlowDiskGivesWayAndComesBack(t *testing.T) {
	for _, controller := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			withFrailCluster(t, func(c *frailCluster, active, slow int32) {
				if controller {
					slow = active
				}
				end := c.slowDown(slow, 1200*time.Millisecond)
				defer end()
				time.Sleep(40 * time.Second)
				require.False(c, c.inAnyISR(slow))
				require.NotEqual(c, slow, c.activeController().id)
				settled, acked := c.changes(), c.acked[0].Load()
				time.Sleep(time.Minute)
				require.Equal(c, settled, c.changes())
				require.Greater(c, c.acked[0].Load()-acked, int64(250), "of 300 at most")
				c.expectCommand(1, "health", fmt.Sprintf("broker %d gives way to other replicas: the disk of /data is far slower", slow))
				require.Equal(c, 1.0, c.nodes[slow].total("kbroker_log_dir_slow"))

				end()
				time.Sleep(30 * time.Second)
				for _, p := range c.partitions() {
					require.Len(c, p.ISR, 3)
					require.Equal(c, p.Replicas[0], p.Leader)
				}
				require.Empty(c, c.problems(slow))
			}, syncEveryWrite...)
		})
	}
}

func TestSlowBrokerStaysUnlessOthersAreFarFaster(t *testing.T) {
	for _, others := range []time.Duration{600 * time.Millisecond, 300 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			withFrailCluster(t, func(c *frailCluster, _, slow int32) {
				before := c.changes()
				for id := range c.nodes {
					defer c.slowDown(id, others)()
				}
				c.slowDown(slow, 600*time.Millisecond)
				time.Sleep(time.Minute)
				require.Equal(c, before, c.changes())
				c.expectCommand(0, "health", fmt.Sprintf("the disk of /data on node %d is slow", slow))
			}, syncEveryWrite...)
		})
	}
}

func TestATopicThatIsSlowToCreateTakesWritesWhenCreateTopicsReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &frailCluster{cluster: newCluster(t, nil), disks: map[int32]*faultfs.FS{}}
		c.nodes[1] = &clusterNode{c: c.cluster, id: 1, roles: combined, disk: memfs.New()}
		c.disks[1] = faultfs.New(c.nodes[1].disk, 1)
		c.each(c.start)
		defer c.close()
		c.disks[1].SetHook(func(call faultfs.Call) error {
			if call.Op == faultfs.OpMkdirAll {
				time.Sleep(time.Second)
			}
			return nil
		})
		c.createTopic("t", 100, 1)
		require.Zero(t, c.produceOnce(kgo.Record{Value: []byte("v")}).ErrorCode)
	})
}
