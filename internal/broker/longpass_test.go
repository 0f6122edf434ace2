package broker

import (
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// overwrite writes records of 1 kB with one key.
func (n *clusterNode) overwrite(topic string, records int) {
	for range records {
		n.keyed(topic, 0, "k", make([]byte, 1000))
	}
}

// slowCleaner returns a broker whose cleaner takes a quarter of a second for a record, and a topic of 40 segments that is not compacted.
func slowCleaner(t *testing.T) (*cluster, *clusterNode) {
	c := newCluster(t, 1, "log.cleaner.io.max.bytes.per.second=4000", "log.retention.check.interval.ms=1000")
	c.createTopic("t", []int32{1}, "internal.segment.bytes", "1500")
	c.nodes[1].overwrite("t", 40)
	time.Sleep(time.Minute)
	return c, c.nodes[1]
}

// compaction.K8
func TestAPassEndsWhenASettingThatItReliesOnChanges(t *testing.T) {
	for key, value := range map[string]string{"cleanup.policy": "delete", "min.compaction.lag.ms": "3600000"} {
		run(t, func(t *testing.T) {
			c, n := slowCleaner(t)
			size := n.replica("t").Log().Size()
			c.configure("t", "cleanup.policy", "compact")
			time.Sleep(3 * time.Second)
			c.configure("t", key, value)
			time.Sleep(time.Minute)
			require.Equal(t, size, n.replica("t").Log().Size(), key)
		})
	}
}

func TestAPassDoesNotSetADeleteHorizonByAnOutdatedRetention(t *testing.T) {
	run(t, func(t *testing.T) {
		c, n := slowCleaner(t)
		n.keyed("t", 0, "gone", nil)
		n.overwrite("t", 40)
		c.configure("t", "delete.retention.ms", "1000")
		c.configure("t", "cleanup.policy", "compact")
		time.Sleep(35 * time.Second) // the tombstone is in a new segment that is not swapped in yet
		c.configure("t", "delete.retention.ms", "3600000")
		time.Sleep(10 * time.Minute)
		require.EqualValues(t, 1, n.b.DescribeCompaction(nil)[0].Tombstones)
	})
}

// cleaner.C10
func TestAPassFinishesWhileRetentionRemovesSegments(t *testing.T) {
	run(t, func(t *testing.T) {
		c, n := slowCleaner(t)
		c.configure("t", "retention.bytes", fmt.Sprint(n.replica("t").Log().Size()))
		c.configure("t", "cleanup.policy", "compact,delete")
		for range 13 {
			n.overwrite("t", 1)
			time.Sleep(2 * time.Second)
			require.Empty(t, n.b.DescribeCompaction(nil)[0].Error)
		}
		require.Positive(t, n.replica("t").Log().LogStartOffset())
		require.GreaterOrEqual(t, n.cleanUpTo("t"), int64(39))
	})
}

func TestSmallSegmentsAreSwappedWithOnePlan(t *testing.T) {
	run(t, func(t *testing.T) {
		c, n := faulty(t, nil)
		c.createTopic("t", []int32{1}, "internal.segment.bytes", "1500")
		n.overwrite("t", 21)
		time.Sleep(time.Minute)
		var plans, syncs atomic.Int64
		n.faults.SetHook(func(f faultfs.Call) error {
			if path.Base(f.NewPath) == "segments.plan" {
				plans.Add(1)
			}
			if f.Op&(faultfs.OpSync|faultfs.OpSyncDir) != 0 && strings.Contains(f.Path, "t-0") {
				syncs.Add(1)
			}
			return nil
		})
		c.configure("t", "cleanup.policy", "compact")
		time.Sleep(time.Minute)
		require.EqualValues(t, 20, n.cleanUpTo("t"))
		t.Logf("%d syncs", syncs.Load())
		require.EqualValues(t, 1, plans.Load())
		require.Less(t, syncs.Load(), int64(4*20))
	})
}
