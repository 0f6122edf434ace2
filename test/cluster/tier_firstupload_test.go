package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/tier/manifest"
)

var overHalfASegment = strings.Repeat("x", 600_000)

func (s *story) createForLargeValues() {
	s.createTopic("t", 1, 3)
	s.setTopicConfigs("t", "cleanup.policy=compact", "segment.bytes=1048576", "compression.type=uncompressed")
}

// loseDuringFirstUpload compacts and tiers t, stops the cluster, and leaves the store as it was after the first object.
func (s *story) loseDuringFirstUpload(objectEnd, logEnd int64) {
	s.mustRun("compaction run t --wait")
	s.setTopicConfigs("t", "min.compaction.lag.ms=3600000", "remote.storage.enable=true", uploadSoon)
	s.awaitUploaded("t", logEnd)
	time.Sleep(time.Minute) // for the saved metadata
	m := s.storedManifest("t")
	s.close()
	require.Equal(s, objectEnd, m.Objects[0].End)
	for _, o := range m.Objects[1:] {
		require.NoError(s, s.bucket.Delete(s.Context(), []string{o.Key(m.Partition)}))
	}
	m.Objects, m.End, m.Epochs = m.Objects[:1], objectEnd, m.Epochs[:1]
	putInto(s.T, s.bucket, manifest.Key(m.Partition), m.Encode())
}

// The original has compacted a value away, and is lost before it has uploaded the successor.
func TestRestoreInPlaceKeepsWhatAnUnfinishedFirstUploadLacks(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createForLargeValues()
		original.appendInBatchesOfOne("t", "a=old", "b="+overHalfASegment)
		want, s := original.committedRecords("t"), original.backUp()
		defer s.close()
		original.awaitInSync()
		original.appendInBatchesOfOne("t", "a="+overHalfASegment, "c=1")
		original.loseDuringFirstUpload(2, 4)

		s.startAll()
		s.awaitHealthSays("before it was tiered")
		s.awaitInSync()
		first := s.leader("t", 0) // It is replaced before it has uploaded anything.
		first.store.SetAway(true)
		s.setTopicConfigs("t", "remote.storage.enable=true", uploadSoon, dropSoon)
		time.Sleep(10 * time.Second)
		first.restart()
		s.setStoreAway(false)
		s.awaitInSync()
		s.mustRun("tier take-over t")
		s.awaitLocalStart("t", 2, s.replicasOf("t")...)
		require.True(t, slices.Equal(want, s.committedRecords("t")))
		require.Zero(t, s.scrapeAll()["tier_replaced_objects_total"], "nothing was damaged")
	})
}

// The restore comes right after the new cluster's start.
func TestConsumersReachTheEndOfARestoredLogThatEndsInAGap(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createForLargeValues()
		original.appendInBatchesOfOne("t", "b="+overHalfASegment, "a=old", "a="+overHalfASegment)
		from := original.fromFlag()
		original.loseDuringFirstUpload(2, 3)

		c := startCluster(t, original.bucket, threeCombined, original.settings)
		defer c.close()
		c.expectCommand(0, "tier restore t --force"+from, "may be missing")
		require.Equal(t, "b", strings.TrimSpace(c.expectCommand(0, "consume t --table --format %k")))
		c.expectCommand(0, "tier leave t", leftTheTier)
		require.Equal(t, "b", strings.TrimSpace(c.expectCommand(0, "consume t --table --format %k")))
	})
}
