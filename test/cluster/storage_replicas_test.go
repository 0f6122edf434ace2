package cluster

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

	"github.com/kbroker/kbroker/test/long"
)

// reconfigured is a cluster whose brokers have two data disks apart from that of the metadata.
func reconfigured(t *testing.T) *cluster {
	c := newCluster(t, []string{combined, combined, combined, brokerOnly}, "min.insync.replicas=2", "log.flush.interval.messages=1",
		"log.dirs=/data,/more", "metadata.log.dir=/meta", "leader.imbalance.check.interval.seconds=5")
	c.createTopic("t", 1, 3)
	return c
}

// wipe empties a data disk of a node that is down.
func (n *clusterNode) wipe(disk string) { require.NoError(n.c, n.disk.RemoveAll(disk)) }

// Disks are swapped in turn, mostly those of leaders, and sometimes both of a node. No acknowledged record is lost, because an empty
// disk is refilled before the cluster relies on it.
func TestSwappedDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := reconfigured(t)
		defer c.close()
		l := c.produceTo("t")
		for round := range 9 {
			time.Sleep(200 * time.Millisecond)
			n := c.leader("t", 0)
			n.kill(uint64(round), 50)
			if round%3 != 1 {
				n.wipe("/data")
			}
			if round%3 != 0 {
				n.wipe("/more")
			}
			time.Sleep(time.Duration(round%4) * 4 * time.Second)
			require.NoError(t, n.start())
			c.awaitInSync()
		}
		l.end()
	})
}

var reconfigurations = flag.Uint64("reconfigurations", courses/2, "how many random courses of reconfigurations a cluster is put through")

// A cluster is reconfigured while brokers die and lose disks: replicas come and go, move between directories and brokers, and
// nothing that was acknowledged is lost.
func TestReconfigurationsUnderLoad(t *testing.T) {
	long.Test(t)
	for seed := range *reconfigurations {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := reconfigured(t)
				defer c.close()
				l := c.produceTo("t")
				r := rand.New(rand.NewPCG(seed, 2))
				for range 12 {
					time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
					c.reconfigure(r)
				}
				c.awaitInSync()
				l.awaitProgress(20)
				l.end()
			})
		})
	}
}

// reconfigure makes one change to the cluster. A change that takes nodes away waits until the others can do without them.
func (c *cluster) reconfigure(r *rand.Rand) {
	n := c.nodes[1+r.Int32N(4)]
	switch r.IntN(6) {
	case 0, 1:
		to := r.Perm(4)[:3]
		c.admin(func(ctx context.Context, a *kadm.Client) {
			var req kadm.AlterPartitionAssignmentsReq
			req.Assign("t", 0, []int32{int32(to[0] + 1), int32(to[1] + 1), int32(to[2] + 1)})
			resp, err := a.AlterPartitionAssignments(ctx, req)
			require.NoError(c, err)
			require.NoError(c, resp.Error())
		})
	case 2:
		for _, dir := range []string{"/data", "/more"} {
			c.moveTo(n, dir)
		}
	case 3:
		c.awaitInSync()
		n.kill(r.Uint64(), r.IntN(101))
		n.wipe([]string{"/data", "/more"}[r.IntN(2)])
		require.NoError(c, n.start())
		c.awaitInSync()
	case 4:
		c.awaitInSync()
		dead := r.IntN(2) == 0
		if dead {
			n.kill(r.Uint64(), r.IntN(101))
			time.Sleep(time.Duration(r.IntN(12)) * time.Second)
		}
		c.unregister(n) // one that lives comes back by itself
		if dead {
			require.NoError(c, n.start())
		}
		c.await("the broker's return", func() bool { return c.activeController().node.Parts().Metadata.Image().BrokerCount() == len(c.nodes) })
		c.awaitInSync()
	default:
		c.awaitInSync()
		require.NoError(c, n.stop())
		require.NoError(c, n.start())
	}
}

// moveTo asks a broker to have its replica in a directory; it may have none.
func (c *cluster) moveTo(n *clusterNode, dir string) {
	cl := c.client()
	defer cl.Close()
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0}}}}}
	_, err := cl.Broker(int(n.id)).Request(c.Context(), req)
	require.NoError(c, err)
}

func (c *cluster) unregister(n *clusterNode) {
	cl := c.client()
	defer cl.Close()
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = n.id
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
		c := newCluster(t, []string{combined, combined, combined},
			append(rare, "log.cleaner.delete.retention.ms=600000", "compaction.coordination.replica.timeout.ms=7200000")...)
		defer c.close()
		c.compacted("t")
		c.write("t", "a=1", "b=1", "c=1")
		c.awaitInSync()
		away := c.follower("t")
		away.kill(1, 100)
		c.write("t", "a", "b=2", "c=3", "c=4")
		records := func(n *clusterNode) []string { return c.serves(n, "t", kgo.ReadUncommitted()).records }
		time.Sleep(time.Hour)
		for _, n := range c.running() {
			require.Equal(t, []string{"3 a", "4 b=2", "5 c=3", "6 c=4"}, records(n), "node %d", n.id)
		}
		time.Sleep(2 * time.Hour)
		for _, n := range c.running() {
			require.Equal(t, []string{"4 b=2", "5 c=3", "6 c=4"}, records(n), "node %d", n.id)
		}
		require.NoError(t, away.start())
		c.awaitInSync()
		require.Equal(t, []string{"4 b=2", "5 c=3", "6 c=4"}, records(away))
	})
}
