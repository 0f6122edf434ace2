package cluster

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
)

// neighbor is a replacement on the same network, so that one command can reach both clusters. It has the same cluster id.
func (s *story) neighbor() *story {
	c := &cluster{T: s.T, net: s.net, log: s.log, settings: s.settings, bucket: s.bucket, bootstrap: hostOf(11), nodes: map[int32]*clusterNode{}}
	for id := int32(11); id <= 13; id++ {
		c.nodes[id] = &clusterNode{c: c, id: id, roles: combined, disk: memfs.New()}
	}
	other := &story{c, s.rounds, s.schema, s.extraMarkers}
	other.each(func(n *clusterNode) error {
		o, err := n.options()
		if err == nil {
			o.Config.Node.ClusterID = s.nodes[1].node.Parts().Metadata.Image().ClusterID()
			n.node, err = node.Start(s.Context(), o)
		}
		return err
	})
	other.expectCommand(0, "health --wait 1m")
	return other
}

func TestRemedyOfAFencedClusterThatCopiesAndDeletes(t *testing.T) {
	t.Run("running", func(t *testing.T) { copyFromAFencedCluster(t, false) })
	t.Run("after a crash", func(t *testing.T) { copyFromAFencedCluster(t, true) })
}

func copyFromAFencedCluster(t *testing.T, crashes bool) {
	runStory(t, func(t *testing.T, original *story) {
		other := original.neighbor()
		defer other.close()
		original.setStoreAway(true)
		original.write(1)
		other.expectCommand(0, "tier restore --all --from "+original.storeOwner().String(), "events 0 0 4", "state 0 0 4")
		other.write(2)
		other.settle()
		if original.setStoreAway(false); crashes {
			original.crashAll()
		}
		original.requireFenced("events")
		original.expectCommand(1, "health", "delete the topic here", "kbroker copy", "the --offset that kbroker tier describe names")
		time.Sleep(time.Minute) // until every broker has found the store again
		original.expectCommand(0, "tier describe events", "lacks this log from offset 4 on")

		original.expectCommand(2, "copy events events --append --to-bootstrap "+hostOf(2), "the same topic")
		original.onTiered("copy TOPIC TOPIC --partition 0 --offset 4 --append --to-bootstrap " + other.bootstrap)
		original.onTiered("topic delete TOPIC")
		time.Sleep(15 * time.Second)
		other.crashAll() // It empties the caches.
		other.expectCommand(0, "health --wait 1m")
		other.expectCommand(0, "tier check --verify")
		want := map[string]string{"k0": "0", "k1": "1", "k2": "2"}
		require.Equal(t, want, other.serves(other.leader("events", 0), "events", kgo.ReadCommitted()).values)
		want["last"] = "1"
		require.Equal(t, want, other.serves(other.leader("state", 0), "state", kgo.ReadCommitted()).values)
	})
}

// The restore appends a marker for each transaction that is open at the end of the tier, so its end is too high for the copy.
func TestFencedClusterNamesTheFirstOffsetThatARestoreLacks(t *testing.T) {
	withCompactedTier(t, 2, "cleanup.policy=delete", func(c *cluster) {
		x := c.txn("t")
		defer x.cl.Close()
		x.write("open=1")
		c.setTopicConfigs("t", uploadSoon)
		time.Sleep(10 * time.Second) // The segment is closed, and waits for the outcome.
		c.setTopicConfigs("t", "remote.upload.interval.ms=3600000")
		c.putAndWait(0, "later=1")
		x.end(kgo.TryCommit)
		c.awaitUploaded("t", 1)
		time.Sleep(time.Minute)
		other := newClusterOnBucket(c.T, c.bucket, 1)
		defer other.close()
		other.expectCommand(0, "tier restore t --force --replication-factor 1 --from "+c.storedManifest("t").Owner.String(), "t 0 0 2", "ends within 1 transaction")
		time.Sleep(time.Minute)
		c.expectCommand(0, "tier describe t", "lacks this log from offset 1 on")
	}, oneTransactionLog...)
}

