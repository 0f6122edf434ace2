package cluster

import (
	"fmt"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

const dropSoon = "local.retention.ms=1000"

// newFullCluster has the schema registry, an authorizer and a quick cleaner besides its tier.
func newFullCluster(t *testing.T, bucket *memstore.Store, nodes int) *cluster {
	return newClusterOnBucket(t, bucket, nodes, withRegistry, withAuthorizer, openWithoutACLs, "log.cleaner.backoff.ms=1000",
		"schema.registry.auth.listener.name=PLAINTEXT")
}

// uploadEach makes an object of each record, and returns the manifest after each.
func (c *cluster) uploadEach(topic string, records ...string) (versions []*manifest.Manifest) {
	for _, r := range records {
		end := c.storedManifest(topic).End
		c.appendRecords(topic, r)
		c.awaitUploaded(topic, end+1)
		versions = append(versions, c.storedManifest(topic))
	}
	return versions
}

func putInto(t *testing.T, bucket *memstore.Store, key string, content []byte) {
	_, err := bucket.Put(t.Context(), key, objectstore.Bytes(content), objectstore.Condition{})
	require.NoError(t, err)
}

// spoiledManifests get an early version of the manifest.
var spoiledManifests = map[string]func(*testing.T, *memstore.Store, *manifest.Manifest){
	"lost": func(t *testing.T, b *memstore.Store, m *manifest.Manifest) {
		require.NoError(t, b.Delete(t.Context(), []string{manifest.Key(m.Partition)}))
	},
	"damaged": func(t *testing.T, b *memstore.Store, m *manifest.Manifest) {
		putInto(t, b, manifest.Key(m.Partition), []byte("x"))
	},
	"rolled back": func(t *testing.T, b *memstore.Store, m *manifest.Manifest) {
		putInto(t, b, manifest.Key(m.Partition), m.Encode())
	},
}

// fillEventsAndState leaves two topics of which records and a key were deleted. The objects that had them are still in the store.
func (c *cluster) fillEventsAndState(replicas int16) (early []*manifest.Manifest) {
	c.createTiered("events", replicas, uploadSoon, dropSoon, "unclean.leader.election.enable=true")
	c.createTiered("state", replicas, uploadSoon, dropSoon, "unclean.leader.election.enable=true", "cleanup.policy=compact",
		"delete.retention.ms=1000", "min.cleanable.dirty.ratio=0")
	early = slices.Concat(c.uploadEach("events", "a=1"), c.uploadEach("state", "gone=1"))
	before := c.bucket.Clone()
	c.uploadEach("events", "b=2", "c=3")
	c.uploadEach("state", "gone", "kept=1")
	c.expectCommand(0, "topic delete-records events:0 --before-offset 1 --execute")
	time.Sleep(15 * time.Second)
	for _, m := range early {
		key := m.Objects[0].Key(m.Partition)
		require.Nil(c, c.bucket.Content(key))
		putInto(c.T, c.bucket, key, before.Content(key))
	}
	c.requireEventsAndState()
	return early
}

func (c *cluster) recordsFromStart(topic string) []string {
	n := c.leader(topic, 0)
	n.awaitTier(topic, "the log", func(s tier.Status) bool { return s.LogEnd > 0 })
	return c.servesFrom(n, topic, kgo.ReadCommitted(), n.tierStatus(topic).LogStart).records
}

func (c *cluster) requireEventsAndState(later ...string) {
	c.Helper()
	require.Equal(c, append([]string{"1 b=2", "2 c=3"}, later...), c.recordsFromStart("events"))
	require.Equal(c, append([]string{"2 kept=1"}, later...), c.committedRecords("state"))
}

// requireGoesOn writes to both topics, and reads them once the garbage is collected.
func (c *cluster) requireGoesOn() {
	c.Helper()
	c.uploadEach("events", "d=4")
	c.uploadEach("state", "d=4")
	time.Sleep(10 * time.Second)
	c.requireEventsAndState("3 d=4")
	c.expectCommand(0, "tier check --verify", "0 not needed")
}

func TestRestoreRebuildsManifestsFromTheObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFullCluster(t, newBucket(), 1)
		defer a.close()
		early := a.fillEventsAndState(1)
		for _, spoil := range spoiledManifests {
			copied := a.bucket.Clone()
			for _, m := range early {
				spoil(t, copied, m)
			}
			b := newFullCluster(t, copied, 1)
			defer b.close()
			b.expectCommand(0, "tier restore --all --from "+a.storeOwner().String(), "the manifest of events-0", "the manifest of state-0")
			b.requireGoesOn()
			b.close()
		}
		a.requireEventsAndState()
	})
}

