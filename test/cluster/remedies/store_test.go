package remedies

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
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRemediesForTheStore(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){
		"a deleted topic":                 restoreDeletedTopics,
		"bad manifests":                   rewriteBadManifests,
		"a follower has the lost object":  electTheReplicaWithTheRecords,
		"a hole is given up":              giveUpAHole,
		"a download meets a hole":         harness.InTurn(putBackWhatADownloadLacks, interruptDownloads),
		"a move to an empty store":        func(s *harness.Story) { moveToAnEmptyStore(s, "") },
		"a long outage":                   endALongOutage,
		"a lost store":                    discardALostStore,
		"a deleted tier is put back":      putADeletedTierBack,
		"a deleted tier is left for good": discardADeletedTier,
		"an older copy of the store":      func(s *harness.Story) { putTheNewestObjectsBack(s, false) },
		"an older copy is rewritten":      func(s *harness.Story) { putTheNewestObjectsBack(s, true) },
		"no bucket":                       func(s *harness.Story) { endARefusal(s, objectstore.ErrNoBucket, "Mount the volume") },
		"no credentials":                  func(s *harness.Story) { endARefusal(s, objectstore.ErrDenied, "Give the broker credentials") },
		"no right to the KMS key": func(s *harness.Story) {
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

// loseObjectsWith deletes the live objects of the tiered topics that contain a text. It returns a store that has them.
func loseObjectsWith(s *harness.Story, text string) *memstore.Store {
	s.Helper()
	lost := memstore.New()
	for _, topic := range harness.TieredOfStory {
		m := s.StoredManifest(topic)
		for _, o := range m.Objects {
			if content := s.Bucket.Content(o.Key(m.Partition)); bytes.Contains(content, []byte(text)) {
				harness.PutInto(s.T, lost, o.Key(m.Partition), content)
			}
		}
	}
	require.Len(s, lost.Keys(""), len(harness.TieredOfStory))
	require.NoError(s, s.Bucket.Delete(s.Context(), lost.Keys("")))
	return lost
}

func putBack(s *harness.Story, saved *memstore.Store) {
	for _, key := range saved.Keys(manifest.TopicsPrefix) {
		harness.PutInto(s.T, s.Bucket, key, saved.Content(key))
	}
}

// keepOnDisks brings all records back to the disks, and uploads them to a new tier.
func keepOnDisks(s *harness.Story) {
	s.OnTiered("tier leave TOPIC")
	s.OnTiered("topic alter TOPIC --config remote.storage.enable=true --config local.retention.ms=-2 --config " + harness.UploadSoon)
	for _, topic := range harness.TieredOfStory {
		s.AwaitUploaded(topic, 8)
	}
}

func restoreDeletedTopics(s *harness.Story) {
	s.ExpectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=3d")
	s.Settle()
	s.OnTiered("topic delete TOPIC")
	s.ExpectCommand(0, "tier backups", harness.TieredOfStory...)
	s.ExpectCommand(2, "tier restore", "give either the names of topics or --all")
	s.OnTiered("tier restore TOPIC")
}

func rewriteBadManifests(s *harness.Story) {
	early := []*manifest.Manifest{s.StoredManifest("events"), s.StoredManifest("state")}
	s.Settle()
	for _, how := range []string{"lost", "damaged", "rolled back"} {
		for _, m := range early {
			harness.SpoiledManifests[how](s.T, s.Bucket, m)
		}
		s.CrashAll()
		s.AwaitFinding("tier-manifest-unusable", "kbroker tier check TOPIC --rewrite-manifests")
		time.Sleep(5 * time.Second) // Both partitions have a leader by then.
		s.OnTiered("tier check TOPIC --rewrite-manifests", "1 manifest rewritten")
		s.Check()
	}
}

// Broker 4 cannot verify the upload, so it keeps its segments.
func electTheReplicaWithTheRecords(s *harness.Story) {
	s.AssignTo("3,4")
	s.Settle()
	s.SetTopicConfigs("state", "min.compaction.lag.ms=3600000")
	s.Nodes[4].Store.SetAway(true)
	s.Write(222)
	for _, topic := range harness.TieredOfStory {
		s.AwaitLocalStart(topic, 12, s.Nodes[3])
	}
	loseObjectsWith(s, "k222")
	s.Nodes[4].Store.SetAway(false)
	s.ExpectCommand(1, harness.GiveUpMissing, "broker 4 has more of the records; make it the leader")
	require.NoError(s, s.Nodes[4].Stop())
	s.ExpectCommand(1, harness.GiveUpMissing, "broker 4 may have the records, but has not answered")
	require.NoError(s, s.Nodes[4].Start())
	s.AwaitInSync()
	s.AssignTo("4,3")
	s.SetTopicConfigs("state", "min.compaction.lag.ms=0")
}

// Compaction stops at the hole, and goes on once that is given up.
func giveUpAHole(s *harness.Story) {
	s.Settle()
	s.SetTopicConfigs("state", "min.compaction.lag.ms=3600000")
	writeDoomed(s)
	time.Sleep(10 * time.Second)
	loseObjectsWith(s, harness.DoomedKey)
	s.SetTopicConfigs("state", "min.compaction.lag.ms=0")
	s.Write(2)
	s.AwaitFinding("tier-objects-damaged", "--give-up-missing")
	require.NoError(s, s.Nodes[4].Stop())
	s.ExpectCommand(1, harness.GiveUpMissing, "remove it from the replicas")
	s.AssignTo("1,2,3")
	s.ExpectCommand(0, harness.GiveUpMissing, "between the offsets 8 and 8", "on a compacted topic")
	require.NoError(s, s.Nodes[4].Start())
	s.Await("compaction", func() bool { return s.StoredManifest("state").Compaction.CleanUpTo == 13 })
	s.ExpectCommand(0, "health --wait 1m")
}

func putBackWhatADownloadLacks(s *harness.Story) {
	s.Write(222)
	s.Settle()
	lost := loseObjectsWith(s, "k222")
	s.OnTiered("tier leave TOPIC --no-wait")
	time.Sleep(10 * time.Second)
	s.OnTiered("tier leave TOPIC --no-wait", "kbroker tier check --verify")
	s.ExpectCommand(1, "tier check --verify", "missing", "kbroker health says what to do")
	s.ExpectFinding(1, "tier-objects-damaged")
	putBack(s, lost)
	s.OnTiered("tier leave TOPIC", harness.LeftTheTier)
	s.Check()
	s.OnTiered(harness.TierAgain)
}

// The operator stops waiting for two downloads, and cancels one of them.
func interruptDownloads(s *harness.Story) {
	s.Settle()
	s.SetStoreAway(true)
	interrupt := func(topic string) string {
		ctx, cancel := context.WithCancel(s.Context())
		defer cancel()
		time.AfterFunc(3*time.Second, cancel)
		_, output := s.CommandLineIn(ctx, "tier leave "+topic)
		require.Contains(s, output, "the download goes on")
		return output
	}
	s.Follow(interrupt("events"), `tier leave \w+ --cancel`, "stays in tiered storage")
	state := s.StoredManifest("state").Partition.Topic
	interrupt("state")
	s.SetStoreAway(false)
	s.AwaitOnlyFence(state)
	s.Check()
	s.MustRun("tier check events --verify")
	harness.UploadAgain(s)
}

func moveToAnEmptyStore(s *harness.Story, flags string) {
	s.OnTiered("tier leave TOPIC"+flags, harness.LeftTheTier)
	s.ExpectCommand(0, "tier leave "+model.SchemasTopic+flags, harness.LeftTheTier)
	s.Check()
	s.Close()
	previous, awaitWarning := s.Bucket, s.WatchLog()
	s.Bucket, s.Settings = harness.NewBucket(), append(slices.Clone(s.Settings), "remote.log.storage.url=file:///other")
	s.StartAll()
	awaitWarning("delete what remains there by hand")
	require.NoError(s, previous.Delete(s.Context(), previous.Keys("")))
	s.ExpectCommand(0, "health --wait 1m")
	s.OnTiered(harness.TierAgain)
}

func endALongOutage(s *harness.Story) {
	s.SetStoreAway(true)
	s.Write(2)
	s.AwaitFinding("tier-upload-failing", "kbroker tier describe")
	s.OnTiered("tier describe TOPIC", "the bucket is unavailable")
	s.SetStoreAway(false)
}

func discardALostStore(s *harness.Story) {
	keepOnDisks(s)
	s.Close()
	s.Bucket = harness.NewBucket()
	s.StartAll()
	s.AwaitInSync()
	s.AwaitFinding("tier-store-unusable", "kbroker tier leave")
	s.MustRun("tier leave events --no-wait")
	time.Sleep(5 * time.Second)
	s.ExpectCommand(0, "tier leave events --no-wait", "run kbroker tier leave events --discard")
	moveToAnEmptyStore(s, " --discard --accept-loss")
}

// undoDeletion deletes the tiered topics with their objects, and restores the disks from before. It returns the store of that time.
func undoDeletion(s *harness.Story) *memstore.Store {
	restored := s.BackUp()
	s.Check()
	saved := s.Bucket.Clone()
	for _, topic := range harness.TieredOfStory {
		id := s.StoredManifest(topic).Partition.Topic
		s.ExpectCommand(0, "topic delete "+topic)
		s.AwaitOnlyFence(id)
	}
	s.Close()
	for id, n := range s.Nodes {
		n.Disk = restored.Nodes[id].Disk
	}
	s.StartAll()
	s.AwaitFinding("tier-deleted")
	return saved
}

func putADeletedTierBack(s *harness.Story) { putBack(s, undoDeletion(s)) }

func discardADeletedTier(s *harness.Story) {
	keepOnDisks(s)
	undoDeletion(s)
	s.OnTiered("tier leave TOPIC --discard --accept-loss", harness.LeftTheTier)
	s.Check()
	s.OnTiered(harness.TierAgain)
}

func refuseStore(n *harness.Node, refusal error) {
	n.Store.SetHook(func(memstore.Request) memstore.Fault { return memstore.Fault{Err: refusal} })
}

func endARefusal(s *harness.Story, refusal error, remedy string) {
	for _, n := range s.Running() {
		refuseStore(n, refusal)
	}
	s.Write(2)
	s.AwaitFinding("tier-store-unusable", remedy)
	require.NotContains(s, s.ExpectCommand(2, harness.GiveUpMissing, "could not be checked"), "given up")
	for _, n := range s.Running() {
		n.Store.SetHook(nil)
	}
	s.ExpectCommand(0, "health --wait 2m")
}

// An archived object is never given up, and a waiting consumer goes on once it can be read again.
func bringArchivedObjectsBack(s *harness.Story) {
	s.Settle()
	m, archived := s.StoredManifest("events"), refusalOfS3("InvalidObjectState", "archived")
	key := m.Objects[0].Key(m.Partition)
	s.Close() // It empties the caches.
	s.StartAll()
	s.AwaitInSync()
	for _, n := range s.Running() {
		n.Store.SetHook(func(r memstore.Request) (f memstore.Fault) {
			if r.Op == objectstore.OpGet && r.Key == key {
				f.Err = archived
			}
			return f
		})
	}
	cl := s.Client(kgo.ConsumeTopics("events"))
	defer cl.Close()
	s.AwaitFinding("tier-read-failing", "archived")
	require.NotContains(s, s.ExpectCommand(2, harness.GiveUpMissing, "restore it with RestoreObject, copy it onto itself"), "given up")
	harness.PutInto(s.T, s.Bucket, key, s.Bucket.Content(key)) // The copy has another version and time.
	for _, n := range s.Running() {
		n.Store.SetHook(nil)
	}
	require.Equal(s, "k0", string(cl.PollFetches(s.Context()).Records()[0].Key))
	s.MustRun("health --wait 2m")
}

// A tier is discarded while the only disk with its records is away. The next tier waits for that disk.
func leaveTheLogStartInDoubt(s *harness.Story) {
	n, tierPlain := s.Nodes[4], strings.ReplaceAll(harness.TierAgain, "TOPIC", "plain")
	s.MustRun("reassign start plain:0=3,2,4")
	s.AppendRecords("plain", "a=1")
	require.NoError(s, n.Stop())
	s.MustRun(tierPlain)
	s.AwaitLocalStart("plain", 1, s.Nodes[2], s.Nodes[3])
	m := s.StoredManifest("plain")
	require.NoError(s, s.Bucket.Delete(s.Context(), []string{m.Objects[0].Key(m.Partition)}))
	s.MustRun("tier leave plain --discard --accept-loss")
	s.MustRun(tierPlain)
	s.AppendRecords("plain", "b=2")
	time.Sleep(65 * time.Second)
	s.ExpectFinding(1, "tier-upload-failing", "start or remove those that are offline")
}

func removeTheReplicaWithTheFirstRecords(s *harness.Story) {
	leaveTheLogStartInDoubt(s)
	s.MustRun("reassign start plain:0=3,2")
	s.AwaitLocalStart("plain", 2, s.ReplicasOf("plain")...)
	require.NoError(s, s.Nodes[4].Start())
	require.Equal(s, []string{"1 b=2"}, s.ServesFrom(s.Leader("plain", 0), "plain", kgo.ReadCommitted(), 1).Records)
}

func startTheReplicaWithTheFirstRecords(s *harness.Story) {
	leaveTheLogStartInDoubt(s)
	require.NoError(s, s.Nodes[4].Start())
	s.AwaitLocalStart("plain", 2, s.ReplicasOf("plain")...)
	require.Equal(s, []string{"0 a=1", "1 b=2"}, s.CommittedRecords("plain"))
}

// A file is where the directory should be. Broker 3 gets another directory, and on broker 4 the file is removed.
func repairTheCacheDirectory(s *harness.Story) {
	restart := func(n *harness.Node, dir string) {
		require.NoError(s, n.Stop())
		require.NoError(s, n.Start("remote.log.cache.dir="+dir))
		s.Check()
	}
	for _, n := range s.Running()[2:] {
		require.NoError(s, vfs.WriteFileAtomic(n.Disk, "/cache", nil))
		restart(n, "/cache")
	}
	s.ExpectFinding(0, "tier-cache-unusable", "broker 3", "broker 4", "/cache", "remote.log.cache.dir")
	restart(s.Nodes[3], "/other")
	require.NoError(s, s.Nodes[4].Disk.Remove("/cache"))
	time.Sleep(time.Minute)
	s.Write(2)
	s.Settle()
	s.ExpectHealthyWithout("tier-cache-unusable")
	require.NotEmpty(s, s.Nodes[3].PathsIn("/other/kbroker-cache-3", ""))
	require.NotEmpty(s, s.Nodes[4].PathsIn("/cache/kbroker-cache-4", ""))
}

// The object is put back after the check has missed it, just before the leader tries to read it.
func keepAnObjectThatIsBack(s *harness.Story) {
	s.Write(222)
	s.Settle()
	lost := loseObjectsWith(s, "k222")
	s.Leader("events", 0).Store.SetHook(func(r memstore.Request) memstore.Fault {
		if r.Op == objectstore.OpGet && lost.Content(r.Key) != nil {
			putBack(s, lost)
		}
		return memstore.Fault{}
	})
	s.ExpectCommand(1, "tier check events --give-up-missing", "giving it up has failed", "the object is intact")
	s.Leader("events", 0).Store.SetHook(nil)
}

func keepWhatTheLeaderHas(s *harness.Story) {
	s.OnTiered("topic alter TOPIC --config local.retention.ms=-2 --config min.compaction.lag.ms=3600000")
	s.Write(222)
	time.Sleep(5 * time.Second)
	loseObjectsWith(s, "k222")
	s.ExpectCommand(1, harness.GiveUpMissing, "giving it up has failed", "the leader has the records")
	time.Sleep(5 * time.Second)
	s.ExpectCommand(0, "tier check --verify")
	s.OnTiered(harness.TierAgain + " --config min.compaction.lag.ms=0")
}

// Broker 4 begins above the tier without having seen the manifest, and then leads with an older copy of the store.
func putTheNewestObjectsBack(s *harness.Story, rewrite bool) {
	s.AssignTo("3")
	s.Settle()
	older := s.Bucket.Clone()
	s.Write(2)
	s.Settle()
	s.Nodes[4].Store.SetAway(true)
	s.AssignTo("4")
	newest := s.Bucket.Clone()
	require.NoError(s, s.Bucket.Delete(s.Context(), s.Bucket.Keys(manifest.TopicsPrefix)))
	putBack(s, older)
	s.Nodes[4].Store.SetAway(false)
	s.Write(4)
	time.Sleep(20 * time.Second)
	s.ExpectFinding(1, "tier-manifest-unusable", "is an older manifest", "--rewrite-manifests")
	if !rewrite {
		putBack(s, newest)
		return
	}
	const rewriteBoth = "tier check events state --rewrite-manifests"
	s.ExpectCommand(1, rewriteBoth, "missing")
	time.Sleep(20 * time.Second)
	s.ExpectFinding(1, "tier-objects-damaged")
	putBack(s, newest)
	s.ExpectCommand(0, rewriteBoth)
}
