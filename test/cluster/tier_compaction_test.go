package cluster

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// withCompactedTier runs a test on the topic "t", which has a replica on every broker. A record is compacted after 10
// seconds, and a tombstone goes 80 seconds after that.
func withCompactedTier(t *testing.T, brokers int, configs string, test func(c *cluster), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		roles := append([]string{controllerOnly}, slices.Repeat([]string{brokerOnly}, brokers)...)
		c := newTieredCluster(t, roles, slices.Concat(rare, []string{
			"remote.log.delete.grace.ms=20000", "log.cleaner.backoff.ms=1000", "offsets.topic.replication.factor=1",
			"replica.fetch.wait.max.ms=1000",
		}, settings)...)
		defer c.close()
		c.createTiered("t", int16(brokers), strings.Fields("cleanup.policy=compact max.compaction.lag.ms=10000 delete.retention.ms=60000 "+configs)...)
		test(c)
	})
}

// putAndWait writes "key=value" records, or "key" for tombstones, to "t".
func (c *cluster) putAndWait(wait time.Duration, records ...string) {
	c.Helper()
	cl := c.client(kgo.DefaultProduceTopic("t"))
	for _, r := range records {
		require.NoError(c, cl.ProduceSync(context.Background(), recordOf(r)).FirstErr())
	}
	cl.Close()
	time.Sleep(wait)
}

// inBucket lists the records of the live objects, without asking a broker.
func (c *cluster) inBucket(topic string) string {
	c.Helper()
	m, d := c.storedManifest(topic), record.NewDecoder(1<<20)
	defer d.Release()
	s := served{values: map[string]string{}}
	list := func(block []byte) error {
		for b, err := range record.Split(block) {
			require.NoError(c, err)
			for r, err := range b.Records(d) {
				require.NoError(c, err)
				s.add(&kgo.Record{Offset: r.Offset, Key: r.Key, Value: r.Value})
			}
		}
		return nil
	}
	for i := range m.Objects {
		footer, err := bucket.ReadFooter(c.Context(), c.bucket, m.Partition, &m.Objects[i])
		require.NoError(c, err)
		require.NoError(c, bucket.ReadBlocks(c.Context(), c.bucket, footer, 0, len(footer.Blocks), list))
	}
	return strings.Join(s.records, ", ")
}

func (c *cluster) servedBy(n *clusterNode) string {
	c.Helper()
	return strings.Join(c.serves(n, "t", kgo.ReadCommitted()).records, ", ")
}

// requireEverywhere checks the bucket, and what every running broker serves.
func (c *cluster) requireEverywhere(want string) {
	c.Helper()
	require.Equal(c, want, c.inBucket("t"), "the bucket")
	for _, n := range c.running()[1:] {
		require.Equal(c, want, c.servedBy(n), "broker %d", n.id)
	}
}

func (c *cluster) tierCompaction() private.CompactionState {
	states, id := c.leader("t", 0).node.Parts().Broker.DescribeCompaction(nil), c.nodes[1].node.Parts().Metadata.Image().Topic("t").ID
	return states[slices.IndexFunc(states, func(s private.CompactionState) bool { return s.TopicID == id })]
}

// otherBroker returns the follower in a cluster of withCompactedTier with two brokers.
func (c *cluster) otherBroker() *clusterNode { return c.nodes[5-c.leader("t", 0).id] }

func TestTierAndDisksAreCompactedWithoutFurtherWrites(t *testing.T) {
	for _, configs := range []string{"min.compaction.lag.ms=5000", "local.retention.ms=1", "remote.copy.lag.ms=-1 segment.ms=1"} {
		withCompactedTier(t, 2, configs, func(c *cluster) {
			c.putAndWait(15*time.Second, "a=1", "b=1", "c=1")
			c.putAndWait(15*time.Second, "a", "b=2")
			c.requireEverywhere("2 c=1, 3 a, 4 b=2")
			s := c.tierCompaction()
			require.Equal(c, []int64{5, 5, 1}, []int64{s.Replicas[0].CleanUpTo, s.CleanableUpTo, s.Tombstones})
			require.Empty(c, s.WaitsFor())

			time.Sleep(62 * time.Second) // delete.retention.ms is over, but not the grace on top of it
			c.requireEverywhere("2 c=1, 3 a, 4 b=2")
			time.Sleep(time.Minute)
			c.requireEverywhere("2 c=1, 4 b=2")
			require.Zero(c, c.tierCompaction().Tombstones)

			requests := c.countTierRequests(c.nodes[2], c.nodes[3])
			time.Sleep(5 * time.Minute)
			require.Zero(c, requests.Load(), "an idle partition")
		})
	}
}

