package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/protocol/record"
)

var oneTransactionLog = []string{"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1"}

// withObjectOnDisks has the offsets 0 to 5 in one object and on the disks: three records, a transaction of one with its marker, and
// another record. The offset 6 is in a second object.
func withObjectOnDisks(t *testing.T, replicas, configs string, test func(c *cluster, key string)) {
	withCompactedTier(t, 2, "min.insync.replicas=1 "+configs, func(c *cluster) {
		c.expectCommand(0, "reassign start t:0="+replicas)
		c.putAndWait(0, "alice=1", "bob=1", "carol=1")
		x := c.txn("t")
		defer x.cl.Close()
		x.write("aborted=1")
		x.end(kgo.TryAbort)
		time.Sleep(time.Second)
		c.putAndWait(0, "dave=1")
		c.setTopicConfigs("t", uploadSoon)
		c.awaitUploaded("t", 6)
		c.putAndWait(time.Minute, "erin=1")
		m := c.storedManifest("t")
		test(c, m.Objects[0].Key(m.Partition))
	}, oneTransactionLog...)
}

func (c *cluster) damageAllReplicas(chosen func(record.Batch) bool) {
	for _, n := range c.replicasOf("t") {
		n.damageBatches("t", chosen)
	}
}

func atOffset(offset int64) func(record.Batch) bool {
	return func(b record.Batch) bool { return b.BaseOffset() == offset }
}

// requireKeysInTierAndOnDisks reads the topic from the tier alone, and after its download.
func (c *cluster) requireKeysInTierAndOnDisks(keys string) {
	c.Helper()
	const consume = "consume t --until end --isolation read_committed --format %k,"
	c.expectCommand(0, "health --wait 5m")
	c.expectCommand(0, "tier check t --verify")
	c.expectCommand(0, "scrub t")
	require.Equal(c, keys, c.expectCommand(0, consume))
	c.setTopicConfigs("t", dropSoon)
	c.awaitLocalStart("t", c.storedManifest("t").End, c.replicasOf("t")...)
	require.Equal(c, keys, c.expectCommand(0, consume))
	c.expectCommand(0, "tier leave t", leftTheTier)
	require.Equal(c, keys, c.expectCommand(0, consume))
}

func TestRemedyForAMissingObjectWhoseRecordsAreDamagedOnTheDisks(t *testing.T) {
	for _, replicas := range []string{"2", "2,3"} {
		for offset, keys := range map[int64]string{1: "alice,carol,dave,erin,", 4: "alice,bob,carol,dave,erin,"} {
			t.Run(fmt.Sprintf("replicas %s, offset %d", replicas, offset), func(t *testing.T) {
				withObjectOnDisks(t, replicas, "cleanup.policy=delete", func(c *cluster, key string) {
					require.NoError(c, c.bucket.Delete(c.Context(), []string{key}))
					c.damageAllReplicas(atOffset(offset))
					c.expectCommand(1, "scrub t", "lost", "--accept-loss")
					c.expectCommand(1, "tier check t --verify --give-up-missing", "kbroker scrub t")
					c.expectCommand(0, "scrub t --accept-loss", fmt.Sprintf("%d-%[1]d", offset))
					c.requireKeysInTierAndOnDisks(keys)
				})
			})
		}
	}
}

// The tier has removed a tombstone, so the damage is below the fetch floor.
func TestRemedyForAMissingCompactedObjectWhoseRecordsAreDamagedOnTheDisks(t *testing.T) {
	withObjectOnDisks(t, "2,3", "", func(c *cluster, _ string) {
		c.putAndWait(3*time.Minute, "erin")
		c.putAndWait(3*time.Minute, "frank=1")
		require.NotContains(c, c.inBucket("t"), "erin")
		m := c.storedManifest("t")
		require.NoError(c, c.bucket.Delete(c.Context(), []string{m.Objects[0].Key(m.Partition)}))
		c.damageAllReplicas(containing("bob"))
		c.expectCommand(0, "scrub t --accept-loss", "1-1")
		c.requireKeysInTierAndOnDisks("alice,carol,dave,frank,")
	})
}

func TestRemedyForADamagedObjectTakesWhatTheDamagedDiskHas(t *testing.T) {
	for offset, keys := range map[int64]string{1: "alice,carol,dave,erin,", 4: "alice,bob,carol,dave,erin,"} {
		t.Run(fmt.Sprint("offset ", offset), func(t *testing.T) {
			withObjectOnDisks(t, "2,3", "cleanup.policy=delete", func(c *cluster, key string) {
				require.True(c, c.bucket.Damage(key, int64(strings.Index(string(c.bucket.Content(key)), "carol"))))
				c.damageAllReplicas(atOffset(offset))
				c.expectCommand(1, "scrub t --accept-loss", "kbroker tier check t --verify --give-up-missing")
				c.expectCommand(0, "tier check t --verify --give-up-missing", fmt.Sprintf("between the offsets %d and %[1]d", offset))
				c.expectCommand(1, "health", fmt.Sprintf("were given up: t-0 on broker 2 (offsets %d to %[1]d)", offset))
				c.requireKeysInTierAndOnDisks(keys)
			})
		})
	}
}