func TestClusterRebuildsManifestsFromTheObjects(t *testing.T) {
	restart := func(c *cluster, newDisks bool) {
		for id := range int32(2) {
			c.nodes[id+2].kill(1, 0)
		}
		time.Sleep(20 * time.Second)
		for id := range int32(2) {
			if newDisks {
				c.nodes[id+2].disk = memfs.New()
			}
			require.NoError(c, c.nodes[id+2].start())
		}
	}
	for _, story := range [][2]string{{"lost", "idle"}, {"damaged", "crashed"}, {"lost", "replaced"}, {"rolled back", "replaced"}} {
		t.Run(fmt.Sprint(story), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newTieredCluster(t, []string{controllerOnly, brokerOnly, brokerOnly}, "log.cleaner.backoff.ms=1000", "remote.log.delete.grace.ms=2000")
				defer c.close()
				for _, m := range c.fillEventsAndState(2) {
					spoiledManifests[story[0]](t, c.bucket, m)
				}
				if story[1] == "idle" {
					time.Sleep(10 * time.Minute)
				} else {
					restart(c, story[1] == "replaced")
				}
				c.awaitHealthSays("kbroker tier check TOPIC --rewrite-manifests")
				c.expectCommand(0, "tier check events state --rewrite-manifests", "2 manifests rewritten")
				c.awaitInSync()
				c.requireGoesOn()
				_, health := c.commandLine("health")
				require.NotContains(t, health, "manifest")
			})
		})
	}
}

func TestRestoreFromAnIncompleteCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFullCluster(t, newBucket(), 1)
		defer a.close()
		for _, topic := range []string{"events", "uncopied", "empty"} {
			a.createTiered(topic, 1, uploadSoon)
		}
		uncopied := a.bucket.Keys(manifest.Prefix(a.uploadEach("uncopied", "a=1")[0].Partition))
		m := a.uploadEach("events", "a=1", "b=2", "c=3", "d=4", "e=5")[4]
		from, copied, last := " --from "+a.storeOwner().String(), a.bucket.Clone(), m.Objects[4].Key(m.Partition)
		require.True(t, copied.Damage(m.Objects[3].Key(m.Partition), m.Objects[3].DataBytes+40))
		require.NoError(t, copied.Delete(t.Context(), append(uncopied, m.Objects[1].Key(m.Partition), last)))

		b := newFullCluster(t, copied, 1)
		defer b.close()
		b.expectCommand(1, "tier restore --all"+from, "empty 0 0 0 no records", "uncopied-0 was uploaded, but", "--give-up-missing",
			"events-0 lacks the offsets 1 to 1; events-0 lacks the offsets 3 to 4")
		require.NotContains(t, b.expectCommand(0, "topic list"), "events")
		for _, key := range uncopied {
			putInto(t, copied, key, a.bucket.Content(key))
		}
		b.restore("uncopied" + from)
		require.Equal(t, []string{"0 a=1"}, b.committedRecords("uncopied"))
		b.expectCommand(0, "tier restore --all --give-up-missing"+from, "events 0 0 3", "given up: events-0")
		b.uploadEach("events", "new=1")

		putInto(t, copied, last, a.bucket.Content(last)) // The replication of the bucket catches up.
		require.NoError(t, b.nodes[1].stop())
		require.NoError(t, b.nodes[1].start())
		b.uploadEach("events", "new=2")
		time.Sleep(10 * time.Second)
		require.Equal(t, []string{"0 a=1", "2 c=3", "3 new=1", "4 new=2"}, b.committedRecords("events"))
		b.expectCommand(0, "tier check --verify", "unexplained "+last, "were given to other records")
		require.Equal(t, []string{"0 a=1", "1 b=2", "2 c=3", "3 d=4", "4 e=5"}, a.committedRecords("events"))
	})
}

// The manual says to copy the backup and the manifests first. Uploads, compaction and deletions go on before the objects follow.
func TestRestoreFromACopyOfALiveBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFullCluster(t, newBucket(), 1)
		defer a.close()
		a.fillEventsAndState(1)
		first := a.bucket.Clone()
		a.uploadEach("state", "kept", "other=1")
		a.uploadEach("events", "d=4")
		a.expectCommand(0, "topic delete-records events:0 --before-offset 2 --execute")
		time.Sleep(15 * time.Second)
		copied := a.bucket.Clone()
		for _, key := range first.Keys(manifest.TopicsPrefix) {
			if path.Base(key) == manifest.FileName {
				putInto(t, copied, key, first.Content(key))
			}
		}
		b := newFullCluster(t, copied, 1)
		defer b.close()
		b.restore("--all --from " + a.storeOwner().String())
		for _, c := range []*cluster{a, b} {
			require.Equal(t, []string{"2 c=3", "3 d=4"}, c.recordsFromStart("events"))
			require.Equal(t, []string{"4 other=1"}, c.committedRecords("state"))
		}
	})
}

