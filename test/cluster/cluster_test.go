package cluster

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/test/long"
)

// load produces consecutive numbers until it is stopped, and records which were acknowledged.
type load struct {
	c     *cluster
	topic string
	stop  context.CancelFunc
	done  sync.WaitGroup
	// acknowledged is how many records were.
	acknowledged atomic.Int64
	err          error // why it ended early; to be read after end
}

// awaitProgress waits until a number of further records was acknowledged.
func (l *load) awaitProgress(n int64) {
	l.c.Helper()
	until := l.acknowledged.Load() + n
	l.c.await("acknowledged records", func() bool { return l.acknowledged.Load() >= until })
}

func (c *cluster) produceTo(topic string) *load { return c.produceEvery(topic, 5*time.Millisecond) }

func (c *cluster) produceEvery(topic string, pause time.Duration) *load {
	l := &load{c: c, topic: topic}
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	l.done.Go(func() {
		cl := c.client(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
		defer cl.Close()
		for i := 0; ctx.Err() == nil; i++ {
			// A record that was handed over is waited for: it may be in the log.
			if l.err = cl.ProduceSync(context.Background(), kgo.StringRecord(fmt.Sprint(i))).FirstErr(); l.err != nil {
				return
			}
			l.acknowledged.Add(1)
			time.Sleep(pause)
		}
	})
	return l
}

// end stops the producer and makes sure that the topic holds exactly what was acknowledged, in order.
func (l *load) end() {
	l.c.Helper()
	for limit := time.Now().Add(time.Minute); l.acknowledged.Load() <= 10 && time.Now().Before(limit); {
		time.Sleep(10 * time.Millisecond) // A failover can be over before the producer has got going.
	}
	l.stop()
	l.done.Wait()
	require.NoError(l.c, l.err)
	want := make([]string, l.acknowledged.Load())
	for i := range want {
		want[i] = fmt.Sprint(i)
	}
	require.Greater(l.c, len(want), 10)
	require.Equal(l.c, want, l.c.consume(l.topic, len(want)))
}

// consume reads at least n records from partition 0 of a topic, and any more that arrive within a second.
func (c *cluster) consume(topic string, n int) (values []string) {
	c.Helper()
	cl := c.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	defer cl.Close()
	for {
		patience := time.Minute
		if len(values) >= n {
			patience = time.Second
		}
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		fs := cl.PollFetches(ctx)
		cancel()
		if fs.NumRecords() == 0 {
			return values
		}
		fs.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
}

func TestThreeNodesFormACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined})
		defer c.close()
		c.createTopic("t", 3, 3)
		l := c.produceTo("t")
		time.Sleep(time.Second)
		l.end()
		c.awaitInSync()
	})
}

// Whichever node is killed, and whatever its disk keeps, nothing that was acknowledged is lost or written twice.
func TestKilledNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined}, "min.insync.replicas=2")
		defer c.close()
		c.createTopic("t", 1, 3)
		l := c.produceTo("t")
		for round := range 6 {
			time.Sleep(500 * time.Millisecond)
			victim := c.leader("t", 0)
			if round%2 == 1 {
				victim = c.activeController()
			}
			victim.kill(uint64(round), 50)
			time.Sleep(time.Duration(round) * 4 * time.Second) // shorter and longer than a broker's session
			require.NoError(t, victim.start())
			c.awaitInSync()
		}
		l.end()
	})
}

var seeds = flag.Uint64("seeds", courses, "how many random courses of faults a cluster is put through")

// Random faults overlap, even beyond the cluster's tolerance. The cluster may stall, but it must lose nothing and recover without help.
func TestRandomFaults(t *testing.T) {
	long.Test(t)
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { faults(t, rand.New(rand.NewPCG(seed, 1))) })
		})
	}
}

func faults(t *testing.T, r *rand.Rand) {
	c := newCluster(t, []string{combined, combined, combined}, "min.insync.replicas=2", "log.flush.interval.messages=1")
	defer c.close()
	c.createTopic("t", 1, 3)
	l := c.produceTo("t")
	for range 12 {
		time.Sleep(time.Duration(r.IntN(3000)) * time.Millisecond)
		n := c.nodes[1+r.Int32N(3)]
		other := hostOf(1 + r.Int32N(3))
		switch fault := r.IntN(6); {
		case n.node == nil:
			require.NoError(t, startDespite(c, n))
		case fault < 2:
			n.kill(r.Uint64(), r.IntN(101))
		case fault == 2:
			c.net.Isolate(hostOf(n.id))
		case fault == 3:
			c.net.Cut(hostOf(n.id), other)
		case fault == 4:
			c.net.Reset(hostOf(n.id), other)
		default:
			c.net.HealAll()
		}
	}
	c.net.HealAll()
	c.each(func(n *clusterNode) error {
		if n.node != nil {
			return nil
		}
		return n.start()
	})
	c.awaitInSync()
	l.awaitProgress(20)
	l.end()
}