func TestFencedClusterStaysFencedUntilItsLevelLetsItKeepTheTier(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		other := original.replacement()
		defer other.close()
		original.lowerToLevel3()
		original.setStoreAway(true)
		original.write(1)
		other.restore("--all --force --from " + original.storeOwner().String())
		other.write(2)
		other.settle()
		want := other.committedRecords("events")
		other.close()
		original.setStoreAway(false)
		original.requireFenced("events")
		for _, flag := range []string{" --dry-run", ""} {
			original.expectCommand(1, "tier take-over events --keep tier --force"+flag, "--keep tier is impossible", "kbroker feature upgrade")
		}
		original.requireFenced("events")
		original.mustRun("feature upgrade")
		original.mustRun("tier take-over events --keep tier --force")
		original.awaitInSync()
		require.Equal(t, want, original.committedRecords("events"))
	})
}

func TestFencedClusterTakesItsTierBackAfterACrash(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		other := original.replacement()
		defer other.close()
		other.restore("--all --force --from " + original.storeOwner().String())
		other.write(1)
		other.settle()
		other.close()
		original.crashAll()
		original.requireFenced("events")
		original.mustRun("tier take-over")
		original.rounds = other.rounds
		original.write(2)
		original.settle()
	})
}

func TestRemedyOfAFencedClusterThatWantsItsTierBack(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		other := original.replacement()
		defer other.close()
		other.restore("--all --force --from " + original.storeOwner().String())
		original.requireFenced("events")
		other.write(1)
		other.settle()
		early := other.storedManifest("events")
		spoiledManifests["lost"](t, other.bucket, early)
		other.follow(original.expectCommand(1, "tier take-over events"), `tier check events --rewrite-manifests`)
		other.write(2)
		other.settle()

		from := other.loseAfterBackup()
		spoiledManifests["rolled back"](t, other.bucket, early)
		original.follow(original.expectCommand(1, "tier restore events"+from, "lacks some of its objects"), `tier take-over events`)
		original.follow(original.expectCommand(1, "tier restore state"+from, "an older state of it"), `tier take-over`)
		original.rounds = other.rounds
		original.write(3)
		original.settle()
	})
}

// The tiers that a copy has left are still the original's, whatever the copy does after its takeover.
func TestRemedyOfACopyThatLeavesAndThenTakesOver(t *testing.T) {
	runStory(t, func(_ *testing.T, original *story) {
		s := original.backUp()
		defer s.close()
		s.recoverNodes(1, 2, 3)
		s.write(10)
		s.onTiered("tier leave TOPIC", leftTheTier)
		original.write(1)
		original.settle()
		from := original.loseAfterBackup()
		s.expectCommand(0, "tier take-over")
		s.onTiered(tierAgain)
		s.write(11)
		s.settle()
		s.expectCommand(1, "tier restore events --as old"+from, "restore it into another cluster")
		successor := s.loseAfterBackup()

		third := original.replacement()
		defer third.close()
		third.restore("events state" + from)
		third.expectCommand(1, "tier restore _schemas"+from, "belongs to another cluster")
		third.restore("_schemas" + successor)
		third.check()
	})
}

func TestRemedyOfADownloadThatTheOriginalHasOvertaken(t *testing.T) {
	runStory(t, func(_ *testing.T, original *story) {
		s := original.backUp()
		defer s.close()
		s.recoverNodes(1, 2, 3)
		s.check()
		original.write(1, 2)
		original.settle()
		s.expectCommand(0, "tier leave state --no-wait")
		time.Sleep(5 * time.Second)
		s.expectCommand(0, "tier leave state --no-wait", "the download may lack keys", "kbroker tier take-over", "--cancel")
		s.expectCommand(0, "tier leave state --cancel", "stays in tiered storage")
		again := original.backUp()
		defer again.close()
		again.recoverNodes(1, 2, 3)
		again.expectCommand(0, "tier leave state", leftTheTier)
		again.check()
		again.close()
		original.check()

		s.expectCommand(0, "tier leave state --no-wait")
		original.loseAfterBackup()
		s.expectCommand(0, "tier take-over")
		s.expectCommand(0, "tier leave state", leftTheTier)
		s.rounds = original.rounds
		s.check()
	})
}