func (c *cluster) countTierRequests(nodes ...*clusterNode) *atomic.Int64 {
	return c.disturbTier(func(int64) memstore.Fault { return memstore.Fault{} }, nodes...)
}

// disturbTier numbers the requests for the objects and the manifest of "t" from 1, and gives them faults.
func (c *cluster) disturbTier(fault func(number int64) memstore.Fault, nodes ...*clusterNode) *atomic.Int64 {
	requests, prefix := &atomic.Int64{}, manifest.Prefix(c.storedManifest("t").Partition)
	for _, n := range nodes {
		n.store.SetHook(func(r memstore.Request) memstore.Fault {
			if !strings.HasPrefix(r.Key, prefix) {
				return memstore.Fault{}
			}
			return fault(requests.Add(1))
		})
	}
	return requests
}

// Passes come more often than segments expire, so a segment that they kept merging with new ones would stay for good.
func TestLocalRetentionAppliesToACompactedTopicThatIsWrittenSteadily(t *testing.T) {
	withCompactedTier(t, 1, "min.insync.replicas=1 local.retention.ms=60000", func(c *cluster) {
		for i := range 60 {
			c.putAndWait(5*time.Second, fmt.Sprintf("key%d=1", i))
		}
		c.nodes[2].awaitTier("t", "local retention", func(s tier.Status) bool {
			require.Greater(c, s.LocalStart, int64(40), "the disk has records that are older than 100 seconds")
			return true
		})
	})
}

func TestTombstoneOfAnIdleTopicLeavesTheTier(t *testing.T) {
	for _, local := range []string{"-2", "1"} {
		withCompactedTier(t, 1, "max.compaction.lag.ms=9223372036854775807 min.cleanable.dirty.ratio=1 local.retention.ms="+local, func(c *cluster) {
			c.putAndWait(50*time.Second, "a=1", "a", "b=1")
			require.Equal(c, "0 a=1, 1 a, 2 b=1", c.servedBy(c.nodes[2]))
			time.Sleep(2 * time.Minute)
			c.requireEverywhere("2 b=1")
		})
	}
}

func TestFollowerThatMissedARemovedTombstoneStartsOver(t *testing.T) {
	withCompactedTier(t, 2, "", func(c *cluster) {
		c.putAndWait(0, "a=1", "b=1")
		leader, away := c.leader("t", 0), c.otherBroker()
		require.NoError(c, away.stop())
		c.putAndWait(2*time.Minute, "a", "c=1")
		c.requireEverywhere("1 b=1, 3 c=1")
		leader.kill(1, 0) // the fetch floor must survive
		require.NoError(c, leader.start())
		require.NoError(c, away.start())
		c.awaitInSync()
		time.Sleep(time.Minute)
		require.Equal(c, []int64{0, 4}, []int64{leader.tierStatus("t").LocalStart, away.tierStatus("t").LocalStart})
		c.requireEverywhere("1 b=1, 3 c=1")
	})
}

