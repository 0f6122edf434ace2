package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// In each case the disks go back to a backup, and find what the original has done to the store since.
func TestRemediesForDisksThatAreOlderThanTheStore(t *testing.T) {
	followInTurn(t, settleUndoneDeletions, eraseInAForgottenTier, chooseASideBeforeARewrite)
}

// One topic is brought back before its deletion is due, and so keeps its configs and offsets. Another follows later, and a third is given up.
func settleUndoneDeletions(original *story) {
	original.mustRun("config alter broker default --set remote.log.delete.delay.ms=45s")
	original.createTiered("unwanted", 3, uploadSoon)
	unwanted := manifest.TopicPrefix(original.uploadEach("unwanted", "a=1")[0].Partition.Topic)
	time.Sleep(3 * time.Second)
	original.mustRun("topic delete unwanted events state")
	s := original.backUp()
	defer s.close()
	original.awaitInSync()
	original.restore("unwanted events state")
	original.settle()

	s.bucket = original.bucket.Clone()
	awaitWarning := s.watchLog()
	s.startAll()
	s.awaitInSync()
	time.Sleep(3 * time.Second)
	s.restore("events")
	s.expectCommand(0, "topic describe events", "3 replicas", uploadSoon)
	awaitWarning("bring the topic back with kbroker tier restore, or delete the objects by hand")
	time.Sleep(10 * time.Second)
	s.expectCommand(0, "tier restore state", "check its configs")
	uploadAgain(s)
	require.NotEmpty(s, s.bucket.Keys(unwanted))
	require.NoError(s, s.bucket.Delete(s.Context(), s.bucket.Keys(unwanted)))
	s.writeNext()
	s.settle()
	require.NotContains(s, s.mustRun("health --wait 1m"), "unwanted")
	require.Equal(s, []string{"0 a=1"}, original.committedRecords("unwanted"))
}

func eraseInAForgottenTier(original *story) {
	s := original.backUp()
	defer s.close()
	original.awaitInSync()
	original.createTiered("later", 3, uploadSoon, "cleanup.policy=compact")
	original.uploadEach("later", "alice="+markedValue, "bob=1")
	time.Sleep(3 * time.Second)

	s.bucket = original.bucket.Clone()
	s.restartAllWith("remote.log.storage.timeout.ms=2000")
	s.mustRun("topic create later --partitions 1 --config cleanup.policy=compact")
	s.follow(s.expectCommand(4, eraseAliceIn("later", "10s"), "and erase the key there"), `tier restore \S+ --as NAME`)
	require.Equal(s, original.committedRecords("later"), s.committedRecords("NAME"))
	for _, topic := range []string{"NAME", "later"} {
		s.expectCommand(0, eraseAliceIn(topic, "3m"), "Receipt:")
	}
	require.Empty(s, s.placesOfMarked())
	for _, n := range s.replicasOf("NAME") {
		require.Equal(s, map[string]string{"bob": "1"}, s.serves(n, "NAME", kgo.ReadCommitted()).values)
	}
	s.check()
}

// The original deletes the records at the offsets that the restored cluster uses without the store. Then the manifest is lost.
func chooseASideBeforeARewrite(original *story) {
	const rewrite = "tier check emptied --rewrite-manifests"

	original.createTiered("emptied", 3, uploadSoon)
	original.uploadEach("emptied", "old=0")
	s := original.backUp()
	defer s.close()
	original.awaitInSync()
	original.uploadEach("emptied", "deleted=1")
	original.mustRun("topic delete-records emptied --all --execute")
	time.Sleep(10 * time.Second)

	s.bucket = original.bucket.Clone()
	s.startInOutage()
	s.awaitInSync()
	s.appendRecords("emptied", "new=without-store")
	s.setStoreAway(false)
	s.awaitHealthSays("has other records than the tier")
	spoiledManifests["lost"](s.T, s.bucket, original.storedManifest("emptied"))
	s.expectCommand(1, rewrite, "choose a side with kbroker tier take-over first")
	s.expectCommand(1, "tier take-over --keep log", "--keep tier sets the log aside")
	s.mustRun("tier take-over --keep tier")
	s.awaitInSync()
	s.appendRecords("emptied", "last=1")
	s.awaitUploaded("emptied", 3)
	s.mustRun(rewrite)
	for _, n := range s.running() {
		require.Equal(s, []string{"2 last=1"}, s.servesFrom(n, "emptied", kgo.ReadCommitted(), 2).records)
	}
	require.Positive(s, s.setAsideWith("without-store"))
	s.check()
}