// The newest backup is damaged, a topic is younger than all backups, and the new cluster is smaller.
func TestRemedyOfEachMessageOfARestore(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		owner := original.storeOwner()
		for _, days := range []string{"3d", "4d"} {
			original.expectCommand(0, "config alter broker default --set remote.log.delete.delay.ms="+days)
			time.Sleep(3 * time.Second)
		}
		original.expectCommand(0, "config alter broker default --set remote.log.backup.interval.ms=-1")
		original.createTiered("young", 3, uploadSoon)
		original.uploadEach("young", "a=1")
		from := original.loseAfterBackup()
		copies := original.bucket.Keys(backup.MetadataPrefix(owner))
		require.True(t, original.bucket.Damage(copies[len(copies)-1], 30))

		s := original.replacement()
		defer s.close()
		s.expectCommand(0, "broker cordon 2")
		s.expectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=1d")
		s.expectCommand(1, "tier restore events"+from, "--replication-factor")
		s.expectCommand(1, "tier restore --all --replication-factor 2"+from, "cannot restore the offsets", "is used instead",
			"young is not in the saved metadata", "has another value")
		s.expectCommand(0, "broker uncordon 2")
		s.restore("--all --replication-factor 2" + from)
		s.settle()

		require.NoError(t, s.bucket.Delete(t.Context(), s.bucket.Keys(holder.ClusterPrefix(owner))))
		s.crashAll()
		s.write(1)
		s.settle()
		require.Equal(t, []string{"0 a=1"}, s.committedRecords("young"))
	})
}

func TestRemedyOfARestoreOfATopicThatThisClusterHasDeleted(t *testing.T) {
	runStory(t, func(_ *testing.T, original *story) {
		const refusal = "this cluster has deleted the topic"
		original.expectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=20s")
		time.Sleep(2 * time.Second)
		other := original.replacement()
		defer other.close()
		other.restore("--all --force --from " + original.storeOwner().String())
		original.requireFenced("events")
		other.write(1)
		other.settle()
		from := other.loseAfterBackup()
		original.onTiered("topic delete TOPIC")
		original.expectCommand(1, "tier restore events"+from, refusal, "restore it into a new cluster")
		time.Sleep(30 * time.Second)

		third := other.replacement()
		defer third.close()
		third.restore("--all" + from)
		time.Sleep(3 * time.Second)
		third.expectCommand(0, "topic delete events")
		third.expectCommand(1, "tier restore events"+from, refusal, "restore it without --from")
		third.restore("events")
		third.write(2)
		third.settle()
	})
}

// The store is as a crash between an upload and the write of its manifest leaves it.
func TestRemedyOfAReadOnlyRestoreThatLacksTheLastUpload(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		early := original.storedManifest("events")
		original.inOneUpload(func() { original.write(1) })
		original.awaitUploaded("events", 8)
		from, s := original.loseAfterBackup(), original.replacement()
		defer s.close()
		spoiledManifests["rolled back"](t, s.bucket, early)
		s.follow(s.expectCommand(0, "tier restore --all --read-only"+from, "offsets 4 to 7 yet", "take-over adds them"), `tier take-over`)
		s.write(2)
		s.settle()
	})
}

func TestRemedyOfACopyWithAnOutdatedManifestWhoseOriginalRuns(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		early, s := original.storedManifest("events"), original.backUp()
		defer s.close()
		original.write(1)
		original.settle()
		spoiledManifests["rolled back"](t, original.bucket, early)
		s.recoverNodes(1, 2, 3)
		s.awaitHealthSays("--rewrite-manifests there, and make a new copy")
		require.Zero(t, s.changesOfStore())
		s.close()
		original.expectCommand(0, "tier check events --rewrite-manifests", "1 manifest rewritten")
		again := original.backUp()
		defer again.close()
		again.recoverNodes(1, 2, 3)
		again.check()
		require.NotContains(t, again.expectCommand(0, "health"), "outdated")
		original.write(2)
		original.settle()
	})
}

func TestRemedyOfAReplacementWithoutItsBucket(t *testing.T) {
	runStory(t, func(_ *testing.T, s *story) {
		from := s.loseAfterBackup()
		s.each(func(n *clusterNode) error {
			n.disk = memfs.New()
			o, err := n.options()
			if n.refuseStore(objectstore.ErrNoBucket); err == nil {
				n.node, err = node.Start(s.Context(), o)
			}
			return err
		})
		time.Sleep(5 * time.Second)
		s.expectCommand(1, "health", "Create the bucket or the directory, mount its volume")
		s.expectCommand(1, "tier restore --all"+from, "the store does not exist")
		for _, n := range s.running() {
			n.store.SetHook(nil)
		}
		s.expectCommand(0, "health --wait 2m")
		s.restore("--all" + from)
		s.write(1)
		s.settle()
	})
}