func TestDiskThatIsNotCompactedInTimeIsNotServed(t *testing.T) {
	withCompactedTier(t, 2, "", func(c *cluster) {
		const dirty, clean = "0 a=1, 1 b=1, 2 a", "1 b=1, 2 a"
		n := c.otherBroker()
		restart := func() {
			require.NoError(c, n.stop())
			o, err := n.options("log.cleaner.enable=false")
			require.NoError(c, err)
			c.disturbTier(func(int64) memstore.Fault { return memstore.Fault{Delay: 200 * time.Millisecond} }, n)
			n.node, err = node.Start(context.Background(), o)
			require.NoError(c, err)
		}
		restart()
		c.awaitInSync()
		c.putAndWait(20*time.Second, "a=1", "b=1", "a")
		require.Equal(c, clean, c.inBucket("t"))
		require.Equal(c, dirty, c.servedBy(n), "within the grace")
		time.Sleep(15 * time.Second)
		require.Equal(c, clean, c.servedBy(n))

		restart()
		require.NotEqual(c, dirty, c.servedBy(n), "before it has the manifest")
	})
}

func TestFollowerWithoutTheStoreServesAndCompactsItsDisk(t *testing.T) {
	for _, fault := range []memstore.Fault{{Err: objectstore.ErrUnavailable}, {Stuck: true}} {
		withCompactedTier(t, 2, "", func(c *cluster) {
			n := c.otherBroker()
			c.disturbTier(func(int64) memstore.Fault { return fault }, n)
			c.putAndWait(2*time.Minute, "a=1", "a", "b=1")
			c.servedBy(n)
			time.Sleep(2 * time.Second)
			require.Equal(c, "1 a, 2 b=1", c.servedBy(n))
			n.store.SetHook(nil)
			time.Sleep(2 * time.Minute)
			c.requireEverywhere("2 b=1")
		})
	}
}

func TestNothingIsCompactedBeforeItIsUploaded(t *testing.T) {
	withCompactedTier(t, 1, "", func(c *cluster) {
		c.putAndWait(15*time.Second, "a=1", "b=1")
		c.setStoreAway(true)
		c.putAndWait(15*time.Second, "a", "b=2")
		c.putAndWait(3*time.Minute, "b=3")
		require.Equal(c, "0 a=1, 1 b=1, 2 a, 3 b=2, 4 b=3", c.servedBy(c.nodes[2]))
		require.Equal(c, "end of the tier", c.tierCompaction().Reason)
		c.setStoreAway(false)
		time.Sleep(3 * time.Minute)
		c.requireEverywhere("4 b=3")
	})
}

