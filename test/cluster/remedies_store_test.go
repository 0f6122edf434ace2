package cluster

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

func TestRemediesForTheStore(t *testing.T) {
	followEach(t, map[string]func(*story){
		"a deleted topic":                 restoreDeletedTopics,
		"bad manifests":                   rewriteBadManifests,
		"a follower has the lost object":  electTheReplicaWithTheRecords,
		"a hole is given up":              giveUpAHole,
		"a download meets a hole":         inTurn(putBackWhatADownloadLacks, interruptDownloads),
		"a move to an empty store":        func(s *story) { moveToAnEmptyStore(s, "") },
		"a long outage":                   endALongOutage,
		"a lost store":                    discardALostStore,
		"a deleted tier is put back":      putADeletedTierBack,
		"a deleted tier is left for good": discardADeletedTier,
		"an older copy of the store":      func(s *story) { putTheNewestObjectsBack(s, false) },
		"an older copy is rewritten":      func(s *story) { putTheNewestObjectsBack(s, true) },
		"no bucket":                       func(s *story) { endARefusal(s, objectstore.ErrNoBucket, "Mount the volume") },
		"no credentials":                  func(s *story) { endARefusal(s, objectstore.ErrDenied, "Give the broker credentials") },
		"no right to the KMS key": func(s *story) {
			endARefusal(s, refusalOfS3("AccessDenied", "kms:Decrypt"), "need kms:GenerateDataKey and kms:Decrypt")
		},
		"archived objects":                 bringArchivedObjectsBack,
		"a log start in doubt":             startTheReplicaWithTheFirstRecords,
		"a replica that is given up":       removeTheReplicaWithTheFirstRecords,
		"a bad cache directory":            repairTheCacheDirectory,
		"no give-up of an intact object":   keepAnObjectThatIsBack,
		"no give-up of a leader's records": keepWhatTheLeaderHas,
	})
}

const (
	giveUpMissing = "tier check events state --verify --give-up-missing"
	tierAgain     = "topic alter TOPIC --config remote.storage.enable=true --config " + dropSoon + " --config " + uploadSoon
)

// loseObjectsWith deletes the live objects of the tiered topics that contain a text. It returns a store that has them.
func (s *story) loseObjectsWith(text string) *memstore.Store {
	s.Helper()
	lost := memstore.New()
	for _, topic := range tieredOfStory {
		m := s.storedManifest(topic)
		for _, o := range m.Objects {
			if content := s.bucket.Content(o.Key(m.Partition)); bytes.Contains(content, []byte(text)) {
				putInto(s.T, lost, o.Key(m.Partition), content)
			}
		}
	}
	require.Len(s, lost.Keys(""), len(tieredOfStory))
	require.NoError(s, s.bucket.Delete(s.Context(), lost.Keys("")))
	return lost
}

func (s *story) putBack(saved *memstore.Store) {
	for _, key := range saved.Keys(manifest.TopicsPrefix) {
		putInto(s.T, s.bucket, key, saved.Content(key))
	}
}

// keepOnDisks brings all records back to the disks, and uploads them to a new tier.
func (s *story) keepOnDisks() {
	s.onTiered("tier leave TOPIC")
	s.onTiered("topic alter TOPIC --config remote.storage.enable=true --config local.retention.ms=-2 --config " + uploadSoon)
	for _, topic := range tieredOfStory {
		s.awaitUploaded(topic, 8)
	}
}

func restoreDeletedTopics(s *story) {
	s.expectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=3d")
	s.settle()
	s.onTiered("topic delete TOPIC")
	s.expectCommand(0, "tier backups", tieredOfStory...)
	s.expectCommand(2, "tier restore", "give either the names of topics or --all")
	s.onTiered("tier restore TOPIC")
}

func rewriteBadManifests(s *story) {
	early := []*manifest.Manifest{s.storedManifest("events"), s.storedManifest("state")}
	s.settle()
	for _, how := range []string{"lost", "damaged", "rolled back"} {
		for _, m := range early {
			spoiledManifests[how](s.T, s.bucket, m)
		}
		s.crashAll()
		s.awaitHealthSays("kbroker tier check TOPIC --rewrite-manifests")
		time.Sleep(5 * time.Second) // Both partitions have a leader by then.
		s.onTiered("tier check TOPIC --rewrite-manifests", "1 manifest rewritten")
		s.check()
	}
}

