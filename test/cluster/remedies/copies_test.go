package remedies

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/tier/backup"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// neighbor is a replacement on the same network, so that one command can reach both clusters. It has the same cluster id.
func neighbor(s *harness.Story) *harness.Story {
	c := &harness.Cluster{T: s.T, Net: s.Net, Logger: s.Logger, Settings: s.Settings, Bucket: s.Bucket, Bootstrap: harness.HostOf(11), Nodes: map[int32]*harness.Node{}}
	for id := int32(11); id <= 13; id++ {
		c.Nodes[id] = &harness.Node{Cluster: c, ID: id, Roles: harness.Combined, Disk: memfs.New()}
	}
	other := &harness.Story{Cluster: c, Rounds: s.Rounds, Schema: s.Schema, ExtraMarkers: s.ExtraMarkers}
	other.Each(func(n *harness.Node) error {
		o, err := n.Options()
		if err == nil {
			o.Config.Node.ClusterID = s.Nodes[1].Node.Parts().Metadata.Image().ClusterID()
			n.Node, err = node.Start(s.Context(), o)
		}
		return err
	})
	other.ExpectCommand(0, "health --wait 1m")
	return other
}

func TestRemedyOfAFencedClusterThatCopiesAndDeletes(t *testing.T) {
	t.Run("running", func(t *testing.T) { copyFromAFencedCluster(t, false) })
	t.Run("after a crash", func(t *testing.T) { copyFromAFencedCluster(t, true) })
}

func copyFromAFencedCluster(t *testing.T, crashes bool) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		other := neighbor(original)
		defer other.Close()
		original.SetStoreAway(true)
		original.Write(1)
		other.ExpectCommand(0, "tier restore --all --from "+original.StoreOwner().String(), "events 0 0 4", "state 0 0 4")
		other.Write(2)
		other.Settle()
		if original.SetStoreAway(false); crashes {
			original.CrashAll()
		}
		original.RequireFenced("events")
		original.ExpectFinding(1, "tier-taken-over", "kbroker copy", "--offset", "kbroker tier describe")
		time.Sleep(time.Minute) // until every broker has found the store again
		original.ExpectCommand(0, "tier describe events", "lacks this log from offset 4 on")

		original.ExpectCommand(2, "copy events events --append --to-bootstrap "+harness.HostOf(2), "the same topic")
		original.OnTiered("copy TOPIC TOPIC --partition 0 --offset 4 --append --to-bootstrap " + other.Bootstrap)
		original.OnTiered("topic delete TOPIC")
		time.Sleep(15 * time.Second)
		other.CrashAll() // It empties the caches.
		other.ExpectCommand(0, "health --wait 1m")
		other.ExpectCommand(0, "tier check --verify")
		want := map[string]string{"k0": "0", "k1": "1", "k2": "2"}
		require.Equal(t, want, other.Serves(other.Leader("events", 0), "events", kgo.ReadCommitted()).Values)
		want["last"] = "1"
		require.Equal(t, want, other.Serves(other.Leader("state", 0), "state", kgo.ReadCommitted()).Values)
	})
}

// The restore appends a marker for each transaction that is open at the end of the tier, so its end is too high for the copy.
func TestFencedClusterNamesTheFirstOffsetThatARestoreLacks(t *testing.T) {
	harness.WithCompactedTier(t, 2, "cleanup.policy=delete", func(c *harness.Cluster) {
		x := c.Txn("t")
		defer x.Client.Close()
		x.Write("open=1")
		c.SetTopicConfigs("t", harness.UploadSoon)
		time.Sleep(10 * time.Second) // The segment is closed, and waits for the outcome.
		c.SetTopicConfigs("t", "remote.upload.interval.ms=3600000")
		c.PutAndWait(0, "later=1")
		x.End(kgo.TryCommit)
		c.AwaitUploaded("t", 1)
		time.Sleep(time.Minute)
		other := harness.NewClusterOnBucket(c.T, c.Bucket, 1)
		defer other.Close()
		other.ExpectCommand(0, "tier restore t --force --replication-factor 1 --from "+c.StoredManifest("t").Owner.String(), "t 0 0 2", "ends within 1 transaction")
		time.Sleep(time.Minute)
		c.ExpectCommand(0, "tier describe t", "lacks this log from offset 1 on")
	}, harness.OneTransactionLog...)
}

