package tiered

import (
	"fmt"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// fillEventsAndState leaves two topics of which records and a key were deleted. The objects that had them are still in the store.
func fillEventsAndState(c *harness.Cluster, replicas int16) (early []*manifest.Manifest) {
	c.CreateTiered("events", replicas, harness.UploadSoon, harness.DropSoon, "unclean.leader.election.enable=true")
	c.CreateTiered("state", replicas, harness.UploadSoon, harness.DropSoon, "unclean.leader.election.enable=true", "cleanup.policy=compact",
		"delete.retention.ms=1000", "segment.ms=1000", "min.cleanable.dirty.ratio=0", "max.compaction.lag.ms="+harness.DistantDeadline)
	early = slices.Concat(c.UploadEach("events", "a=1"), c.UploadEach("state", "gone=1"))
	before := c.Bucket.Clone()
	c.UploadEach("events", "b=2", "c=3")
	c.UploadEach("state", "gone", "kept=1")
	c.ExpectCommand(0, "topic delete-records events:0 --before-offset 1 --execute")
	time.Sleep(15 * time.Second)
	for _, m := range early {
		key := m.Objects[0].Key(m.Partition)
		require.Nil(c, c.Bucket.Content(key))
		harness.PutInto(c.T, c.Bucket, key, before.Content(key))
	}
	requireEventsAndState(c)
	return early
}

func recordsFromStart(c *harness.Cluster, topic string) []string {
	n := c.Leader(topic, 0)
	n.AwaitTier(topic, "the log", func(s tier.Status) bool { return s.LogEnd > 0 })
	return c.ServesFrom(n, topic, kgo.ReadCommitted(), n.TierStatus(topic).LogStart).Records
}

func requireEventsAndState(c *harness.Cluster, later ...string) {
	c.Helper()
	require.Equal(c, append([]string{"1 b=2", "2 c=3"}, later...), recordsFromStart(c, "events"))
	require.Equal(c, append([]string{"2 kept=1"}, later...), c.CommittedRecords("state"))
}

// requireGoesOn writes to both topics, and reads them once the garbage is collected.
func requireGoesOn(c *harness.Cluster) {
	c.Helper()
	c.UploadEach("events", "d=4")
	c.UploadEach("state", "d=4")
	time.Sleep(10 * time.Second)
	requireEventsAndState(c, "3 d=4")
	c.ExpectCommand(0, "tier check --verify", "0 not needed")
}

func TestRestoreRebuildsManifestsFromTheObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewFullCluster(t, harness.NewBucket(), 1)
		defer a.Close()
		early := fillEventsAndState(a, 1)
		for _, spoil := range harness.SpoiledManifests {
			copied := a.Bucket.Clone()
			for _, m := range early {
				spoil(t, copied, m)
			}
			b := harness.NewFullCluster(t, copied, 1)
			defer b.Close()
			b.ExpectCommand(0, "tier restore --all --from "+a.StoreOwner().String(), "the manifest of events-0", "the manifest of state-0")
			requireGoesOn(b)
			b.Close()
		}
		requireEventsAndState(a)
	})
}

func TestClusterRebuildsManifestsFromTheObjects(t *testing.T) {
	restart := func(c *harness.Cluster, newDisks bool) {
		for id := range int32(2) {
			c.Nodes[id+2].Kill(1, 0)
		}
		time.Sleep(20 * time.Second)
		for id := range int32(2) {
			if newDisks {
				c.Nodes[id+2].Disk = memfs.New()
			}
			require.NoError(c, c.Nodes[id+2].Start())
		}
	}
	for _, story := range [][2]string{{"lost", "idle"}, {"damaged", "crashed"}, {"lost", "replaced"}, {"rolled back", "replaced"}} {
		t.Run(fmt.Sprint(story), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := harness.NewTieredCluster(t, []string{harness.ControllerOnly, harness.BrokerOnly, harness.BrokerOnly}, "log.cleaner.backoff.ms=1000", "remote.log.delete.grace.ms=2000")
				defer c.Close()
				for _, m := range fillEventsAndState(c, 2) {
					harness.SpoiledManifests[story[0]](t, c.Bucket, m)
				}
				if story[1] == "idle" {
					time.Sleep(10 * time.Minute)
				} else {
					restart(c, story[1] == "replaced")
				}
				c.AwaitFinding("tier-manifest-unusable", "kbroker tier check TOPIC --rewrite-manifests")
				c.ExpectCommand(0, "tier check events state --rewrite-manifests", "2 manifests rewritten")
				c.AwaitInSync()
				requireGoesOn(c)
				require.NotContains(t, c.FindingCodes(), "tier-manifest-unusable")
			})
		})
	}
}

func TestRestoreFromAnIncompleteCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewFullCluster(t, harness.NewBucket(), 1)
		defer a.Close()
		for _, topic := range []string{"events", "uncopied", "empty"} {
			a.CreateTiered(topic, 1, harness.UploadSoon)
		}
		uncopied := a.Bucket.Keys(manifest.Prefix(a.UploadEach("uncopied", "a=1")[0].Partition))
		m := a.UploadEach("events", "a=1", "b=2", "c=3", "d=4", "e=5")[4]
		from, copied, last := " --from "+a.StoreOwner().String(), a.Bucket.Clone(), m.Objects[4].Key(m.Partition)
		require.True(t, copied.Damage(m.Objects[3].Key(m.Partition), m.Objects[3].DataBytes+40))
		require.NoError(t, copied.Delete(t.Context(), append(uncopied, m.Objects[1].Key(m.Partition), last)))

		b := harness.NewFullCluster(t, copied, 1)
		defer b.Close()
		b.ExpectCommand(1, "tier restore --all"+from, "empty 0 0 0 no records", "uncopied-0 was uploaded, but", "--give-up-missing",
			"events-0 lacks the offsets 1 to 1; events-0 lacks the offsets 3 to 4")
		require.NotContains(t, b.ExpectCommand(0, "topic list"), "events")
		for _, key := range uncopied {
			harness.PutInto(t, copied, key, a.Bucket.Content(key))
		}
		b.Restore("uncopied" + from)
		require.Equal(t, []string{"0 a=1"}, b.CommittedRecords("uncopied"))
		b.ExpectCommand(0, "tier restore --all --give-up-missing"+from, "events 0 0 3", "given up: events-0")
		b.UploadEach("events", "new=1")

		harness.PutInto(t, copied, last, a.Bucket.Content(last)) // The replication of the bucket catches up.
		require.NoError(t, b.Nodes[1].Stop())
		require.NoError(t, b.Nodes[1].Start())
		b.UploadEach("events", "new=2")
		time.Sleep(10 * time.Second)
		require.Equal(t, []string{"0 a=1", "2 c=3", "3 new=1", "4 new=2"}, b.CommittedRecords("events"))
		b.ExpectCommand(0, "tier check --verify", "unexplained "+last, "were given to other records")
		require.Equal(t, []string{"0 a=1", "1 b=2", "2 c=3", "3 d=4", "4 e=5"}, a.CommittedRecords("events"))
	})
}

// The manual says to copy the backup and the manifests first. Uploads, compaction and deletions go on before the objects follow.
func TestRestoreFromACopyOfALiveBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewFullCluster(t, harness.NewBucket(), 1)
		defer a.Close()
		fillEventsAndState(a, 1)
		first := a.Bucket.Clone()
		a.UploadEach("state", "kept", "other=1")
		a.UploadEach("events", "d=4")
		a.ExpectCommand(0, "topic delete-records events:0 --before-offset 2 --execute")
		time.Sleep(15 * time.Second)
		copied := a.Bucket.Clone()
		for _, key := range first.Keys(manifest.TopicsPrefix) {
			if path.Base(key) == manifest.FileName {
				harness.PutInto(t, copied, key, first.Content(key))
			}
		}
		b := harness.NewFullCluster(t, copied, 1)
		defer b.Close()
		b.Restore("--all --from " + a.StoreOwner().String())
		for _, c := range []*harness.Cluster{a, b} {
			require.Equal(t, []string{"2 c=3", "3 d=4"}, recordsFromStart(c, "events"))
			require.Equal(t, []string{"4 other=1"}, c.CommittedRecords("state"))
		}
	})
}

// The lost object has the marker of an aborted transaction, whose producer commits another one later.
func TestGivingUpAHoleKeepsTheRestAndTheOutcomesOfTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewFullCluster(t, harness.NewBucket(), 3)
		defer c.Close()
		c.CreateTiered("events", 3, harness.UploadSoon, harness.DropSoon)
		c.UploadEach("events", "a=1")
		x := c.Txn("events")
		defer x.Client.Close()
		x.Write("aborted=1")
		time.Sleep(3 * time.Second)
		x.End(kgo.TryAbort)
		c.AwaitUploaded("events", 3)
		c.UploadEach("events", "lost=1")
		x.Write("committed=1")
		x.End(kgo.TryCommit)
		c.AwaitLocalStart("events", 6, c.Running()...)
		m := c.StoredManifest("events")
		require.NoError(t, c.Bucket.Delete(t.Context(), []string{m.From(2)[0].Key(m.Partition)}))
		require.True(t, c.Bucket.Damage(m.From(3)[0].Key(m.Partition), 30))
		c.ExpectCommand(1, "tier check")
		c.AwaitFinding("tier-objects-damaged", "kbroker tier check TOPIC --verify --give-up-missing")

		const giveUp = "tier check events --verify --give-up-missing"
		n := c.Nodes[1]
		require.NoError(t, n.Stop())
		c.ExpectCommand(1, giveUp, "broker 1 may have the records")
		require.NoError(t, n.Start())
		c.AwaitInSync()
		c.ExpectCommand(0, giveUp, "between the offsets 2 and 2", "between the offsets 3 and 3", "on a compacted topic")
		require.Equal(t, []string{"0 a=1", "2 ABORT", "4 committed=1", "5 COMMIT"}, c.CommittedRecords("events"))
		c.ExpectFinding(1, "data-loss", "given up", "(offsets 2 to 2)", "(offsets 3 to 3)")
		c.ExpectCommand(0, "health --wait 70s") // A loss is an error for a minute.
	})
}