// Broker 4 cannot verify the upload, so it keeps its segments.
func electTheReplicaWithTheRecords(s *story) {
	s.assignTo("3,4")
	s.settle()
	s.setTopicConfigs("state", "min.compaction.lag.ms=3600000")
	s.nodes[4].store.SetAway(true)
	s.write(222)
	for _, topic := range tieredOfStory {
		s.awaitLocalStart(topic, 12, s.nodes[3])
	}
	s.loseObjectsWith("k222")
	s.nodes[4].store.SetAway(false)
	s.expectCommand(1, giveUpMissing, "broker 4 has more of the records; make it the leader")
	require.NoError(s, s.nodes[4].stop())
	s.expectCommand(1, giveUpMissing, "broker 4 may have the records; start it")
	require.NoError(s, s.nodes[4].start())
	s.awaitInSync()
	s.assignTo("4,3")
	s.setTopicConfigs("state", "min.compaction.lag.ms=0")
}

// Compaction stops at the hole, and goes on once that is given up.
func giveUpAHole(s *story) {
	s.settle()
	s.setTopicConfigs("state", "min.compaction.lag.ms=3600000")
	s.writeDoomed()
	time.Sleep(10 * time.Second)
	s.loseObjectsWith(doomedKey)
	s.setTopicConfigs("state", "min.compaction.lag.ms=0")
	s.write(2)
	s.awaitHealthSays("--give-up-missing")
	require.NoError(s, s.nodes[4].stop())
	s.expectCommand(1, giveUpMissing, "remove it from the replicas")
	s.assignTo("1,2,3")
	s.expectCommand(0, giveUpMissing, "between the offsets 8 and 8", "on a compacted topic")
	require.NoError(s, s.nodes[4].start())
	s.await("compaction", func() bool { return s.storedManifest("state").Compaction.CleanUpTo == 13 })
	s.expectCommand(0, "health --wait 1m")
}

func putBackWhatADownloadLacks(s *story) {
	s.write(222)
	s.settle()
	lost := s.loseObjectsWith("k222")
	s.onTiered("tier leave TOPIC --no-wait")
	time.Sleep(10 * time.Second)
	s.onTiered("tier leave TOPIC --no-wait", "kbroker tier check --verify")
	s.expectCommand(1, "tier check --verify", "missing", "kbroker health says what to do")
	s.expectCommand(1, "health", "put the objects back")
	s.putBack(lost)
	s.onTiered("tier leave TOPIC", leftTheTier)
	s.check()
	s.onTiered(tierAgain)
}

// The operator stops waiting for two downloads, and cancels one of them.
func interruptDownloads(s *story) {
	s.settle()
	s.setStoreAway(true)
	interrupt := func(topic string) string {
		ctx, cancel := context.WithCancel(s.Context())
		defer cancel()
		time.AfterFunc(3*time.Second, cancel)
		_, output := s.commandLineIn(ctx, "tier leave "+topic)
		require.Contains(s, output, "the download goes on")
		return output
	}
	s.follow(interrupt("events"), `tier leave \w+ --cancel`, "stays in tiered storage")
	state := s.storedManifest("state").Partition.Topic
	interrupt("state")
	s.setStoreAway(false)
	s.awaitOnlyFence(state)
	s.check()
	s.mustRun("tier check events --verify")
	uploadAgain(s)
}

func moveToAnEmptyStore(s *story, flags string) {
	s.onTiered("tier leave TOPIC"+flags, leftTheTier)
	s.expectCommand(0, "tier leave "+model.SchemasTopic+flags, leftTheTier)
	s.check()
	s.close()
	previous, awaitWarning := s.bucket, s.watchLog()
	s.bucket, s.settings = newBucket(), append(slices.Clone(s.settings), "remote.log.storage.url=file:///other")
	s.startAll()
	awaitWarning("delete what remains there by hand")
	require.NoError(s, previous.Delete(s.Context(), previous.Keys("")))
	s.expectCommand(0, "health --wait 1m")
	s.onTiered(tierAgain)
}

func endALongOutage(s *story) {
	s.setStoreAway(true)
	s.write(2)
	s.awaitHealthSays("Fix the cause; kbroker tier describe")
	s.onTiered("tier describe TOPIC", "the store is unavailable")
	s.setStoreAway(false)
}