// startDespite starts a node that may not reach the others. In that case it heals the network first.
func startDespite(c *cluster, n *clusterNode) error {
	c.net.HealAll()
	up := 0
	for _, m := range c.nodes {
		if m.node != nil {
			up++
		}
	}
	if up > 0 {
		return n.start()
	}
	return nil
}

func TestRollingRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined}, "min.insync.replicas=2")
		defer c.close()
		c.createTopic("t", 1, 3)
		l := c.produceTo("t")
		for range 2 {
			for id := int32(1); id <= 3; id++ {
				require.NoError(t, c.nodes[id].stop())
				time.Sleep(time.Second)
				require.NoError(t, c.nodes[id].start())
				c.awaitInSync()
			}
		}
		l.end()
	})
}

// Without a majority of the controllers nothing can be decided: clients get that answer before they time out, data goes on
// where its leader lives, and everything is well again once the majority is back.
func TestQuorumLossAndReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined})
		defer c.close()
		c.createTopic("t", 1, 1)
		l := c.produceTo("t")
		l.awaitProgress(10) // its producer has an id, which only a controller gives out
		survivor := c.leader("t", 0)
		for id, n := range c.nodes {
			if n != survivor {
				n.kill(uint64(id), 0)
			}
		}
		time.Sleep(10 * time.Second)
		c.admin(func(ctx context.Context, a *kadm.Client) {
			a.SetTimeoutMillis(4000)
			begin := time.Now()
			resp, err := a.CreateTopics(ctx, 1, 1, nil, "u")
			require.NoError(t, err)
			err = resp["u"].Err
			require.True(t, kerr.IsRetriable(err), "%v", err)
			require.Less(t, time.Since(begin), 5*time.Second)
		})
		l.awaitProgress(100)
		c.each(func(n *clusterNode) error {
			if n == survivor {
				return nil
			}
			return n.start()
		})
		c.createTopic("u", 3, 3)
		c.awaitInSync()
		l.end()
	})
}

// Controllers and brokers in processes of their own; a broker may find the quorum by any one address.
func TestSeparateRoles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{controllerOnly, controllerOnly, controllerOnly, brokerOnly, brokerOnly, brokerOnly}, "min.insync.replicas=2")
		defer c.close()
		c.createTopic("t", 1, 3)
		l := c.produceTo("t")
		active := c.activeController()
		active.kill(1, 0)
		c.createTopic("u", 1, 3)
		require.NoError(t, active.start())

		b := c.leader("t", 0)
		require.NoError(t, b.stop())
		require.NoError(t, b.start("controller.quorum.voters=", "controller.quorum.bootstrap.servers="+hostOf(2)+":9093"))
		c.awaitInSync()
		l.end()
		q := c.describeQuorum()
		require.Equal(t, []int32{1, 2, 3}, replicaIDs(q.CurrentVoters))
		require.Equal(t, []int32{4, 5, 6}, replicaIDs(q.Observers))
		for _, r := range slices.Concat(q.CurrentVoters, q.Observers) {
			require.InDelta(t, q.HighWatermark, r.LogEndOffset, 1, "node %d", r.ReplicaID)
			require.Positive(t, r.LastCaughtUpTimestamp)
		}
	})
}

func (c *cluster) describeQuorum() kmsg.DescribeQuorumResponseTopicPartition {
	c.Helper()
	cl := c.client()
	defer cl.Close()
	req := kmsg.NewPtrDescribeQuorumRequest()
	rt := kmsg.NewDescribeQuorumRequestTopic()
	rt.Topic, rt.Partitions = "__cluster_metadata", []kmsg.DescribeQuorumRequestTopicPartition{{}}
	req.Topics = append(req.Topics, rt)
	resp, err := req.RequestWith(c.Context(), cl)
	require.NoError(c, err)
	require.Zero(c, resp.ErrorCode)
	require.NotEmpty(c, resp.Nodes[0].Listeners, "where the voters are")
	return resp.Topics[0].Partitions[0]
}