// The follower's own damage is in the intact block, and the leader has yet to notice its own.
func TestDamagedFollowerKeepsTheLastCopyOfARecord(t *testing.T) {
	withCompactedTier(t, 2, "min.insync.replicas=1 cleanup.policy=delete segment.bytes=100000000", func(c *cluster) {
		c.reorder(2, 3)
		c.putAndWait(0, halfBlock("alice"), halfBlock("bob"), "carol=1", "dave=1")
		c.uploadAll(4)
		c.damageBlockWith(c.storedManifest("t"), "alice")
		c.nodes[2].damageBatches("t", containing("alice"))
		c.damageAllReplicas(containing("carol"))
		c.commandLine("scrub t --broker 3 --wait 1m")
		c.commandLine("scrub t --wait 1m")
		c.expectCommand(0, "tier check t --verify --give-up-missing", "without a loss")
		c.requireKeysInTierAndOnDisks("alice,bob,carol,dave,")
	})
}

func TestLossInTheTierIsReportedIfTheStoreDoesNotAnswer(t *testing.T) {
	withObjectOnDisks(t, "2", "cleanup.policy=delete "+dropSoon, func(c *cluster, key string) {
		c.awaitLocalStart("t", 7, c.nodes[2])
		require.NoError(c, c.bucket.Delete(c.Context(), []string{key}))
		store := c.nodes[2].store
		store.SetHook(func(r memstore.Request) (f memstore.Fault) {
			if r.Op == objectstore.OpPut && strings.HasSuffix(r.Key, manifest.FileName) {
				store.SetHook(func(memstore.Request) memstore.Fault { return memstore.Fault{Err: objectstore.ErrUnavailable} })
				f.LoseResponse = true
			}
			return f
		})
		c.expectCommand(1, "tier check t --give-up-missing", "the store may have replaced the object")
		store.SetHook(nil)
		c.expectCommand(1, "health", "were given up: t-0 on broker 2 (offsets 0 to 5)")
		c.requireKeysInTierAndOnDisks("erin,")
	})
}

// The cleaner stops before the damage, so the disk stays less compacted than the tier, and may not replace any of the object.
func TestRemedyForADamagedObjectSparesTheRecordsOfADiskThatIsLessCompacted(t *testing.T) {
	withCompactedTier(t, 2, "min.insync.replicas=1 min.compaction.lag.ms=10000 "+uploadSoon, func(c *cluster) {
		c.expectCommand(0, "reassign start t:0=2")
		c.putAndWait(3*time.Second, "alice=1", "bob=1", "carol=1", "alice=2")
		c.damageAllReplicas(containing("bob"))
		c.nodes[2].store.SetHook(func(r memstore.Request) memstore.Fault { // The segment must not be dropped first.
			if r.Op == objectstore.OpHead {
				return memstore.Fault{Err: objectstore.ErrUnavailable}
			}
			return memstore.Fault{}
		})
		c.await("the compaction of the tier", func() bool { return c.storedManifest("t").Compaction.CleanUpTo >= 4 })
		m := c.storedManifest("t")
		key := m.Objects[0].Key(m.Partition)
		require.True(c, c.bucket.Damage(key, int64(strings.Index(string(c.bucket.Content(key)), "carol"))))
		c.deleteObjects(m, doomedObjects(m)...)
		c.nodes[2].store.SetHook(nil)
		c.expectCommand(1, "scrub t")
		c.expectCommand(1, "tier check t --verify --give-up-missing", "kbroker scrub t")
		c.expectCommand(0, "scrub t --accept-loss", "1-1")
		c.requireKeysInTierAndOnDisks("carol,alice,")
	})
}

// One offset cannot hold the markers of two transactions.
func TestAcceptedLossInAMissingObjectSaysWhyItIsRefused(t *testing.T) {
	withCompactedTier(t, 2, "min.insync.replicas=1 cleanup.policy=delete", func(c *cluster) {
		c.expectCommand(0, "reassign start t:0=2")
		x, y := c.txn("t"), txn{c, c.client(kgo.DefaultProduceTopic("t"), kgo.TransactionalID("other"))}
		defer x.cl.Close()
		defer y.cl.Close()
		x.write("a=1")
		y.write("b=1")
		c.putAndWait(0, "plain=1")
		x.end(kgo.TryCommit)
		y.end(kgo.TryCommit)
		time.Sleep(time.Second)
		c.setTopicConfigs("t", uploadSoon)
		c.awaitUploaded("t", 5)
		c.putAndWait(time.Minute, "later=1")
		m := c.storedManifest("t")
		require.NoError(c, c.bucket.Delete(c.Context(), []string{m.Objects[0].Key(m.Partition)}))
		c.nodes[2].zeroBatch(firstSegmentOfT, 2)
		c.expectCommand(1, "scrub t --accept-loss --wait 10s", "nothing shows which of 2 open transactions", "delete the records before offset 3")
		c.expectCommand(0, "topic delete-records t --before-offset 5 --execute")
		c.requireKeysInTierAndOnDisks("later,")
	}, oneTransactionLog...)
}