func TestTopicChangesBetweenCompactedAndTiered(t *testing.T) {
	withCompactedTier(t, 2, "remote.storage.enable=false", func(c *cluster) {
		c.putAndWait(15*time.Second, "a=1", "b=1", "c=1")
		c.putAndWait(30*time.Second, "a", "b=2")
		require.Equal(c, "2 c=1, 3 a, 4 b=2", c.servedBy(c.nodes[2]))
		c.setTopicConfigs("t", "remote.storage.enable=true")
		time.Sleep(time.Minute) // the time for slow readers begins again
		c.requireEverywhere("2 c=1, 3 a, 4 b=2")
		time.Sleep(time.Minute)
		c.requireEverywhere("2 c=1, 4 b=2")

		c.setTopicConfigs("t", "cleanup.policy=delete", "local.retention.ms=1")
		c.putAndWait(2*time.Minute, "b", "d=1")
		c.requireEverywhere("2 c=1, 4 b=2, 5 b, 6 d=1")
		c.setTopicConfigs("t", "cleanup.policy=compact")
		time.Sleep(2 * time.Minute)
		c.requireEverywhere("2 c=1, 6 d=1")

		c.setTopicConfigs("t", "cleanup.policy=delete")
		c.setTopicConfigs("t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
		c.setTopicConfigs("t", "cleanup.policy=compact")
		away := c.otherBroker()
		require.NoError(c, away.stop())
		c.putAndWait(3*time.Minute, "e=1", "e", "f=1")
		s := c.tierCompaction()
		require.Equal(c, []int32{away.id}, s.WaitsFor(), "without a tier, every replica counts again")
		require.EqualValues(c, 1, s.Tombstones)
		require.NoError(c, away.start())
		c.await("the removal", func() bool { return c.tierCompaction().Tombstones == 0 })
	})
}

func TestCompactionReplacesADamagedObjectFromTheDisk(t *testing.T) {
	withCompactedTier(t, 1, "", func(c *cluster) {
		c.putAndWait(15*time.Second, "a=1", "b=1", "b=2")
		m := c.storedManifest("t")
		require.True(c, c.bucket.Damage(m.Objects[0].Key(m.Partition), 65))
		c.putAndWait(2*time.Minute, "a", "c=1")
		c.requireEverywhere("2 b=2, 4 c=1")
		require.Empty(c, c.tierCompaction().Error)
	})
}

// The follower has not compacted, so a repair from it would bring back a value whose tombstone the leader has removed.
func TestHoleBelowTheFetchFloorIsNotRepairedFromAReplica(t *testing.T) {
	withCompactedTier(t, 2, "", func(c *cluster) {
		leader, dirty := c.leader("t", 0), c.otherBroker()
		require.NoError(c, dirty.stop())
		require.NoError(c, dirty.start("log.cleaner.enable=false"))
		c.awaitInSync()
		c.putAndWait(2*time.Minute, "a=1", "b=1", "a", "c=1")
		require.NoError(c, leader.stop())
		require.NoError(c, leader.disk.Remove("/data/t-0/00000000000000000000.log"))
		require.NoError(c, leader.start())
		c.awaitLocalStart("t", 4, leader)
		c.requireEverywhere("1 b=1, 3 c=1")
	})
}

// Each request of a compaction, of the removal of its tombstone and of the deletions that follow gets each fault. The
// records are only in the tier.
func TestFaultOrCrashAtEveryRequestOfATierCompaction(t *testing.T) {
	long.Search(t)
	for name, fault := range map[string]memstore.Fault{
		"refused": {Err: objectstore.ErrUnavailable}, "response lost": {LoseResponse: true}, "late": {ArriveLate: true},
		"damaged": {FlipByte: true}, "crash": {ArriveLate: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := int64(1)
			for reached := true; reached && !t.Failed(); n++ {
				withCompactedTier(t, 1, "cleanup.policy=delete local.retention.ms=1 delete.retention.ms=1", func(c *cluster) {
					reached = c.compactWithFault(n, fault, name == "crash")
				})
			}
			t.Logf("%d requests", n-2)
			require.Greater(t, n, int64(20))
		})
	}
}

// compactWithFault reports whether there were n requests.
func (c *cluster) compactWithFault(n int64, fault memstore.Fault, crash bool) bool {
	broker := c.nodes[2]
	firstLife := broker.alive
	c.putAndWait(3*time.Second, "a=1", "b=1", "c=1")
	c.putAndWait(0, "a", "b=2")
	broker.awaitTier("t", "an empty disk", func(s tier.Status) bool { return s.LocalStart == 5 })
	requests, prefix := &atomic.Int64{}, manifest.Prefix(c.storedManifest("t").Partition)
	broker.store.SetHook(func(r memstore.Request) (f memstore.Fault) {
		// A damaged manifest stops the partition's tier, which TestNothingChangesOnTheWordOfAWrongManifest shows.
		_, isObject := manifest.ParseID(path.Base(r.Key))
		if !strings.HasPrefix(r.Key, prefix) || fault.FlipByte && !isObject {
			return f
		}
		switch seen := requests.Add(1); {
		case seen > n && crash:
			f.Stuck = true
		case seen == n || seen == n+1: // the read after a lost response fails too
			f = fault
		case seen == n+2+n%3:
			c.bucket.DeliverLate()
		}
		return f
	})
	c.setTopicConfigs("t", "cleanup.policy=compact")
	for range 100 {
		time.Sleep(time.Second)
		if crash && requests.Load() >= n && broker.alive == firstLife {
			broker.kill(uint64(n), 0)
			c.bucket.DeliverLate()
			require.NoError(c, broker.start())
		}
	}
	c.bucket.DeliverLate()
	time.Sleep(time.Minute)
	reached := requests.Load() >= n
	broker.store.SetHook(nil)
	c.requireEverywhere("2 c=1, 4 b=2")
	require.Len(c, c.bucket.Keys(prefix), len(c.storedManifest("t").Objects)+1, "orphans after request %d", n)
	return reached
}
