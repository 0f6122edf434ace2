package cluster

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/test/long"
)

// frailCluster has three combined nodes whose disks and broker ports fail on demand. A client writes to all partitions of
// the topic t all the time.
type frailCluster struct {
	*cluster
	disks    map[int32]*faultfs.FS
	refusing atomic.Int32 // the node whose broker port refuses other brokers
	acked    [3]atomic.Int64
}

// replicationHost is the source address of a node's connections to broker ports, so that these can be cut separately.
func replicationHost(id int32) string { return "replication-" + hostOf(id) }

func withFrailCluster(t *testing.T, test func(c *frailCluster, active, other int32), settings ...string) {
	settings = append([]string{"min.insync.replicas=2", "leader.imbalance.check.interval.seconds=3"}, settings...)
	c := &frailCluster{cluster: newCluster(t, nil, settings...), disks: map[int32]*faultfs.FS{}}
	for id := int32(1); id <= 3; id++ {
		c.nodes[id] = &clusterNode{c: c.cluster, id: id, roles: combined, disk: memfs.New()}
		c.disks[id] = faultfs.New(c.nodes[id].disk, 1)
	}
	c.each(c.start)
	defer c.close()
	c.createTopic("t", 3, 3)
	c.createTopic("idle", 3, 3)
	ctx, cancel := context.WithCancel(t.Context())
	var producers sync.WaitGroup
	defer producers.Wait()
	defer cancel()
	for p := range int32(3) {
		producers.Go(func() { c.produce(ctx, p) })
	}
	c.awaitWrites()
	active := c.activeController().id
	test(c, active, active%3+1)
}

func (c *frailCluster) start(n *clusterNode) error {
	o, err := n.options()
	if err != nil {
		return err
	}
	dial := o.Dial
	o.FS, o.Dial = c.disks[n.id], func(ctx context.Context, network, address string) (net.Conn, error) {
		switch {
		case !strings.HasSuffix(address, ":9092"):
			return dial(ctx, network, address)
		case address == hostOf(c.refusing.Load())+":9092":
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return c.net.Host(replicationHost(n.id)).Dial(ctx, network, address)
	}
	n.node, err = node.Start(context.Background(), o)
	return err
}

func (c *frailCluster) produce(ctx context.Context, partition int32) {
	cl := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0),
		kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.MetadataMinAge(100*time.Millisecond))
	defer cl.Close()
	for ctx.Err() == nil {
		if cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: partition, Value: make([]byte, 4096)}).FirstErr() == nil {
			c.acked[partition].Add(1)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// awaitWrites returns once every partition has acknowledged a write that began after the call.
func (c *frailCluster) awaitWrites() {
	c.Helper()
	for p := range c.acked {
		before := c.acked[p].Load()
		c.await("writes", func() bool { return c.acked[p].Load() > before+1 })
	}
}

// image returns the newest image that any node has.
func (c *frailCluster) image() *metadata.Image {
	newest := metadata.Empty()
	for _, n := range c.running() {
		if img := n.node.Parts().Metadata.Image(); img.Offset() > newest.Offset() {
			newest = img
		}
	}
	return newest
}

func (c *frailCluster) partitions() []*metadata.Partition {
	img := c.image()
	return slices.Concat(img.Topic("t").Partitions, img.Topic("idle").Partitions)
}

// changes returns how many elections and how many changes of any kind the partitions have had.
func (c *frailCluster) changes() (counts [2]int32) {
	for _, p := range c.partitions() {
		counts[0] += p.LeaderEpoch
		counts[1] += p.PartitionEpoch
	}
	return counts
}

func (c *frailCluster) inAnyISR(id int32) bool {
	return slices.ContainsFunc(c.partitions(), func(p *metadata.Partition) bool { return slices.Contains(p.ISR, id) })
}

func (c *frailCluster) problems(id int32) (text string) {
	for _, p := range c.nodes[id].node.Parts().Problems.Problems() {
		text += p.Message + "\n"
	}
	return text
}

// impairment makes a node unable to work, and returns the function that ends that.
type impairment func(c *frailCluster, id int32) (end func())

func (c *frailCluster) fill(id int32) func() {
	disk := c.nodes[id].disk
	total, free, err := disk.Usage("/data")
	require.NoError(c, err)
	disk.SetCapacity(total - free)
	return func() { disk.SetCapacity(total) }
}

func (c *frailCluster) makeReadOnly(id int32) func() {
	return c.disks[id].Add(faultfs.Rule{Ops: faultfs.Mutating &^ (faultfs.OpSync | faultfs.OpSyncDir), Err: syscall.EROFS}).Remove
}

// hang blocks some kinds of operations. In virtual time these must be syncs: a write holds mutexes that others wait for,
// which stops the clock.
func (c *frailCluster) hang(id int32, ops faultfs.Op) func() {
	resume := make(chan struct{})
	c.disks[id].SetHook(func(call faultfs.Call) error {
		if call.Op&ops != 0 {
			<-resume
		}
		return nil
	})
	return sync.OnceFunc(func() { close(resume) })
}

// A checkpoint is synced under a mutex, so tests that delay syncs in virtual time write none.
var (
	noCheckpoints = []string{
		"replica.high.watermark.checkpoint.interval.ms=3600000", "log.flush.offset.checkpoint.interval.ms=3600000",
		"log.flush.start.offset.checkpoint.interval.ms=3600000", "log.initial.task.delay.ms=3600000",
	}
	syncEveryWrite = append([]string{"log.flush.interval.messages=1"}, noCheckpoints...)
)

func (c *frailCluster) hangSyncs(id int32) func() { return c.hang(id, faultfs.OpSync) }

func (c *frailCluster) dropPort(id int32) func() {
	for other := range c.nodes {
		c.net.Cut(replicationHost(other), hostOf(id))
	}
	return c.net.HealAll
}

func (c *frailCluster) refusePort(id int32) func() {
	c.refusing.Store(id)
	for other := range c.nodes {
		c.net.Reset(replicationHost(other), hostOf(id))
	}
	return func() { c.refusing.Store(0) }
}

func TestBrokerThatCannotWorkGivesWayAndComesBack(t *testing.T) {
	long.Test(t)
	for name, tc := range map[string]struct {
		begin   impairment
		cause   model.ImpairmentCause
		problem string
	}{
		"full disk":      {(*frailCluster).fill, model.DiskFull, "the disk of /data is full"},
		"read-only disk": {(*frailCluster).makeReadOnly, model.DiskReadOnly, "the disk of /data is read-only"},
		"hanging disk":   {(*frailCluster).hangSyncs, model.DiskHanging, "the disk of /data is not responding"},
		"dropped port":   {(*frailCluster).dropPort, model.Unreachable, "its inter-broker listener is unreachable"},
		"refused port":   {(*frailCluster).refusePort, model.Unreachable, "its inter-broker listener is unreachable"},
	} {
		var settings []string
		if tc.cause == model.DiskHanging {
			settings = syncEveryWrite
		}
		for _, controller := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, active controller %t", name, controller), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					withFrailCluster(t, func(c *frailCluster, active, victim int32) {
						if controller {
							victim = active
						}
						c.checkGivingWay(victim, tc.begin, tc.cause, tc.problem)
					}, settings...)
				})
			})
		}
	}
}