func discardALostStore(s *story) {
	s.keepOnDisks()
	s.close()
	s.bucket = newBucket()
	s.startAll()
	s.awaitInSync()
	s.awaitHealthSays("first run kbroker tier leave")
	s.mustRun("tier leave events --no-wait")
	time.Sleep(5 * time.Second)
	s.expectCommand(0, "tier leave events --no-wait", "run kbroker tier leave events --discard")
	moveToAnEmptyStore(s, " --discard --accept-loss")
}

// undoDeletion deletes the tiered topics with their objects, and restores the disks from before. It returns the store of that time.
func (s *story) undoDeletion() *memstore.Store {
	restored := s.backUp()
	s.check()
	saved := s.bucket.Clone()
	for _, topic := range tieredOfStory {
		id := s.storedManifest(topic).Partition.Topic
		s.expectCommand(0, "topic delete "+topic)
		s.awaitOnlyFence(id)
	}
	s.close()
	for id, n := range s.nodes {
		n.disk = restored.nodes[id].disk
	}
	s.startAll()
	s.awaitHealthSays("Put the objects back into the store, or take the topic out of the tier")
	return saved
}

func putADeletedTierBack(s *story) { s.putBack(s.undoDeletion()) }

func discardADeletedTier(s *story) {
	s.keepOnDisks()
	s.undoDeletion()
	s.onTiered("tier leave TOPIC --discard --accept-loss", leftTheTier)
	s.check()
	s.onTiered(tierAgain)
}

func (n *clusterNode) refuseStore(refusal error) {
	n.store.SetHook(func(memstore.Request) memstore.Fault { return memstore.Fault{Err: refusal} })
}

func endARefusal(s *story, refusal error, remedy string) {
	for _, n := range s.running() {
		n.refuseStore(refusal)
	}
	s.write(2)
	s.awaitHealthSays(remedy)
	require.NotContains(s, s.expectCommand(2, giveUpMissing, "could not be checked"), "given up")
	for _, n := range s.running() {
		n.store.SetHook(nil)
	}
	s.expectCommand(0, "health --wait 2m")
}

// An archived object is never given up, and a waiting consumer goes on once it can be read again.
func bringArchivedObjectsBack(s *story) {
	s.settle()
	m, archived := s.storedManifest("events"), refusalOfS3("InvalidObjectState", "archived")
	key := m.Objects[0].Key(m.Partition)
	s.close() // It empties the caches.
	s.startAll()
	s.awaitInSync()
	for _, n := range s.running() {
		n.store.SetHook(func(r memstore.Request) (f memstore.Fault) {
			if r.Op == objectstore.OpGet && r.Key == key {
				f.Err = archived
			}
			return f
		})
	}
	cl := s.client(kgo.ConsumeTopics("events"))
	defer cl.Close()
	s.awaitHealthSays("the object is archived")
	require.NotContains(s, s.expectCommand(2, giveUpMissing, "restore it with RestoreObject, copy it onto itself"), "given up")
	putInto(s.T, s.bucket, key, s.bucket.Content(key)) // The copy has another version and time.
	for _, n := range s.running() {
		n.store.SetHook(nil)
	}
	require.Equal(s, "k0", string(cl.PollFetches(s.Context()).Records()[0].Key))
	s.mustRun("health --wait 2m")
}

// A tier is discarded while the only disk with its records is away. The next tier waits for that disk.
func leaveTheLogStartInDoubt(s *story) {
	n, tierPlain := s.nodes[4], strings.ReplaceAll(tierAgain, "TOPIC", "plain")
	s.mustRun("reassign start plain:0=3,2,4")
	s.appendRecords("plain", "a=1")
	require.NoError(s, n.stop())
	s.mustRun(tierPlain)
	s.awaitLocalStart("plain", 1, s.nodes[2], s.nodes[3])
	m := s.storedManifest("plain")
	require.NoError(s, s.bucket.Delete(s.Context(), []string{m.Objects[0].Key(m.Partition)}))
	s.mustRun("tier leave plain --discard --accept-loss")
	s.mustRun(tierPlain)
	s.appendRecords("plain", "b=2")
	time.Sleep(65 * time.Second)
	s.expectCommand(1, "health", "start or remove those that are offline")
}

