package broker

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/test/long"
)

// records counts the records in a replica's segments, including markers.
func (n *clusterNode) records(topic string) (count int) {
	for _, s := range n.replica(topic).Log().Segments() {
		require.NoError(n.c.t, s.Headers(0, func(f segment.Found) bool { count += int(f.Header.Count); return true }))
	}
	return count
}

func (c *cluster) requireRecords(topic string, want int) {
	c.t.Helper()
	synctest.Wait()
	for _, id := range c.partition(topic).Replicas {
		if n := c.nodes[id]; n.b != nil {
			require.Equal(c.t, want, n.records(topic), "broker %d", id)
		}
	}
}

func TestIdleLogObeysMaxCompactionLagOnEveryReplica(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3, quiet...)
		c.createTopic("t", []int32{1, 2, 3}, "cleanup.policy", "compact", "max.compaction.lag.ms", "300000", "min.cleanable.dirty.ratio", "1")
		for round := range 2 {
			time.Sleep(time.Minute)
			c.nodes[1].keyed("t", 0, "k", []byte("secret"))
			c.nodes[1].keyed("t", 0, "k", []byte("new"))
			time.Sleep(299 * time.Second)
			c.requireRecords("t", 2+round)
			time.Sleep(2 * time.Second)
			c.requireRecords("t", 1)
		}
	})
}

func TestIdleLogLosesTombstonesAndMarkersOnceEveryReplicaHasThem(t *testing.T) {
	for name, write := range map[string]func(n *clusterNode){
		"tombstone": func(n *clusterNode) { n.keyed("t", 0, "k", []byte("v")); n.keyed("t", 0, "k", nil) },
		"marker":    func(n *clusterNode) { n.inTransaction("t", 0, "k", "v"); n.endTransaction("t", false) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 3, quiet...)
				c.createTopic("t", []int32{1, 2}, "cleanup.policy", "compact", "delete.retention.ms", "600000", "min.cleanable.dirty.ratio", "1",
					"max.compaction.lag.ms", "600000")
				c.nodes[1].keyed("t", 0, "stays", []byte("v"))
				c.nodes[2].shutDown(true)
				write(c.nodes[1])
				time.Sleep(9 * time.Minute)
				c.requireRecords("t", 3)
				c.nodes[1].shutDown(true) // a restart does not reset the clock
				c.nodes[1].start()
				time.Sleep(2 * time.Minute)
				c.requireRecords("t", 2)
				c.nodes[1].keyed("t", 0, "next", []byte("v"))
				time.Sleep(20 * time.Minute)
				c.requireRecords("t", 3)

				c.nodes[2].start() // its active segment is all that holds the limits back
				time.Sleep(10 * time.Minute)
				c.requireRecords("t", 3) // the readers' time counts from its pass
				time.Sleep(2 * time.Minute)
				c.requireRecords("t", 2)

				c.reassign("t", 1, 2, 3)
				time.Sleep(time.Minute)
				require.Len(t, c.partition("t").ISR, 3)
				for _, n := range c.nodes {
					require.Equal(t, partition.Offsets{LastStable: 4, HighWatermark: 4, LogEnd: 4}, n.replica("t").Log().Offsets())
					require.Equal(t, map[string]string{"stays": "v", "next": "v"}, n.committed("t"))
				}
			})
		})
	}
}

func TestIdleLogExpiresByRetentionOnEveryReplica(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2}, "retention.ms", "10000")
		c.nodes[1].must("t", "a", "b")
		time.Sleep(31 * time.Second)
		c.requireRecords("t", 0)
	})
}

func TestPowerLossAtEveryStepOfAnIdleRoll(t *testing.T) {
	long.Search(t)
	run(t, func(t *testing.T) {
		c, n := faulty(t, nil)
		c.createTopic("t", []int32{1}, "cleanup.policy", "compact", "max.compaction.lag.ms", "20000", "flush.messages", "1")
		n.keyed("t", 0, "k", []byte("old"))
		n.keyed("t", 0, "k", []byte("new"))
		time.Sleep(19 * time.Second)
		var mu sync.Mutex
		var disks []*memfs.FS
		disk := n.fs
		n.faults.SetHook(func(faultfs.Call) error {
			mu.Lock()
			defer mu.Unlock()
			disks = append(disks, disk.CrashClone(uint64(len(disks)), 50))
			return nil
		})
		time.Sleep(2 * time.Second)
		n.faults.SetHook(nil)
		c.requireRecords("t", 1)
		for _, disk := range disks {
			n.crash(1, 0)
			n.fs = disk
			n.start()
			time.Sleep(time.Second)
			c.requireRecords("t", 1)
			require.Equal(t, map[string]string{"k": "new"}, n.committed("t"))
		}
	})
}
