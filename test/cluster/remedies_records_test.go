package cluster

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/dirstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/cli/kafkatools"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// dumpedRecords returns what kafka-dump-log prints of a file, in the form that appendRecords takes.
func (c *cluster) dumpedRecords(disk vfs.FS, path string) (records []string) {
	var out strings.Builder
	env := kafkatools.Env{Out: &out, Err: &out, FS: disk}
	require.Zero(c, kafkatools.Run(c.Context(), "kafka-dump-log", []string{"--print-data-log", "--files", path}, env), &out)
	for _, found := range regexp.MustCompile(` key: (.*)`).FindAllStringSubmatch(out.String(), -1) {
		records = append(records, strings.Replace(found[1], " payload: ", "=", 1))
	}
	return records
}

// dumpedObject is dumpedRecords for an object as a directory store has it.
func (c *cluster) dumpedObject(key string) []string {
	disk := memfs.New()
	require.NoError(c, disk.MkdirAll("/tier/.staging", 0o700))
	_, err := dirstore.New(disk, "/tier").Put(c.Context(), key, objectstore.Bytes(c.bucket.Content(key)), objectstore.Condition{})
	require.NoError(c, err)
	return c.dumpedRecords(disk, "/tier/"+key)
}

// Both sides have registered a schema at the same offset, and in the same leader epoch. The log is longer than the tier.
func TestRemedyForAConflictOfSchemas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original := &story{cluster: newFullCluster(t, newBucket(), 1)}
		defer original.close()
		original.nodes[1].registry().register("s", 1)
		original.setTopicConfigs("_schemas", uploadSoon)
		original.awaitUploaded("_schemas", 1)
		s := original.backUp()
		defer s.close()
		kept := original.nodes[1].registry().register("kept", 2)
		original.awaitUploaded("_schemas", 2)
		original.close()
		s.startWithoutStore()
		time.Sleep(10 * time.Second)
		s.nodes[1].registry().register("other", 3)
		s.nodes[1].registry().register("longer", 4)
		s.setStoreAway(false)
		s.awaitHealthSays("--keep tier")
		s.expectCommand(0, "tier take-over --keep tier")
		s.nodes[1].registry().wantSchema(kept, 2)
		s.nodes[1].registry().register("later", 5)
	})
}

// The broker that starts again is not the leader, which has read the last batch before it was lost.
func TestRemedyForTheLossOfTheLastSchema(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFullCluster(t, newBucket(), 3)
		defer c.close()
		kept := c.nodes[1].registry().register("kept", 1)
		c.awaitUploaded("_schemas", 1)
		c.setTopicConfigs("_schemas", "remote.upload.interval.ms=3600000")
		lost := c.nodes[1].registry().register("lost", 2)
		c.leader("_schemas", 0).damageBatches("_schemas", containing("lost")) // the only replica
		c.expectCommand(0, "scrub _schemas --accept-loss", "given up")
		n := c.nodes[c.leader("_schemas", 0).id%3+1]
		require.NoError(t, n.stop())
		require.NoError(t, n.start())
		time.Sleep(15 * time.Second)
		n.registry().wantSchema(kept, 1)
		require.Greater(t, n.registry().register("later", 3), lost)
	})
}

func TestRemedyForRecordsThatWereSetAside(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		s := original.backUp()
		defer s.close()
		original.write(1)
		original.settle()
		original.close()
		s.startWithoutStore()
		s.write(2)
		s.setStoreAway(false)
		s.awaitHealthSays("--keep tier")
		s.expectCommand(0, "tier take-over --keep tier")
		s.awaitHealthSays(".truncated.log")
		s.awaitInSync()

		for _, n := range s.running() {
			for _, path := range n.pathsIn("/data", ".truncated.log") {
				if records := s.dumpedRecords(n.disk, path); strings.Contains(path, "state-0") {
					s.appendRecords("state", records...)
				} else {
					require.Equal(t, []string{"k2=2", "aborted=1"}, records)
					s.writeEvent(records[0])
				}
				require.NoError(t, n.disk.Remove(path))
			}
		}
		s.rounds = []int{0, 1, 2}
		s.settle()
		time.Sleep(time.Minute)
		_, health := s.commandLine("health")
		require.NotContains(t, health, ".truncated.log")
	})
}

// The disks and the manifest go back by one upload, and the cluster uses its offsets again before it sees the store.
func TestRemedyForAnOutdatedManifestAfterOffsetsWereUsedAgain(t *testing.T) {
	for _, regainStore := range []func(*story){(*story).crashAll, func(s *story) { s.close(); s.startAll() }} {
		runStory(t, func(t *testing.T, original *story) {
			early, s := original.storedManifest("events"), original.backUp()
			defer s.close()
			original.inOneUpload(func() { original.writeEvent("k1=1") })
			original.awaitUploaded("events", 8)
			original.close()
			spoiledManifests["rolled back"](t, s.bucket, early)
			s.startWithoutStore()
			s.write(2)
			regainStore(s)
			s.awaitHealthSays("--rewrite-manifests")
			s.expectCommand(0, "tier check events --rewrite-manifests")
			time.Sleep(10 * time.Second)
			s.expectCommand(1, "health", "--keep log")
			s.expectCommand(0, "tier take-over --keep log")
			s.settle()
			require.Equal(t, []string{"k1=1", "aborted=1"}, s.dumpedObject(s.bucket.Keys("set-aside/")[0]))
		})
	}
}