func (c *frailCluster) checkGivingWay(victim int32, begin impairment, cause model.ImpairmentCause, problem string) {
	start, before := time.Now(), c.changes()
	end := sync.OnceFunc(begin(c, victim))
	defer end()
	c.await("the broker out of all ISRs", func() bool { return !c.inAnyISR(victim) })
	require.LessOrEqual(c, time.Since(start), 5*time.Second)
	c.awaitWrites()

	time.Sleep(2 * time.Second) // the leaders report their log ends
	settled := c.changes()
	time.Sleep(40 * time.Second) // longer than a session, a recovery and replica.lag.time.max.ms
	c.awaitWrites()
	require.Equal(c, before[0]+2, settled[0], "one election per topic")
	require.Equal(c, settled, c.changes())
	require.False(c, c.image().Broker(victim).Fenced, "its heartbeats arrive")
	require.Equal(c, cause, c.image().Broker(victim).Impairments[0].Cause)
	for id := range c.nodes {
		require.Contains(c, c.problems(id), fmt.Sprintf("broker %d gives way to other replicas: %s", victim, problem))
	}

	end()
	time.Sleep(9 * time.Second)
	require.False(c, c.inAnyISR(victim), "it has not worked for long enough")
	require.Contains(c, c.problems(victim), fmt.Sprintf("broker %d is recovering", victim))
	time.Sleep(11 * time.Second)
	for _, p := range c.partitions() {
		require.Len(c, p.ISR, 3)
		require.Equal(c, p.Replicas[0], p.Leader)
	}
	require.NotContains(c, c.problems(victim), "broker")
	c.awaitWrites()
}

// The disks fail and recover a moment apart.
func TestLeadersStayWhenAllDisksFail(t *testing.T) {
	for name, begin := range map[string]impairment{"full": (*frailCluster).fill, "hanging": (*frailCluster).hangSyncs} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				withFrailCluster(t, func(c *frailCluster, _, _ int32) {
					before := c.changes()
					var ends []func()
					for id := int32(1); id <= 3; id++ {
						ends = append(ends, begin(c, id))
						// A broker learns of a full disk from a write, and the other producers may all be waiting for the first broker.
						cl := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0),
							kgo.ProducerBatchCompression(kgo.NoCompression()))
						defer cl.Close()
						for p := range int32(3) {
							cl.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: p, Value: make([]byte, 4096)}, nil)
						}
						time.Sleep(200 * time.Millisecond)
					}
					time.Sleep(12 * time.Second)
					for _, end := range ends {
						end()
						time.Sleep(200 * time.Millisecond)
					}
					time.Sleep(20 * time.Second)
					c.awaitWrites()
					require.Equal(c, before, c.changes())
				}, syncEveryWrite...)
			})
		})
	}
}

