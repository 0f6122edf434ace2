package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// withKeysOnTwoDisks has six keys at the offsets 1 to 6 in one block and on both disks. The key at 0 is deleted at 7, and the tombstone
// is still there. Broker 2 leads.
func withKeysOnTwoDisks(t *testing.T, test func(c *cluster)) {
	withCompactedTier(t, 2, "min.insync.replicas=1", func(c *cluster) {
		c.reorder(2, 3)
		c.putAndWait(45*time.Second, "gone=1", "alice=1", "bob=1", "carol=1", "dave=1", "erin=1", "frank=1", "gone", "last=1")
		require.Equal(c, "1 alice=1, 2 bob=1, 3 carol=1, 4 dave=1, 5 erin=1, 6 frank=1, 7 gone, 8 last=1", c.inBucket("t"))
		test(c)
	})
}

const untilTombstonesAreGone = 3 * time.Minute

func (c *cluster) deleteObjects(m *manifest.Manifest, ids ...manifest.ID) {
	for _, id := range ids {
		require.NoError(c, c.bucket.Delete(c.Context(), []string{id.Key(m.Partition)}))
	}
}

// Each disk lacks a record of its own, and both lack a third one.
func TestDisksCompleteEachOtherBelowTheFetchFloor(t *testing.T) {
	damages := map[string]func(c *cluster, m *manifest.Manifest){
		"damaged block":  func(c *cluster, m *manifest.Manifest) { c.damageBlockWith(m, "alice") },
		"missing object": func(c *cluster, m *manifest.Manifest) { c.deleteObjects(m, m.Objects[0].ID) },
	}
	for name, damage := range damages {
		for _, own := range [][2]string{{"alice", "erin"}, {"erin", "alice"}} {
			t.Run(fmt.Sprint(name, own), func(t *testing.T) {
				withKeysOnTwoDisks(t, func(c *cluster) {
					time.Sleep(untilTombstonesAreGone)
					damage(c, c.storedManifest("t"))
					c.damageAllReplicas(containing("carol"))
					c.nodes[2].damageBatches("t", containing(own[0]))
					c.nodes[3].damageBatches("t", containing(own[1]))
					c.expectCommand(1, "tier check t --verify")
					if name == "missing object" {
						c.expectCommand(1, "scrub t --wait 1m", "--accept-loss")
						c.expectCommand(0, "scrub t --accept-loss", "3-3")
					} else {
						c.expectCommand(1, "scrub t --wait 1m", "--give-up-missing")
						c.expectCommand(0, "tier check t --verify --give-up-missing", "between the offsets 3 and 3")
					}
					c.requireKeysInTierAndOnDisks("alice,bob,dave,erin,frank,last,")
				})
			})
		}
	}
}

func TestObjectIsGivenUpIfNoDiskHasTheRecordBelowTheFetchFloor(t *testing.T) {
	withKeysOnTwoDisks(t, func(c *cluster) {
		time.Sleep(untilTombstonesAreGone)
		c.damageBlockWith(c.storedManifest("t"), "alice")
		c.damageAllReplicas(containing("carol"))
		c.expectCommand(1, "scrub t --wait 1m", "--give-up-missing")
		c.expectCommand(0, "tier check t --verify --give-up-missing", "between the offsets 3 and 3")
		c.requireKeysInTierAndOnDisks("alice,bob,dave,erin,frank,last,")
	})
}

func (c *cluster) runAtLevel3() {
	c.lowerToLevel3()
	require.NoError(c, c.nodes[1].stop()) // The active controller has not seen that record.
	require.NoError(c, c.nodes[1].start())
	time.Sleep(10 * time.Second)
}

// At that level, the follower answers as if it lacked them.
func TestRecordsBelowTheFetchFloorOfAFollowerAreNotGivenUpAtLevel3(t *testing.T) {
	withLeaderBehindTheFloor(t, func(c *cluster) {
		c.runAtLevel3()
		c.expectCommand(1, "scrub t --accept-loss --wait 1m", "kbroker feature upgrade")
		c.expectCommand(1, "tier check t --verify --give-up-missing", "kbroker feature upgrade")
		c.reorder(3, 2)
		c.expectCommand(0, "scrub t --wait 5m")
		c.expectCommand(0, "feature upgrade")
		c.restartWithCleaner(c.nodes[2])
		c.requireKeysInTierAndOnDisks("alice,bob,carol,")
	})
}

func TestRemedyForDisksThatCannotRepairEachOtherBelowTheFetchFloorAtLevel3(t *testing.T) {
	withKeysOnTwoDisks(t, func(c *cluster) {
		time.Sleep(untilTombstonesAreGone)
		c.runAtLevel3()
		m := c.storedManifest("t")
		c.deleteObjects(m, m.Objects[0].ID)
		c.nodes[2].damageBatches("t", containing("alice"))
		c.nodes[3].damageBatches("t", containing("erin"))
		c.expectCommand(1, "tier check t --verify")
		c.expectCommand(1, "scrub t --accept-loss --wait 1m", "kbroker feature upgrade")
		c.expectCommand(0, "feature upgrade")
		time.Sleep(time.Second) // The brokers learn of it.
		c.expectCommand(0, "scrub t --wait 1m")
		c.requireKeysInTierAndOnDisks("alice,bob,carol,dave,erin,frank,last,")
	})
}