func TestFencedClusterTakesItsTierBackAfterACrash(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		other := original.Replacement()
		defer other.Close()
		other.Restore("--all --force --from " + original.StoreOwner().String())
		other.Write(1)
		other.Settle()
		other.Close()
		original.CrashAll()
		original.RequireFenced("events")
		original.MustRun("tier take-over")
		original.Rounds = other.Rounds
		original.Write(2)
		original.Settle()
	})
}

func TestRemedyOfAFencedClusterThatWantsItsTierBack(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		other := original.Replacement()
		defer other.Close()
		other.Restore("--all --force --from " + original.StoreOwner().String())
		original.RequireFenced("events")
		other.Write(1)
		other.Settle()
		early := other.StoredManifest("events")
		harness.SpoiledManifests["lost"](t, other.Bucket, early)
		other.Follow(original.ExpectCommand(1, "tier take-over events"), `tier check events --rewrite-manifests`)
		other.Write(2)
		other.Settle()

		from := other.LoseAfterBackup()
		harness.SpoiledManifests["rolled back"](t, other.Bucket, early)
		original.Follow(original.ExpectCommand(1, "tier restore events"+from, "lacks some of its objects"), `tier take-over events`)
		original.Follow(original.ExpectCommand(1, "tier restore state"+from, "an older state of it"), `tier take-over`)
		original.Rounds = other.Rounds
		original.Write(3)
		original.Settle()
	})
}

// The tiers that a copy has left are still the original's, whatever the copy does after its takeover.
func TestRemedyOfACopyThatLeavesAndThenTakesOver(t *testing.T) {
	harness.RunStory(t, func(_ *testing.T, original *harness.Story) {
		s := original.BackUp()
		defer s.Close()
		s.RecoverNodes(1, 2, 3)
		s.Write(10)
		s.OnTiered("tier leave TOPIC", harness.LeftTheTier)
		original.Write(1)
		original.Settle()
		from := original.LoseAfterBackup()
		s.ExpectCommand(0, "tier take-over")
		s.OnTiered(harness.TierAgain)
		s.Write(11)
		s.Settle()
		s.ExpectCommand(1, "tier restore events --as old"+from, "restore it into another cluster")
		successor := s.LoseAfterBackup()

		third := original.Replacement()
		defer third.Close()
		third.Restore("events state" + from)
		third.ExpectCommand(1, "tier restore _schemas"+from, "belongs to another cluster")
		third.Restore("_schemas" + successor)
		third.Check()
	})
}

func TestRemedyOfADownloadThatTheOriginalHasOvertaken(t *testing.T) {
	harness.RunStory(t, func(_ *testing.T, original *harness.Story) {
		s := original.BackUp()
		defer s.Close()
		s.RecoverNodes(1, 2, 3)
		s.Check()
		original.Write(1, 2)
		original.Settle()
		s.ExpectCommand(0, "tier leave state --no-wait")
		time.Sleep(5 * time.Second)
		s.ExpectCommand(0, "tier leave state --no-wait", "the download may lack keys", "kbroker tier take-over", "--cancel")
		s.ExpectCommand(0, "tier leave state --cancel", "stays in tiered storage")
		again := original.BackUp()
		defer again.Close()
		again.RecoverNodes(1, 2, 3)
		again.ExpectCommand(0, "tier leave state", harness.LeftTheTier)
		again.Check()
		again.Close()
		original.Check()

		s.ExpectCommand(0, "tier leave state --no-wait")
		original.LoseAfterBackup()
		s.ExpectCommand(0, "tier take-over")
		s.ExpectCommand(0, "tier leave state", harness.LeftTheTier)
		s.Rounds = original.Rounds
		s.Check()
	})
}