func replicaIDs(list []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) (ids []int32) {
	for _, r := range list {
		ids = append(ids, r.ReplicaID)
	}
	return ids
}

// Brokers that know the address of a single node join its cluster.
func TestBrokersJoinANodeThatWasAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined}, "controller.quorum.voters=")
		defer c.close()
		c.createTopic("alone", 1, 1)
		for id := int32(2); id <= 3; id++ {
			c.nodes[id] = &clusterNode{c: c, id: id, roles: brokerOnly, disk: memfs.New()}
			require.NoError(t, c.nodes[id].start("controller.quorum.bootstrap.servers="+hostOf(1)+":9093"))
		}
		c.createTopic("t", 1, 3)
		l := c.produceTo("t")
		l.awaitProgress(20)
		l.end()
		c.awaitInSync()
	})
}

// A group's committed offsets survive the loss of its coordinator.
func TestGroupsMoveToAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined}, "min.insync.replicas=2")
		defer c.close()
		c.createTopic("t", 1, 3)
		for round := range int64(3) {
			c.admin(func(ctx context.Context, a *kadm.Client) {
				var o kadm.Offsets
				o.AddOffset("t", 0, round, -1)
				require.NoError(t, a.CommitAllOffsets(ctx, "g", o))
			})
			old := c.coordinator("g")
			old.kill(uint64(round), 0)
			c.await("another coordinator", func() bool { return c.coordinator("g") != old })
			c.admin(func(ctx context.Context, a *kadm.Client) {
				var got kadm.OffsetResponses
				c.await("the group's offsets", func() bool { // this call does not try again when it has chosen a dead node
					var err error
					got, err = a.FetchOffsets(ctx, "g")
					return err == nil
				})
				require.Equal(t, round, got["t"][0].At)
			})
			require.NoError(t, old.start())
			c.awaitInSync()
		}
	})
}

// coordinator returns the broker that clients are sent to for a group: the leader of its partition.
func (c *cluster) coordinator(group string) (n *clusterNode) {
	c.Helper()
	c.admin(func(ctx context.Context, a *kadm.Client) {
		c.await("a coordinator", func() bool {
			resp := a.FindGroupCoordinators(ctx, group)
			n = c.nodes[resp[group].NodeID]
			// Leaders may move between the two questions.
			return resp.Error() == nil && n != nil && n == c.leader("__consumer_offsets", c.running()[0].node.Parts().Groups.PartitionFor(group))
		})
	})
	return n
}

// A node of another cluster, or with another node's disk, does not start and says why; the others are not disturbed.
func TestForeignNodesAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined})
		defer c.close()
		n := c.nodes[3]
		require.NoError(t, n.stop())
		own := n.disk
		n.disk = memfs.New()
		d, err := logdir.Open(n.disk, "/data")
		require.NoError(t, err)
		require.NoError(t, d.Claim("another", 3))
		require.NoError(t, d.Close(true, 1))
		err = n.start()
		require.ErrorContains(t, err, "the other controllers refuse this node")
		require.ErrorContains(t, err, "to cluster another")
		n.disk = c.nodes[1].disk.CrashClone(1, 0)
		require.ErrorContains(t, n.start(), "belongs to node 1, not to node 3")
		n.disk = own
		require.NoError(t, n.start())
	})
}

// With acks=all, a produce waits only for the records to reach the followers and for their next fetches, whatever other
// partitions they follow.
func TestAcknowledgementsWaitForNothingButTheNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined})
		defer c.close()
		const partitions = 30
		c.createTopic("t", partitions, 3)
		c.awaitInSync()
		cl := c.client(kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ConnIdleTimeout(15*time.Minute))
		defer cl.Close()
		write := func(p int32) time.Duration {
			begin := time.Now()
			require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Partition: p, Value: []byte("x")}).FirstErr())
			return time.Since(begin)
		}
		for p := range int32(partitions) {
			write(p) // connections are opened
		}
		for i := range int32(3 * partitions) {
			time.Sleep(time.Duration(i) * 37 * time.Millisecond)
			// There, to the followers, back with their next request, and home; and a follower may just be asking again.
			require.LessOrEqual(t, write(i*7%partitions), 6*time.Millisecond, "record %d", i)
		}
	})
}
