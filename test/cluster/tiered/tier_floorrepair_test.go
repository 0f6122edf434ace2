package tiered

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// withKeysOnTwoDisks has six keys at the offsets 1 to 6 in one block and on both disks. The key at 0 is deleted at 7, and the tombstone
// is still there. Broker 2 leads.
func withKeysOnTwoDisks(t *testing.T, test func(c *harness.Cluster)) {
	harness.WithCompactedTier(t, 2, "min.insync.replicas=1", func(c *harness.Cluster) {
		c.Reorder(2, 3)
		c.PutAndWait(45*time.Second, "gone=1", "alice=1", "bob=1", "carol=1", "dave=1", "erin=1", "frank=1", "gone", "last=1")
		require.Equal(c, "1 alice=1, 2 bob=1, 3 carol=1, 4 dave=1, 5 erin=1, 6 frank=1, 7 gone, 8 last=1", c.InBucket("t"))
		test(c)
	})
}

const untilTombstonesAreGone = 3 * time.Minute

func deleteObjects(c *harness.Cluster, m *manifest.Manifest, ids ...manifest.ID) {
	for _, id := range ids {
		require.NoError(c, c.Bucket.Delete(c.Context(), []string{id.Key(m.Partition)}))
	}
}

// Each disk lacks a record of its own, and both lack a third one.
func TestDisksCompleteEachOtherBelowTheFetchFloor(t *testing.T) {
	long.Test(t)
	damages := map[string]func(c *harness.Cluster, m *manifest.Manifest){
		"damaged block":  func(c *harness.Cluster, m *manifest.Manifest) { damageBlockWith(c, m, "alice") },
		"missing object": func(c *harness.Cluster, m *manifest.Manifest) { deleteObjects(c, m, m.Objects[0].ID) },
	}
	for name, damage := range damages {
		for _, own := range [][2]string{{"alice", "erin"}, {"erin", "alice"}} {
			t.Run(fmt.Sprint(name, own), func(t *testing.T) {
				withKeysOnTwoDisks(t, func(c *harness.Cluster) {
					time.Sleep(untilTombstonesAreGone)
					damage(c, c.StoredManifest("t"))
					damageAllReplicas(c, harness.Containing("carol"))
					c.Nodes[2].DamageBatches("t", harness.Containing(own[0]))
					c.Nodes[3].DamageBatches("t", harness.Containing(own[1]))
					c.ExpectCommand(1, "tier check t --verify")
					if name == "missing object" {
						c.ExpectCommand(1, "scrub t --wait 1m", "--accept-loss")
						c.ExpectCommand(0, "scrub t --accept-loss", "3-3")
					} else {
						c.ExpectCommand(1, "scrub t --wait 1m", "--give-up-missing")
						c.ExpectCommand(0, "tier check t --verify --give-up-missing", "between the offsets 3 and 3")
					}
					requireKeysInTierAndOnDisks(c, "alice,bob,dave,erin,frank,last,")
				})
			})
		}
	}
}

func TestObjectIsGivenUpIfNoDiskHasTheRecordBelowTheFetchFloor(t *testing.T) {
	long.Test(t)
	withKeysOnTwoDisks(t, func(c *harness.Cluster) {
		time.Sleep(untilTombstonesAreGone)
		damageBlockWith(c, c.StoredManifest("t"), "alice")
		damageAllReplicas(c, harness.Containing("carol"))
		c.ExpectCommand(1, "scrub t --wait 1m", "--give-up-missing")
		c.ExpectCommand(0, "tier check t --verify --give-up-missing", "between the offsets 3 and 3")
		requireKeysInTierAndOnDisks(c, "alice,bob,dave,erin,frank,last,")
	})
}

// Broker 2 was away while the other removed the tombstone, and its damage keeps it from doing the same.
func TestDiskCopiesBelowTheFetchFloorOfAnother(t *testing.T) {
	withKeysOnTwoDisks(t, func(c *harness.Cluster) {
		require.NoError(c, c.Nodes[2].Stop())
		time.Sleep(untilTombstonesAreGone)
		m := c.StoredManifest("t")
		deleteObjects(c, m, m.Objects[0].ID)
		damageAllReplicas(c, harness.Containing("erin"))
		c.Nodes[2].DamageBatches("t", harness.Containing("alice"))
		c.CommandLine("scrub t --broker 3")
		require.NoError(c, c.Nodes[2].Start())
		c.AwaitInSync()
		c.Reorder(2, 3)
		c.ExpectCommand(1, "tier check t --verify")
		c.ExpectCommand(0, "scrub t --accept-loss --wait 1m", "5-5")
		time.Sleep(untilTombstonesAreGone)
		requireKeysInTierAndOnDisks(c, "alice,bob,carol,dave,frank,last,")
	})
}

