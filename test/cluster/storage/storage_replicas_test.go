package storage

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// reconfigured is a cluster whose brokers have two data disks apart from that of the metadata.
func reconfigured(t *testing.T) *harness.Cluster {
	c := harness.NewCluster(t, []string{harness.Combined, harness.Combined, harness.Combined, harness.BrokerOnly}, "min.insync.replicas=2", "log.flush.interval.messages=1",
		"log.dirs=/data,/more", "metadata.log.dir=/meta", "leader.imbalance.check.interval.seconds=5")
	c.CreateTopic("t", 1, 3)
	return c
}

// Disks are swapped in turn, mostly those of leaders, and sometimes both of a node. No acknowledged record is lost, because an empty
// disk is refilled before the cluster relies on it.
func TestSwappedDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := reconfigured(t)
		defer c.Close()
		l := c.ProduceTo("t")
		for round := range 9 {
			time.Sleep(200 * time.Millisecond)
			n := c.Leader("t", 0)
			n.Kill(uint64(round), 50)
			if round%3 != 1 {
				n.Wipe("/data")
			}
			if round%3 != 0 {
				n.Wipe("/more")
			}
			time.Sleep(time.Duration(round%4) * 4 * time.Second)
			require.NoError(t, n.Start())
			c.AwaitInSync()
		}
		l.End()
	})
}

var reconfigurations = flag.Uint64("reconfigurations", harness.Courses/2, "how many random courses of reconfigurations a cluster is put through")

// A cluster is reconfigured while brokers die and lose disks: replicas come and go, move between directories and brokers, and
// nothing that was acknowledged is lost.
func TestReconfigurationsUnderLoad(t *testing.T) {
	long.Test(t)
	for seed := range *reconfigurations {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := reconfigured(t)
				defer c.Close()
				l := c.ProduceTo("t")
				r := rand.New(rand.NewPCG(seed, 2))
				for range 12 {
					time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
					reconfigure(c, r)
				}
				c.AwaitInSync()
				l.AwaitProgress(20)
				l.End()
			})
		})
	}
}

// reconfigure makes one change to the cluster. A change that takes nodes away waits until the others can do without them.
func reconfigure(c *harness.Cluster, r *rand.Rand) {
	n := c.Nodes[1+r.Int32N(4)]
	switch r.IntN(6) {
	case 0, 1:
		to := r.Perm(4)[:3]
		c.Admin(func(ctx context.Context, a *kadm.Client) {
			var req kadm.AlterPartitionAssignmentsReq
			req.Assign("t", 0, []int32{int32(to[0] + 1), int32(to[1] + 1), int32(to[2] + 1)})
			resp, err := a.AlterPartitionAssignments(ctx, req)
			require.NoError(c, err)
			require.NoError(c, resp.Error())
		})
	case 2:
		for _, dir := range []string{"/data", "/more"} {
			c.MoveTo(n, dir)
		}
	case 3:
		c.AwaitInSync()
		n.Kill(r.Uint64(), r.IntN(101))
		n.Wipe([]string{"/data", "/more"}[r.IntN(2)])
		require.NoError(c, n.Start())
		c.AwaitInSync()
	case 4:
		c.AwaitInSync()
		dead := r.IntN(2) == 0
		if dead {
			n.Kill(r.Uint64(), r.IntN(101))
			time.Sleep(time.Duration(r.IntN(12)) * time.Second)
		}
		unregister(c, n) // one that lives comes back by itself
		if dead {
			require.NoError(c, n.Start())
		}
		c.Await("the broker's return", func() bool { return c.ActiveController().Node.Parts().Metadata.Image().BrokerCount() == len(c.Nodes) })
		c.AwaitInSync()
	default:
		c.AwaitInSync()
		require.NoError(c, n.Stop())
		require.NoError(c, n.Start())
	}
}

func unregister(c *harness.Cluster, n *harness.Node) {
	cl := c.Client()
	defer cl.Close()
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = n.ID
	resp, err := req.RequestWith(c.Context(), cl)
	require.NoError(c, err)
	require.Zero(c, resp.ErrorCode)
}

// If a limit is set, compaction waits no longer than that for a replica that is away. What this one has on its disk when
// it comes back after all could bring deleted keys back, so it is discarded.
func TestReplicaThatIsAwayForTooLong(t *testing.T) {
	long.Search(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.Combined, harness.Combined, harness.Combined},
			append(harness.RareHeartbeats, "log.cleaner.delete.retention.ms=600000", "compaction.coordination.replica.timeout.ms=7200000",
				"log.cleaner.max.compaction.lag.ms="+harness.DistantDeadline)...)
		defer c.Close()
		c.Compacted("t")
		c.Write("t", "a=1", "b=1", "c=1")
		c.AwaitInSync()
		away := c.Follower("t")
		away.Kill(1, 100)
		c.Write("t", "a", "b=2", "c=3", "c=4")
		records := func(n *harness.Node) []string { return c.Serves(n, "t", kgo.ReadUncommitted()).Records }
		time.Sleep(time.Hour)
		for _, n := range c.Running() {
			require.Equal(t, []string{"3 a", "4 b=2", "5 c=3", "6 c=4"}, records(n), "node %d", n.ID)
		}
		time.Sleep(2 * time.Hour)
		for _, n := range c.Running() {
			require.Equal(t, []string{"4 b=2", "5 c=3", "6 c=4"}, records(n), "node %d", n.ID)
		}
		require.NoError(t, away.Start())
		c.AwaitInSync()
		require.Equal(t, []string{"4 b=2", "5 c=3", "6 c=4"}, records(away))
	})
}