// The newest backup is damaged, a topic is younger than all backups, and the new cluster is smaller.
func TestRemedyOfEachMessageOfARestore(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		owner := original.StoreOwner()
		for _, days := range []string{"3d", "4d"} {
			original.ExpectCommand(0, "config alter broker default --set remote.log.delete.delay.ms="+days)
			time.Sleep(3 * time.Second)
		}
		original.ExpectCommand(0, "config alter broker default --set remote.log.backup.interval.ms=-1")
		original.CreateTiered("young", 3, harness.UploadSoon)
		original.UploadEach("young", "a=1")
		from := original.LoseAfterBackup()
		copies := original.Bucket.Keys(backup.MetadataPrefix(owner))
		require.True(t, original.Bucket.Damage(copies[len(copies)-1], 30))

		s := original.Replacement()
		defer s.Close()
		s.ExpectCommand(0, "broker cordon 2")
		s.ExpectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=1d")
		s.ExpectCommand(1, "tier restore events"+from, "--replication-factor")
		s.ExpectCommand(1, "tier restore --all --replication-factor 2"+from, "cannot restore the offsets", "is used instead",
			"young is not in the saved metadata", "has another value")
		s.ExpectCommand(0, "broker uncordon 2")
		s.Restore("--all --replication-factor 2" + from)
		s.Settle()

		require.NoError(t, s.Bucket.Delete(t.Context(), s.Bucket.Keys(holder.ClusterPrefix(owner))))
		s.CrashAll()
		s.Write(1)
		s.Settle()
		require.Equal(t, []string{"0 a=1"}, s.CommittedRecords("young"))
	})
}

func TestRemedyOfARestoreOfATopicThatThisClusterHasDeleted(t *testing.T) {
	harness.RunStory(t, func(_ *testing.T, original *harness.Story) {
		const refusal = "this cluster has deleted the topic"
		original.ExpectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=20s")
		time.Sleep(2 * time.Second)
		other := original.Replacement()
		defer other.Close()
		other.Restore("--all --force --from " + original.StoreOwner().String())
		original.RequireFenced("events")
		other.Write(1)
		other.Settle()
		from := other.LoseAfterBackup()
		original.OnTiered("topic delete TOPIC")
		original.ExpectCommand(1, "tier restore events"+from, refusal, "restore it into a new cluster")
		time.Sleep(30 * time.Second)

		third := other.Replacement()
		defer third.Close()
		third.Restore("--all" + from)
		time.Sleep(3 * time.Second)
		third.ExpectCommand(0, "topic delete events")
		third.ExpectCommand(1, "tier restore events"+from, refusal, "restore it without --from")
		third.Restore("events")
		third.Write(2)
		third.Settle()
	})
}

// The store is as a crash between an upload and the write of its manifest leaves it.
func TestRemedyOfAReadOnlyRestoreThatLacksTheLastUpload(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		early := original.StoredManifest("events")
		inOneUpload(original, func() { original.Write(1) })
		original.AwaitUploaded("events", 8)
		from, s := original.LoseAfterBackup(), original.Replacement()
		defer s.Close()
		harness.SpoiledManifests["rolled back"](t, s.Bucket, early)
		s.Follow(s.ExpectCommand(0, "tier restore --all --read-only"+from, "offsets 4 to 7 yet", "take-over adds them"), `tier take-over`)
		s.Write(2)
		s.Settle()
	})
}

func TestRemedyOfACopyWithAnOutdatedManifestWhoseOriginalRuns(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		early, s := original.StoredManifest("events"), original.BackUp()
		defer s.Close()
		original.Write(1)
		original.Settle()
		harness.SpoiledManifests["rolled back"](t, original.Bucket, early)
		s.RecoverNodes(1, 2, 3)
		s.AwaitFinding("tier-manifest-outdated", "--rewrite-manifests")
		require.Zero(t, s.ChangesOfStore())
		s.Close()
		original.ExpectCommand(0, "tier check events --rewrite-manifests", "1 manifest rewritten")
		again := original.BackUp()
		defer again.Close()
		again.RecoverNodes(1, 2, 3)
		again.Check()
		again.ExpectHealthyWithout("tier-manifest-outdated")
		original.Write(2)
		original.Settle()
	})
}

func TestRemedyOfAReplacementWithoutItsBucket(t *testing.T) {
	harness.RunStory(t, func(_ *testing.T, s *harness.Story) {
		from := s.LoseAfterBackup()
		s.Each(func(n *harness.Node) error {
			n.Disk = memfs.New()
			o, err := n.Options()
			if refuseStore(n, objectstore.ErrNoBucket); err == nil {
				n.Node, err = node.Start(s.Context(), o)
			}
			return err
		})
		time.Sleep(5 * time.Second)
		s.ExpectFinding(1, "tier-store-unusable", "Create the bucket")
		s.ExpectCommand(1, "tier restore --all"+from, "the bucket does not exist")
		for _, n := range s.Running() {
			n.Store.SetHook(nil)
		}
		s.ExpectCommand(0, "health --wait 2m")
		s.Restore("--all" + from)
		s.Write(1)
		s.Settle()
	})
}