// withLeaderBehindTheFloor has a leader, broker 2, that still has the value of a deleted key and has lost the tombstone and a value. Broker 3 has
// compacted both away. The object is missing.
func withLeaderBehindTheFloor(t *testing.T, test func(c *harness.Cluster)) {
	harness.WithCompactedTier(t, 2, "min.insync.replicas=1", func(c *harness.Cluster) {
		behind := c.Nodes[2]
		c.Reorder(3, 2)
		require.NoError(c, behind.Stop())
		require.NoError(c, behind.Start("log.cleaner.enable=false"))
		c.AwaitInSync()
		c.PutAndWait(untilTombstonesAreGone, "gone=1", "alice=1", "gone", "bob=1", "carol=1")
		c.Reorder(2, 3)
		m := c.StoredManifest("t")
		deleteObjects(c, m, m.Objects[0].ID)
		zeroOffsets(behind, 2, 4)
		test(c)
	})
}

func restartWithCleaner(c *harness.Cluster, n *harness.Node) {
	require.NoError(c, n.Stop())
	require.NoError(c, n.Start("log.cleaner.enable=true"))
}

func TestRecordsBelowTheFetchFloorOfAFollowerAreNotGivenUp(t *testing.T) {
	long.Test(t)
	withLeaderBehindTheFloor(t, func(c *harness.Cluster) {
		c.ExpectCommand(1, "scrub t --accept-loss --wait 1m", "broker 2 is behind in compaction", "Let another broker lead")
		c.ExpectCommand(1, "tier check t --verify --give-up-missing", "broker 2 is behind in compaction")
		c.Reorder(3, 2)
		c.ExpectCommand(0, "scrub t --wait 5m")
		restartWithCleaner(c, c.Nodes[2])
		requireKeysInTierAndOnDisks(c, "alice,bob,carol,")
	})
}

// Nothing shows that the value which only broker 2 has was not deleted by the tombstone that it has lost.
func TestRemedyForRecordsThatMayNotBeCopiedBelowTheFetchFloor(t *testing.T) {
	long.Test(t)
	withLeaderBehindTheFloor(t, func(c *harness.Cluster) {
		c.Nodes[3].DamageBatches("t", harness.Containing("alice"))
		c.ExpectCommand(1, "tier check t --verify")
		c.Reorder(3, 2)
		c.ExpectCommand(1, "scrub t --accept-loss --wait 1m", "Broker 2 has the records, but is behind", "save the partition's directory")
		require.Contains(c, c.DumpedRecords(c.Nodes[2].Disk, harness.FirstSegmentOfT), "alice=1")
		c.ExpectCommand(0, "reassign start t:0=3")
		c.ExpectCommand(0, "scrub t --accept-loss", "given up")
		requireKeysInTierAndOnDisks(c, "bob,carol,")
	})
}

// No copy has the tombstone. If broker 2 gave it up and compacted, it would pass for a source, and hand the value to the other.
func TestDiskThatIsBehindGivesNothingUpBelowTheFetchFloor(t *testing.T) {
	long.Test(t)
	for _, order := range [][]int32{{2, 3}, {3, 2}} {
		withLeaderBehindTheFloor(t, func(c *harness.Cluster) {
			zeroOffsets(c.Nodes[3], 1, 4)
			c.ExpectCommand(1, "tier check t --verify")
			c.CommandLine("scrub t")
			restartWithCleaner(c, c.Nodes[2])
			c.AwaitInSync()
			c.Reorder(order...)
			c.ExpectCommand(1, "tier check t --verify")
			c.ExpectCommand(1, "scrub t --accept-loss --wait 5m", "broker 2 is behind in compaction")
			c.ExpectCommand(0, "reassign start t:0=3")
			c.ExpectCommand(0, "scrub t --accept-loss", "given up")
			requireKeysInTierAndOnDisks(c, "carol,")
		})
	}
}

// Broker 3 has dropped the segment, so nothing else is left.
func TestRemedyForTheLastDiskThatIsBehindBelowTheFetchFloor(t *testing.T) {
	harness.WithCompactedTier(t, 2, "min.insync.replicas=1", func(c *harness.Cluster) {
		behind := c.Nodes[2]
		c.Reorder(3, 2)
		c.PutAndWait(0, "gone=1", "alice=1", "gone", "bob=1", "carol=1")
		c.AwaitInSync()
		require.NoError(c, behind.Stop())
		c.SetTopicConfigs("t", harness.DropSoon)
		time.Sleep(untilTombstonesAreGone)
		c.SetTopicConfigs("t", "local.retention.ms=-2")
		m := c.StoredManifest("t")
		deleteObjects(c, m, m.Objects[0].ID)
		zeroOffsets(behind, 3, 4)
		behind.Store.SetAway(true) // It would start over at the end of the tier.
		require.NoError(c, behind.Start())
		c.AwaitInSync()
		c.Reorder(2, 3)
		behind.Store.SetAway(false)
		c.ExpectCommand(1, "tier check t --verify")
		c.ExpectCommand(1, "scrub t --accept-loss --wait 1m", "reassign the partition to this one alone")
		c.ExpectCommand(0, "reassign start t:0=2")
		c.ExpectCommand(0, "scrub t --accept-loss", "3-3")
		time.Sleep(untilTombstonesAreGone)
		requireKeysInTierAndOnDisks(c, "alice,carol,")
	})
}