// The group first copies in to middle, and second copies that to out, whose uploads fall behind. idle was written long ago.
func TestRestoredJobsRepeatWorkAndSkipNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewFullCluster(t, harness.NewBucket(), 3)
		defer a.Close()
		for _, topic := range []string{"idle", "empty", "in", "middle", "out"} {
			a.CreateTiered(topic, 1, harness.UploadSoon)
		}
		a.UploadEach("idle", "a=1")
		var lagsFrom time.Time
		for done := int64(1); done <= 12; done++ {
			a.AppendRecords("in", "k=v")
			a.AppendRecords("middle", "k=v")
			a.AppendRecords("out", "k=v")
			a.CommitOffset("first", "in", done)
			a.CommitOffset("second", "middle", done)
			a.ExpectCommand(0, fmt.Sprint("group reset queue --share --topic in --execute --to-offset ", done))
			if time.Sleep(2 * time.Second); done == 5 {
				a.AwaitUploaded("out", 5)
				a.SetTopicConfigs("out", "remote.upload.interval.ms=3600000")
				lagsFrom = time.Now()
			}
		}
		a.CommitOffset("young", "in", 12)
		from := a.LoseAfterBackup()

		b := harness.NewFullCluster(t, a.Bucket.Clone(), 1)
		defer b.Close()
		b.ExpectCommand(0, "tier restore --all --dry-run"+from, "Safe time: ", "out-0 may lack records", "--newest-offsets")
		require.WithinRange(t, b.Restore("in"+from).SafeTime, lagsFrom.Add(-6*time.Second), lagsFrom)
		b.Restore("out" + from)
		b.Restore("--all" + from)
		require.Len(t, b.CommittedRecords("in"), 12)
		require.Len(t, b.CommittedRecords("out"), 5)
		require.Contains(t, []int64{4, 5}, b.CommittedOffset("first", "in").At, "older copies are thinned out")
		require.Contains(t, []int64{4, 5}, b.CommittedOffset("second", "middle").At)
		require.Zero(t, b.CommittedOffset("young", "in").At)
		b.ExpectCommand(0, "group describe queue", "in 0 5")

		c := harness.NewFullCluster(t, a.Bucket, 1)
		defer c.Close()
		c.Restore("--all --newest-offsets" + from)
		require.EqualValues(t, 12, c.CommittedOffset("first", "in").At)
	})
}

func TestRestoreOfATierThatOnlyItsObjectsShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewClusterOnBucket(t, harness.NewBucket(), 1, "remote.log.backup.interval.ms=-1")
		defer a.Close()
		a.CreateTiered("events", 1, harness.UploadSoon)
		m, from := a.UploadEach("events", "a=1")[0], a.LoseAfterBackup()
		harness.SpoiledManifests["lost"](t, a.Bucket, m)
		b := harness.NewFullCluster(t, a.Bucket, 1)
		defer b.Close()
		b.ExpectCommand(0, "tier restore --all"+from, "restore them by that id with --as NAME")
		b.Restore(m.Partition.Topic.String() + " --as events" + from)
		require.Equal(t, []string{"0 a=1"}, b.CommittedRecords("events"))
	})
}

func TestCopyLosesNothingToABadManifest(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewFullCluster(t, harness.NewBucket(), 1)
		defer a.Close()
		early, restore := fillEventsAndState(a, 1), "tier restore --all --from "+a.StoreOwner().String()
		for name, spoil := range harness.SpoiledManifests {
			for _, spoiledFirst := range []bool{true, false} {
				t.Log(name, spoiledFirst)
				b := harness.NewFullCluster(t, a.Bucket.Clone(), 1)
				defer b.Close()
				if !spoiledFirst {
					b.ExpectCommand(0, restore+" --read-only")
					requireEventsAndState(b)
				}
				for _, m := range early {
					spoil(t, b.Bucket, m)
				}
				if spoiledFirst {
					b.ExpectCommand(1, restore+" --read-only", "events-0 needs a repair", "state-0 needs a repair")
					b.ExpectCommand(0, "tier take-over")
					b.ExpectCommand(0, restore)
				} else {
					b.ExpectCommand(0, "tier take-over", "events-0 is rebuilt", "state-0 is rebuilt")
				}
				requireGoesOn(b)
				b.Close()
			}
		}
	})
}
