package cluster

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

func TestRemediesForTakeoversOfTheTier(t *testing.T) {
	followInTurn(t, fillHolesAfterATakeover, takeBackWhatAnOldCopyHasClaimed, restoreManyForgottenTopics)
}

func TestRemediesForTheEndOfATier(t *testing.T) {
	followInTurn(t, findWhyADiskKeepsSegments, repeatACanceledDownload, finishDeletionsByHand)
}

// The copy first gets a wrong store. The right one lacks the manifests and two objects of each topic, of which one turns up again.
func fillHolesAfterATakeover(original *story) {
	original.setTopicConfigs("state", "min.compaction.lag.ms=3600000")
	s := original.backUp()
	defer s.close()
	original.awaitInSync()
	for _, round := range []int{111, 222, 333, 444} {
		original.inOneUpload(func() { original.write(round) })
		time.Sleep(3 * time.Second)
	}
	original.settle()
	left := original.withCopyOfBucket()
	late := left.loseObjectsWith("k111")
	left.loseObjectsWith("k333")
	for _, topic := range tieredOfStory {
		spoiledManifests["lost"](s.T, left.bucket, original.storedManifest(topic))
	}
	original.setTopicConfigs("state", "min.compaction.lag.ms=0")

	s.bucket = newBucket()
	for _, n := range s.nodes {
		require.NoError(s, n.prepareRecovery())
	}
	s.each(func(n *clusterNode) error { return n.start("remote.log.storage.url=file:///other") })
	s.awaitHealthSays("set remote.log.storage.url")
	s.close()
	require.Empty(s, s.bucket.Keys(""))
	s.bucket = left.bucket
	s.startAll()
	time.Sleep(10 * time.Second)

	s.expectCommand(0, "tier take-over", "after the takeover, run kbroker tier check events", "run kbroker tier check state")
	for _, topic := range tieredOfStory {
		s.expectCommand(1, "tier check "+topic, "if one is put back, use --rewrite-manifests")
	}
	s.expectCommand(1, "health", "put the objects back", "--give-up-missing")
	s.putBack(late)
	s.expectCommand(1, "tier check events state --rewrite-manifests", "2 manifests rewritten")
	s.awaitInSync()
	s.expectCommand(0, giveUpMissing, "gave up the unreadable records of events-0", "of state-0")
	s.rounds = append(s.rounds, 111, 222, 444)
	s.check()
	s.writeNext()
	s.settle()
}

// A copy that release 0.3.0 has recovered keeps the owner id, and claims in a far later epoch. test/upgrade has that release do it.
// The only replica of one topic is down at the first attempt.
func takeBackWhatAnOldCopyHasClaimed(s *story) {
	s.assignTo("2")
	s.mustRun("reassign start events:0=1,3")
	s.settle()
	for _, topic := range tieredOfStory {
		m := s.storedManifest(topic)
		m.Generation, m.Nonce = m.Generation+1, model.NewUUID()
		m.Claim.LeaderEpoch, m.Claim.Number = m.Claim.LeaderEpoch+1<<20, m.Claim.Number+1
		putInto(s.T, s.bucket, manifest.Key(m.Partition), m.Encode())
	}
	s.writeNext()
	s.awaitHealthSays("Stop that copy for good, and take the tier back with kbroker tier take-over")
	var copyWrites sync.WaitGroup
	copyWrites.Go(func() {
		time.Sleep(time.Second)
		m := s.storedManifest("events")
		m.Generation, m.Nonce = m.Generation+1, model.NewUUID()
		putInto(s.T, s.bucket, manifest.Key(m.Partition), m.Encode())
	})
	s.expectCommand(1, "tier take-over", "a recovered copy of this cluster is running", "Stop it, or add --force")
	copyWrites.Wait()
	require.NoError(s, s.nodes[2].stop())
	s.expectCommand(1, "tier take-over", "state-0 over: it has no leader; see kbroker health")
	s.expectCommand(1, "tier leave state --discard", "may lose further offsets", "see kbroker health")
	s.expectCommand(1, "health", "state-0", "broker 2")
	require.NoError(s, s.nodes[2].start())
	s.awaitInSync()
	s.expectCommand(0, "tier take-over", "took over 1 partition")
	s.assignTo("1,2,3")
	s.settle()
}