// Broker 2 was away while the other removed the tombstone, and its damage keeps it from doing the same.
func TestDiskCopiesBelowTheFetchFloorOfAnother(t *testing.T) {
	withKeysOnTwoDisks(t, func(c *cluster) {
		require.NoError(c, c.nodes[2].stop())
		time.Sleep(untilTombstonesAreGone)
		m := c.storedManifest("t")
		c.deleteObjects(m, m.Objects[0].ID)
		c.damageAllReplicas(containing("erin"))
		c.nodes[2].damageBatches("t", containing("alice"))
		c.commandLine("scrub t --broker 3")
		require.NoError(c, c.nodes[2].start())
		c.awaitInSync()
		c.reorder(2, 3)
		c.expectCommand(1, "tier check t --verify")
		c.expectCommand(0, "scrub t --accept-loss --wait 1m", "5-5")
		time.Sleep(untilTombstonesAreGone)
		c.requireKeysInTierAndOnDisks("alice,bob,carol,dave,frank,last,")
	})
}

// withLeaderBehindTheFloor has a leader, broker 2, that still has the value of a deleted key and has lost the tombstone and a value. Broker 3 has
// compacted both away. The object is missing.
func withLeaderBehindTheFloor(t *testing.T, test func(c *cluster)) {
	withCompactedTier(t, 2, "min.insync.replicas=1", func(c *cluster) {
		behind := c.nodes[2]
		c.reorder(3, 2)
		require.NoError(c, behind.stop())
		require.NoError(c, behind.start("log.cleaner.enable=false"))
		c.awaitInSync()
		c.putAndWait(untilTombstonesAreGone, "gone=1", "alice=1", "gone", "bob=1", "carol=1")
		c.reorder(2, 3)
		m := c.storedManifest("t")
		c.deleteObjects(m, m.Objects[0].ID)
		behind.zeroOffsets(2, 4)
		test(c)
	})
}

func (c *cluster) restartWithCleaner(n *clusterNode) {
	require.NoError(c, n.stop())
	require.NoError(c, n.start("log.cleaner.enable=true"))
}

func TestRecordsBelowTheFetchFloorOfAFollowerAreNotGivenUp(t *testing.T) {
	withLeaderBehindTheFloor(t, func(c *cluster) {
		c.expectCommand(1, "scrub t --accept-loss --wait 1m", "broker 2 is behind in compaction", "Let another broker lead")
		c.expectCommand(1, "tier check t --verify --give-up-missing", "broker 2 is behind in compaction")
		c.reorder(3, 2)
		c.expectCommand(0, "scrub t --wait 5m")
		c.restartWithCleaner(c.nodes[2])
		c.requireKeysInTierAndOnDisks("alice,bob,carol,")
	})
}

// Nothing shows that the value which only broker 2 has was not deleted by the tombstone that it has lost.
func TestRemedyForRecordsThatMayNotBeCopiedBelowTheFetchFloor(t *testing.T) {
	withLeaderBehindTheFloor(t, func(c *cluster) {
		c.nodes[3].damageBatches("t", containing("alice"))
		c.expectCommand(1, "tier check t --verify")
		c.reorder(3, 2)
		c.expectCommand(1, "scrub t --accept-loss --wait 1m", "Broker 2 has the records, but is behind", "save the partition's directory")
		require.Contains(c, c.dumpedRecords(c.nodes[2].disk, firstSegmentOfT), "alice=1")
		c.expectCommand(0, "reassign start t:0=3")
		c.expectCommand(0, "scrub t --accept-loss", "given up")
		c.requireKeysInTierAndOnDisks("bob,carol,")
	})
}

// No copy has the tombstone. If broker 2 gave it up and compacted, it would pass for a source, and hand the value to the other.
func TestDiskThatIsBehindGivesNothingUpBelowTheFetchFloor(t *testing.T) {
	for _, order := range [][]int32{{2, 3}, {3, 2}} {
		withLeaderBehindTheFloor(t, func(c *cluster) {
			c.nodes[3].zeroOffsets(1, 4)
			c.expectCommand(1, "tier check t --verify")
			c.commandLine("scrub t")
			c.restartWithCleaner(c.nodes[2])
			c.awaitInSync()
			c.reorder(order...)
			c.expectCommand(1, "tier check t --verify")
			c.expectCommand(1, "scrub t --accept-loss --wait 5m", "broker 2 is behind in compaction")
			c.expectCommand(0, "reassign start t:0=3")
			c.expectCommand(0, "scrub t --accept-loss", "given up")
			c.requireKeysInTierAndOnDisks("carol,")
		})
	}
}

// Broker 3 has dropped the segment, so nothing else is left.
func TestRemedyForTheLastDiskThatIsBehindBelowTheFetchFloor(t *testing.T) {
	withCompactedTier(t, 2, "min.insync.replicas=1", func(c *cluster) {
		behind := c.nodes[2]
		c.reorder(3, 2)
		c.putAndWait(0, "gone=1", "alice=1", "gone", "bob=1", "carol=1")
		c.awaitInSync()
		require.NoError(c, behind.stop())
		c.setTopicConfigs("t", dropSoon)
		time.Sleep(untilTombstonesAreGone)
		c.setTopicConfigs("t", "local.retention.ms=-2")
		m := c.storedManifest("t")
		c.deleteObjects(m, m.Objects[0].ID)
		behind.zeroOffsets(3, 4)
		behind.store.SetAway(true) // It would start over at the end of the tier.
		require.NoError(c, behind.start())
		c.awaitInSync()
		c.reorder(2, 3)
		behind.store.SetAway(false)
		c.expectCommand(1, "tier check t --verify")
		c.expectCommand(1, "scrub t --accept-loss --wait 1m", "reassign the partition to this one alone")
		c.expectCommand(0, "reassign start t:0=2")
		c.expectCommand(0, "scrub t --accept-loss", "3-3")
		time.Sleep(untilTombstonesAreGone)
		c.requireKeysInTierAndOnDisks("alice,carol,")
	})
}