func removeTheReplicaWithTheFirstRecords(s *story) {
	leaveTheLogStartInDoubt(s)
	s.mustRun("reassign start plain:0=3,2")
	s.awaitLocalStart("plain", 2, s.replicasOf("plain")...)
	require.NoError(s, s.nodes[4].start())
	require.Equal(s, []string{"1 b=2"}, s.servesFrom(s.leader("plain", 0), "plain", kgo.ReadCommitted(), 1).records)
}

func startTheReplicaWithTheFirstRecords(s *story) {
	leaveTheLogStartInDoubt(s)
	require.NoError(s, s.nodes[4].start())
	s.awaitLocalStart("plain", 2, s.replicasOf("plain")...)
	require.Equal(s, []string{"0 a=1", "1 b=2"}, s.committedRecords("plain"))
}

// A file is where the directory should be. Broker 3 gets another directory, and on broker 4 the file is removed.
func repairTheCacheDirectory(s *story) {
	restart := func(n *clusterNode, dir string) {
		require.NoError(s, n.stop())
		require.NoError(s, n.start("remote.log.cache.dir="+dir))
		s.check()
	}
	for _, n := range s.running()[2:] {
		require.NoError(s, vfs.WriteFileAtomic(n.disk, "/cache", nil))
		restart(n, "/cache")
	}
	s.expectCommand(0, "health", "broker 3 cannot use /cache", "broker 4 cannot use /cache", "choose another with remote.log.cache.dir")
	restart(s.nodes[3], "/other")
	require.NoError(s, s.nodes[4].disk.Remove("/cache"))
	time.Sleep(time.Minute)
	s.write(2)
	s.settle()
	require.NotContains(s, s.expectCommand(0, "health"), "cache")
	require.NotEmpty(s, s.nodes[3].pathsIn("/other/kbroker-cache-3", ""))
	require.NotEmpty(s, s.nodes[4].pathsIn("/cache/kbroker-cache-4", ""))
}

// The object is put back after the check has missed it, just before the leader tries to read it.
func keepAnObjectThatIsBack(s *story) {
	s.write(222)
	s.settle()
	lost := s.loseObjectsWith("k222")
	s.leader("events", 0).store.SetHook(func(r memstore.Request) memstore.Fault {
		if r.Op == objectstore.OpGet && lost.Content(r.Key) != nil {
			s.putBack(lost)
		}
		return memstore.Fault{}
	})
	s.expectCommand(1, "tier check events --give-up-missing", "giving it up has failed", "the object is intact")
	s.leader("events", 0).store.SetHook(nil)
}

func keepWhatTheLeaderHas(s *story) {
	s.onTiered("topic alter TOPIC --config local.retention.ms=-2 --config min.compaction.lag.ms=3600000")
	s.write(222)
	time.Sleep(5 * time.Second)
	s.loseObjectsWith("k222")
	s.expectCommand(1, giveUpMissing, "giving it up has failed", "the leader has the records")
	time.Sleep(5 * time.Second)
	s.expectCommand(0, "tier check --verify")
	s.onTiered(tierAgain + " --config min.compaction.lag.ms=0")
}

// Broker 4 begins above the tier without having seen the manifest, and then leads with an older copy of the store.
func putTheNewestObjectsBack(s *story, rewrite bool) {
	s.assignTo("3")
	s.settle()
	older := s.bucket.Clone()
	s.write(2)
	s.settle()
	s.nodes[4].store.SetAway(true)
	s.assignTo("4")
	newest := s.bucket.Clone()
	require.NoError(s, s.bucket.Delete(s.Context(), s.bucket.Keys(manifest.TopicsPrefix)))
	s.putBack(older)
	s.nodes[4].store.SetAway(false)
	s.write(4)
	time.Sleep(20 * time.Second)
	s.expectCommand(1, "health", "is an older manifest", "--rewrite-manifests")
	if !rewrite {
		s.putBack(newest)
		return
	}
	const rewriteBoth = "tier check events state --rewrite-manifests"
	s.expectCommand(1, rewriteBoth, "missing")
	time.Sleep(20 * time.Second)
	s.expectCommand(1, "health", "put the objects back")
	s.putBack(newest)
	s.expectCommand(0, rewriteBoth)
}