// The disks go back to a time before more topics were created than health names.
func restoreManyForgottenTopics(original *story) {
	const topics = 11

	s := original.backUp()
	defer s.close()
	original.awaitInSync()
	for i := range topics {
		original.createTiered(fmt.Sprint("later", i), 1, uploadSoon, "min.insync.replicas=1")
		original.appendRecords(fmt.Sprint("later", i), fmt.Sprint("k=", i))
	}
	time.Sleep(5 * time.Second)
	s.bucket = original.bucket.Clone()
	s.startAll()
	s.awaitHealthSays("1 more topic(s) are only in tiered storage")
	s.awaitInSync()
	unused := s.follow(s.mustRun("health"), "tier check", "restore the topic, or delete the objects by hand")
	prefixes := regexp.MustCompile(manifest.TopicsPrefix+`\S+/`).FindAllString(unused, -1)
	require.Len(s, prefixes, topics, unused)
	s.restore("later0")
	s.follow(s.mustRun("health --wait 1m"), `tier restore [\w-]+`)
	restored := 0
	for i := range topics {
		name, want := fmt.Sprint("later", i), []string{fmt.Sprint("0 k=", i)}
		if s.nodes[1].node.Parts().Metadata.Image().Topic(name) != nil {
			require.Equal(s, want, s.committedRecords(name))
			restored++
			continue
		}
		prefix := manifest.TopicPrefix(original.storedManifest(name).Partition.Topic)
		require.Contains(s, prefixes, prefix)
		require.NoError(s, s.bucket.Delete(s.Context(), s.bucket.Keys(prefix)))
	}
	require.Equal(s, 2, restored)
	s.writeNext()
	s.settle()
	require.NotContains(s, s.mustRun("health"), "only in tiered storage")
}

func findWhyADiskKeepsSegments(s *story) {
	s.assignTo("1,2,3")
	s.nodes[2].store.SetAway(true)
	s.writeNext()
	s.awaitHealthSays("Check the store, the network")
	time.Sleep(5 * time.Second)
	s.expectCommand(0, "tier describe events", "--replicas says why")
	s.expectCommand(0, "tier describe events --replicas", "unavailable")
	s.nodes[2].store.SetAway(false)
	s.repairStore()
}

// One operator waits for a download that fails, and another cancels it.
func repeatACanceledDownload(s *story) {
	s.expectCommand(1, "topic alter events --config remote.storage.enable=false", "kbroker tier leave TOPIC")
	s.writeNext()
	time.Sleep(10 * time.Second)
	prefix := manifest.Prefix(s.storedManifest("events").Partition)
	s.setStoreHook(func(r memstore.Request) (f memstore.Fault) {
		if r.Op == objectstore.OpGet && strings.HasPrefix(r.Key, prefix) && !strings.HasSuffix(r.Key, manifest.FileName) {
			f.Err = objectstore.ErrArchived
		}
		return f
	})
	waiting := make(chan string, 1)
	go func() {
		_, output := s.commandLine("tier leave events --timeout 5s")
		waiting <- output
	}()
	time.Sleep(time.Minute)
	s.awaitHealthSays("keep the tier with kbroker tier leave TOPIC --cancel")
	s.expectCommand(0, "tier leave events --cancel", "stays in tiered storage")
	require.Contains(s, <-waiting, "run the same command again")
	s.repairStore()
	s.expectCommand(0, "tier leave events --timeout 5s", leftTheTier)
	s.check()
	uploadAgain(s)
	s.settle()
}

// Both topics leave their tiers. One tier then has a damaged manifest, and the other an object that was set aside.
func finishDeletionsByHand(s *story) {
	awaitWarning := s.watchLog()
	s.restartAllWith()
	events, state := s.storedManifest("events").Partition, s.storedManifest("state")
	setAside := fmt.Sprintf("%s%s/%020d.log", manifest.SetAsidePrefix(state.Partition), state.Objects[0].ID, 0)
	putInto(s.T, s.bucket, setAside, s.bucket.Content(state.Objects[0].Key(state.Partition))[:state.Objects[0].DataBytes])
	s.mustRun("config alter broker default --set remote.log.delete.delay.ms=20s")
	s.onTiered("tier leave TOPIC", leftTheTier)
	require.True(s, s.bucket.Damage(manifest.Key(events), 30))
	time.Sleep(25 * time.Second)
	s.expectCommand(0, "health", "save what you need of them, then remove them")
	awaitWarning("delete the object " + manifest.Key(events) + " by hand") // Health says so only after five minutes.
	require.NoError(s, s.bucket.Delete(s.Context(), []string{manifest.Key(events)}))
	s.awaitOnlyFence(events.Topic)
	require.Contains(s, s.dumpedObject(setAside), "k0=0")
	require.NoError(s, s.bucket.Delete(s.Context(), s.bucket.Keys(setAside)))
	time.Sleep(20 * time.Second)
	require.NotContains(s, s.mustRun("health"), "keeps trying to delete")
	s.awaitOnlyFence(state.Partition.Topic)
	uploadAgain(s)
}