// The lost object has the marker of an aborted transaction, whose producer commits another one later.
func TestGivingUpAHoleKeepsTheRestAndTheOutcomesOfTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFullCluster(t, newBucket(), 3)
		defer c.close()
		c.createTiered("events", 3, uploadSoon, dropSoon)
		c.uploadEach("events", "a=1")
		x := c.txn("events")
		defer x.cl.Close()
		x.write("aborted=1")
		time.Sleep(3 * time.Second)
		x.end(kgo.TryAbort)
		c.awaitUploaded("events", 3)
		c.uploadEach("events", "lost=1")
		x.write("committed=1")
		x.end(kgo.TryCommit)
		c.awaitLocalStart("events", 6, c.running()...)
		m := c.storedManifest("events")
		require.NoError(t, c.bucket.Delete(t.Context(), []string{m.From(2)[0].Key(m.Partition)}))
		require.True(t, c.bucket.Damage(m.From(3)[0].Key(m.Partition), 30))
		c.expectCommand(1, "tier check")
		c.awaitHealthSays("kbroker tier check TOPIC --verify --give-up-missing")

		const giveUp = "tier check events --verify --give-up-missing"
		n := c.nodes[1]
		require.NoError(t, n.stop())
		c.expectCommand(1, giveUp, "broker 1 may have the records")
		require.NoError(t, n.start())
		c.awaitInSync()
		c.expectCommand(0, giveUp, "between the offsets 2 and 2", "between the offsets 3 and 3", "on a compacted topic")
		require.Equal(t, []string{"0 a=1", "2 ABORT", "4 committed=1", "5 COMMIT"}, c.committedRecords("events"))
		c.expectCommand(1, "health", "were given up", "(offsets 2 to 2)", "(offsets 3 to 3)")
		c.expectCommand(0, "health --wait 70s") // A loss is an error for a minute.
	})
}

// The group first copies in to middle, and second copies that to out, whose uploads fall behind. idle was written long ago.
func TestRestoredJobsRepeatWorkAndSkipNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFullCluster(t, newBucket(), 3)
		defer a.close()
		for _, topic := range []string{"idle", "empty", "in", "middle", "out"} {
			a.createTiered(topic, 1, uploadSoon)
		}
		a.uploadEach("idle", "a=1")
		var lagsFrom time.Time
		for done := int64(1); done <= 12; done++ {
			a.appendRecords("in", "k=v")
			a.appendRecords("middle", "k=v")
			a.appendRecords("out", "k=v")
			a.commitOffset("first", "in", done)
			a.commitOffset("second", "middle", done)
			a.expectCommand(0, fmt.Sprint("group reset queue --share --topic in --execute --to-offset ", done))
			if time.Sleep(2 * time.Second); done == 5 {
				a.awaitUploaded("out", 5)
				a.setTopicConfigs("out", "remote.upload.interval.ms=3600000")
				lagsFrom = time.Now()
			}
		}
		a.commitOffset("young", "in", 12)
		from := a.loseAfterBackup()

		b := newFullCluster(t, a.bucket.Clone(), 1)
		defer b.close()
		b.expectCommand(0, "tier restore --all --dry-run"+from, "Safe time: ", "out-0 may lack records", "--newest-offsets")
		require.WithinRange(t, b.restore("in"+from).SafeTime, lagsFrom.Add(-6*time.Second), lagsFrom)
		b.restore("out" + from)
		b.restore("--all" + from)
		require.Len(t, b.committedRecords("in"), 12)
		require.Len(t, b.committedRecords("out"), 5)
		require.Contains(t, []int64{4, 5}, b.committedOffset("first", "in").At, "older copies are thinned out")
		require.Contains(t, []int64{4, 5}, b.committedOffset("second", "middle").At)
		require.Zero(t, b.committedOffset("young", "in").At)
		b.expectCommand(0, "group describe queue", "in 0 5")

		c := newFullCluster(t, a.bucket, 1)
		defer c.close()
		c.restore("--all --newest-offsets" + from)
		require.EqualValues(t, 12, c.committedOffset("first", "in").At)
	})
}

func TestRestoreOfATierThatOnlyItsObjectsShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClusterOnBucket(t, newBucket(), 1, "remote.log.backup.interval.ms=-1")
		defer a.close()
		a.createTiered("events", 1, uploadSoon)
		m, from := a.uploadEach("events", "a=1")[0], a.loseAfterBackup()
		spoiledManifests["lost"](t, a.bucket, m)
		b := newFullCluster(t, a.bucket, 1)
		defer b.close()
		b.expectCommand(0, "tier restore --all"+from, "restore them by that id with --as NAME")
		b.restore(m.Partition.Topic.String() + " --as events" + from)
		require.Equal(t, []string{"0 a=1"}, b.committedRecords("events"))
	})
}

func TestCopyLosesNothingToABadManifest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFullCluster(t, newBucket(), 1)
		defer a.close()
		early, restore := a.fillEventsAndState(1), "tier restore --all --from "+a.storeOwner().String()
		for name, spoil := range spoiledManifests {
			for _, spoiledFirst := range []bool{true, false} {
				t.Log(name, spoiledFirst)
				b := newFullCluster(t, a.bucket.Clone(), 1)
				defer b.close()
				if !spoiledFirst {
					b.expectCommand(0, restore+" --read-only")
					b.requireEventsAndState()
				}
				for _, m := range early {
					spoil(t, b.bucket, m)
				}
				if spoiledFirst {
					b.expectCommand(1, restore+" --read-only", "events-0 needs a repair", "state-0 needs a repair")
					b.expectCommand(0, "tier take-over")
					b.expectCommand(0, restore)
				} else {
					b.expectCommand(0, "tier take-over", "events-0 is rebuilt", "state-0 is rebuilt")
				}
				b.requireGoesOn()
				b.close()
			}
		}
	})
}