// Every sync of a log takes longer than a hang needs to be noticed, but the disk does small ones in between.
func TestSlowDiskIsNotTakenForAHangingOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withFrailCluster(t, func(c *frailCluster, _, slow int32) {
			before := c.changes()
			c.disks[slow].SetHook(func(call faultfs.Call) error {
				if call.Op == faultfs.OpSync && strings.HasSuffix(call.Path, ".log") {
					time.Sleep(8 * time.Second)
				} else if call.Op == faultfs.OpSync {
					time.Sleep(400 * time.Millisecond) // much longer, and it would give way as a slow disk
				}
				return nil
			})
			defer c.disks[slow].SetHook(nil)
			time.Sleep(30 * time.Second)
			require.Equal(c, before, c.changes())
			require.Empty(c, c.problems(slow))
		}, append([]string{"log.flush.interval.ms=500", "log.flush.scheduler.interval.ms=500"}, noCheckpoints...)...)
	})
}

// The broker restarts behind the firewall, so its watchers never get an answer in its new epoch.
func TestUnreachableBrokerStaysBackAfterRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withFrailCluster(t, func(c *frailCluster, active, victim int32) {
			defer c.refusePort(victim)()
			time.Sleep(10 * time.Second)
			require.NoError(c, c.nodes[victim].stop())
			require.NoError(c, c.start(c.nodes[victim]))
			time.Sleep(10 * time.Second)
			require.False(c, c.inAnyISR(victim))

			before := c.changes()
			c.nodes[active].node.Parts().Resign(c.Context())
			time.Sleep(20 * time.Second)
			require.NotEqual(c, active, c.activeController().id)
			require.Equal(c, before, c.changes())
			c.admin(func(ctx context.Context, a *kadm.Client) {
				results, err := a.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
				require.NoError(c, err)
				require.Len(c, results["t"], 1)
				for _, r := range results["t"] {
					require.ErrorIs(c, r.Err, kerr.PreferredLeaderNotAvailable)
				}
			})
		})
	})
}

// An unreachable broker can still fetch, so it makes up for a second failure.
func TestUnreachableBrokerRejoinsAnISRThatNeedsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withFrailCluster(t, func(c *frailCluster, active, victim int32) {
			defer c.dropPort(victim)()
			c.await("the broker out of all ISRs", func() bool { return !c.inAnyISR(victim) })
			require.NoError(c, c.nodes[victim%3+1].stop())
			c.awaitWrites()
			time.Sleep(20 * time.Second)
			for _, p := range c.partitions() {
				require.Equal(c, active, p.Leader)
				require.ElementsMatch(c, []int32{active, victim}, p.ISR)
			}
		})
	})
}

// Writes hang with the locks of their partitions held, so this test runs in real time.
func TestBrokerWhoseWritesHangSendsClientsElsewhere(t *testing.T) {
	long.Test(t)
	withFrailCluster(t, func(c *frailCluster, victim, _ int32) {
		resume := c.hang(victim, faultfs.Mutating)
		defer resume()
		c.await("the broker out of all ISRs", func() bool { return !c.inAnyISR(victim) })
		c.awaitWrites()
		cl, err := kgo.NewClient(kgo.SeedBrokers(hostOf(victim)+":9092"), kgo.Dialer(c.dial))
		require.NoError(c, err)
		defer cl.Close()
		c.await("metadata that does not name it", func() bool {
			resp, err := cl.SeedBrokers()[0].Request(c.Context(), kmsg.NewPtrMetadataRequest())
			if err != nil {
				return false
			}
			named := func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == victim }
			return !slices.ContainsFunc(resp.(*kmsg.MetadataResponse).Brokers, named)
		})
		resume()
		c.awaitInSync()
	}, "failure.detection.timeout.ms=400", "broker.heartbeat.interval.ms=400")
}

func TestWorkingDiskIsNotProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withFrailCluster(t, func(c *frailCluster, _, id int32) {
			var probes atomic.Int64
			c.disks[id].SetHook(func(call faultfs.Call) error {
				if strings.Contains(call.Path, "probe") {
					probes.Add(1)
				}
				return nil
			})
			time.Sleep(20 * time.Second)
			require.Zero(c, probes.Load())
		})
	})
}