func TestRemediesForMissingUploads(t *testing.T) {
	followInTurn(t, tierAgainAfterALateCancel, letTheLeaderUploadAgain, takeOverToUpload)
}

func tierAgainAfterALateCancel(s *story) {
	s.mustRun("tier leave events")
	s.expectCommand(1, "tier leave events --cancel", "set remote.storage.enable=true to upload the topic to a new tier")
	s.setTopicConfigs("events", "remote.storage.enable=true")
	s.awaitUploaded("events", 4)
	s.onTiered(holdUploads)
	s.writeNext()
	s.expectCommand(0, "tier describe events", "remote.upload.interval.ms limits that wait")
	s.setTopicConfigs("events", uploadSoon)
	s.awaitUploaded("events", 8)
}

func letTheLeaderUploadAgain(s *story) {
	m := s.storedManifest("events")
	require.NoError(s, s.bucket.Delete(s.Context(), []string{m.Objects[len(m.Objects)-1].Key(m.Partition)}))
	s.expectCommand(1, "tier check events", "the leader uploads the records again")
	time.Sleep(10 * time.Second)
	uploadAgain(s)
	s.settle()
}

func takeOverToUpload(s *story) {
	s.close()
	s.recoverNodes(1, 2, 3)
	s.writeNext()
	s.follow(s.expectCommand(0, "tier describe events", "the tier is only read until"), "tier take-over")
}

// The disks go back to a time before the topic was created.
func TestRemedyOfAnErasureThatRemovesAForgottenTier(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		s := original.backUp()
		defer s.close()
		original.awaitInSync()
		original.createTiered("later", 3, uploadSoon, "cleanup.policy=compact")
		prefix := manifest.TopicPrefix(original.uploadEach("later", "alice="+markedValue)[0].Partition.Topic)
		original.loseAfterBackup()
		s.restartAllWith("remote.log.storage.timeout.ms=2000")
		s.mustRun("topic create later --partitions 1 --config cleanup.policy=compact")
		s.expectCommand(4, eraseAliceIn("later", "10s"), prefix, "remove it if no other cluster uses it")
		require.NoError(t, s.bucket.Delete(t.Context(), s.bucket.Keys(prefix)))
		s.expectCommand(0, eraseAliceIn("later", "3m"), "Receipt:")
		require.Empty(t, s.placesOfMarked())
		s.writeNext()
		s.settle()
	})
}

// The disks have all records, and the store gets the tier of another history of the cluster.
func TestRemedyForADownloadFromATierThatTheLogDoesNotContinue(t *testing.T) {
	const leave = "tier leave events"

	runStory(t, func(t *testing.T, original *story) {
		original.write(1)
		original.keepOnDisks()
		s := original.backUp()
		defer s.close()
		s.bucket = original.bucket.Clone()
		original.uploadEach("events", "a=1", "b=1", "c=1", "d=1")
		time.Sleep(10 * time.Second)
		prefix := manifest.TopicPrefix(original.storedManifest("events").Partition.Topic)
		original.close()

		s.startAll()
		s.restartAllWith()
		s.inOneUpload(func() { s.write(2) })
		s.awaitUploaded("events", 12)
		newest := s.bucket.Clone()
		s.replaceObjects(prefix, original.bucket)
		s.write(3)
		time.Sleep(10 * time.Second)
		s.mustRun(leave + " --no-wait")
		time.Sleep(5 * time.Second)
		s.expectCommand(0, leave+" --no-wait", "the log does not continue the tier", "see kbroker health")
		s.expectCommand(1, "health", "Put the newest objects and manifests back")
		s.replaceObjects(prefix, newest)
		_, output := s.commandLine("tier check events --rewrite-manifests") // The topic may leave its tier before the check has ended.
		require.Contains(t, output, "1 manifest rewritten")
		s.expectCommand(0, leave, leftTheTier)
		s.check()
	})
}
