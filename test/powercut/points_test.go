package powercut

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/test/internal/fullscan"
)

// pointIndexInterval makes a few records worth a durable point.
const pointIndexInterval = 100

// cutWhilePointsAdvance needs a cluster of its own, because the syncs of the points would hide missing ones elsewhere. No topic is
// synced, so the replicas lose different tails and have to truncate. The next cut checks what that has left.
func (c *cluster) cutWhilePointsAdvance() {
	for _, n := range c.Nodes() {
		require.NoError(c.t, n.Configure("log.flush.offset.checkpoint.interval.ms=300", fmt.Sprint("log.index.interval.bytes=", pointIndexInterval),
			"transaction.state.log.num.partitions=1", "log.flush.interval.messages="+kafkasDefault))
	}
	t := c.newTopic("points", sharingPartitions, "internal.segment.bytes=300000")
	c.start()
	require.NoError(c.t, t.create(c.t.Context(), nil))
	used := 0
	for cut := 1; cut <= *cutCount; cut++ {
		var workloads []workload
		for i := range 3 {
			id, partitions := fmt.Sprint(cut, "-", i), []int{2, sharingPartitions}[cut%2]
			workloads = append(workloads, workload{topic: t, round: overlappingTransactions(t.name, partitions), options: []kgo.Opt{kgo.TransactionalID(id)}})
		}
		c.cutUnderLoad(workloads, c.awaitAdvance, false)
		for _, d := range c.disks {
			used += compareWithFullScans(c.t, logDir(d))
		}
		c.start()
		c.t.Logf("cut %d: %d logs have recovered from their points as from a full scan so far", cut, used)
	}
	require.Positive(c.t, used, "no point has survived, so the cuts prove nothing")
}

// overlappingTransactions returns a round that leaves a transaction open. Some stay open across several points, and half are aborted.
func overlappingTransactions(topic string, partitions int) step {
	open := false
	return func(ctx context.Context, cl *kgo.Client) error {
		if open && rand.N(3) == 0 {
			if err := cl.EndTransaction(ctx, rand.N(2) == 0); err != nil {
				return err
			}
			open = false
		}
		if !open {
			if err := retry(ctx, cl.BeginTransaction); err != nil {
				return err
			}
			open = true
		}
		var records []*kgo.Record
		for p := range partitions {
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(p), Value: make([]byte, rand.N(5*smallValue))})
		}
		return cl.ProduceSync(ctx, records...).FirstErr()
	}
}

// awaitAdvance lets a few points pass, and returns while a node has written the next one and has not yet renamed it.
func (c *cluster) awaitAdvance() {
	time.Sleep(time.Second + rand.N(time.Second))
	staged := filepath.Join(logDir(c.disks[rand.N(len(c.disks))]), "points-0", vfs.TempName(seglog.PointFile))
	require.Eventually(c.t, func() bool {
		_, err := vfs.OS{}.Stat(staged)
		return err == nil
	}, patience, time.Millisecond, "no point advances")
}

func compareWithFullScans(t *testing.T, logDir string) (pointsUsed int) {
	dirs, _ := filepath.Glob(filepath.Join(logDir, "points-*"))
	for _, dir := range dirs {
		used, err := fullscan.Compare(vfs.OS{}, dir, pointIndexInterval)
		if require.NoError(t, err); used {
			pointsUsed++
		}
	}
	return pointsUsed
}