// With snapshots of running nodes, the object after the manifest's end looks like an interrupted upload.
func TestRemedyForAnUnexplainedObject(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		early, snapshots := s.storedManifest("events"), map[*clusterNode]*memfs.FS{}
		for _, n := range s.running() {
			snapshots[n] = n.disk.CrashClone(1, 100)
		}
		s.inOneUpload(func() { s.writeEvent("k1=1") })
		s.awaitUploaded("events", 8)
		key := s.storedManifest("events").From(4)[0].Key(early.Partition)
		for n, disk := range snapshots {
			n.kill(1, 0)
			n.disk = disk
		}
		spoiledManifests["rolled back"](t, s.bucket, early)
		s.startAll()
		s.expectCommand(0, "health --wait 1m")
		s.write(2)
		s.settle()
		time.Sleep(10 * time.Second)
		s.expectCommand(0, "tier check", "unexplained "+key, "were given to other records")

		require.Equal(t, []string{"k1=1", "aborted=1"}, s.dumpedObject(key))
		require.NoError(t, s.bucket.Delete(t.Context(), []string{key}))
		s.write(1)
		s.settle()
	})
}

func TestRemedyThatGivesUpTheTierThatATopicGotLater(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.appendRecords("plain", "a=1")
		s := original.backUp()
		defer s.close()
		original.awaitInSync()
		original.setTopicConfigs("plain", "remote.storage.enable=true", uploadSoon)
		original.appendRecords("plain", "b=2")
		time.Sleep(3 * time.Second)
		prefix := manifest.TopicPrefix(original.storedManifest("plain").Partition.Topic)
		original.close()
		s.startAll()
		s.awaitHealthSays("To give those up, delete " + prefix)
		s.expectCommand(1, "produce plain", "kbroker health shows what to do")
		require.NoError(t, s.bucket.Delete(t.Context(), s.bucket.Keys(prefix)))
		s.expectCommand(0, "health --wait 1m")
		s.appendRecords("plain", "c=3")
		s.setTopicConfigs("plain", "remote.storage.enable=true", uploadSoon, dropSoon)
		s.awaitLocalStart("plain", 2, s.running()...)
		require.Equal(t, []string{"0 a=1", "1 c=3"}, s.committedRecords("plain"))
		s.settle()
	})
}

// One transaction hangs, and the producer of another has stalled. The round after them is hidden until both are aborted.
func TestRemediesForOpenTransactions(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		s.expectCommand(0, "config alter broker default --set transaction.partition.verification.enable=false")
		s.writeOrphanTransaction("events")
		x := s.txn("state")
		defer x.cl.Close()
		x.write("k0=aborted")
		s.write(1)
		time.Sleep(5 * time.Second)
		s.follow(s.expectCommand(1, "transaction abort --topic state --partition 0 --start-offset 4"), `transaction abort \w+`)
		require.Error(t, x.cl.EndTransaction(t.Context(), kgo.TryCommit))
		require.NotContains(t, s.serves(s.leader("events", 0), "events", kgo.ReadCommitted()).values, "k1")
		s.follow(s.expectCommand(0, "transaction hanging --older-than 0"), `transaction abort .*`)
		s.extraMarkers++
		s.settle()
	})
}

// Disks and store have gone back together. Later, while the cluster runs, the store gets the abandoned history again. That is as long
// as the log, and its manifest has no lower generation, so only the leader epoch shows the difference.
func TestRemedyForAStoreWithAnAbandonedHistory(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		s := original.backUp()
		defer s.close()
		s.bucket = original.bucket.Clone()
		original.uploadEach("events", "a=1", "b=1", "c=1", "d=1")
		time.Sleep(10 * time.Second)
		prefix := manifest.TopicPrefix(original.storedManifest("events").Partition.Topic)
		original.close()

		s.startAll()
		s.restartAllWith()
		s.inOneUpload(func() { s.write(1) })
		s.settle()
		newest := s.bucket.Clone()
		s.replaceObjects(prefix, original.bucket)
		s.write(2)
		time.Sleep(10 * time.Second)
		s.expectCommand(1, "health", "Put the newest objects and manifests back", "kbroker tier check TOPIC --rewrite-manifests")
		s.replaceObjects(prefix, newest)
		s.expectCommand(0, "tier check events --rewrite-manifests", "1 manifest rewritten") // The brokers have seen a higher generation.
		s.expectCommand(0, "health --wait 2m")
		s.settle()
	})
}

func (s *story) replaceObjects(prefix string, from *memstore.Store) {
	synctest.Wait()
	require.NoError(s, s.bucket.Delete(s.Context(), s.bucket.Keys(prefix)))
	for _, key := range from.Keys(prefix) {
		putInto(s.T, s.bucket, key, from.Content(key))
	}
}
