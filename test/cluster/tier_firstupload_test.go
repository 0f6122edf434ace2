package cluster

import (
	"errors"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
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

func TestRestoreInPlaceSetsAsideWhatALongerFirstUploadLacks(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createForLargeValues()
		original.appendInBatchesOfOne("t", "a=only-in-the-backup")
		s := original.backUp()
		defer s.close()
		original.awaitInSync()
		original.appendInBatchesOfOne("t", "b="+overHalfASegment, "a="+overHalfASegment, "c=1")
		original.loseDuringFirstUpload(2, 4)

		awaitWarning := s.watchLog()
		s.startAll()
		s.awaitHealthSays("before it was tiered")
		s.setTopicConfigs("t", "remote.storage.enable=true", uploadSoon, dropSoon)
		s.mustRun("tier take-over t")
		awaitWarning("write those again")
		require.Positive(t, s.setAsideWith("only-in-the-backup"))
		s.appendInBatchesOfOne("t", "a=only-in-the-backup")
		s.awaitLocalStart("t", 3, s.replicasOf("t")...)
		require.Equal(t, "only-in-the-backup", s.serves(s.leader("t", 0), "t", kgo.ReadCommitted()).values["a"])
		s.check()
	})
}

// The restore comes right after the new cluster's start.
func TestReadersReachTheEndOfARestoredLogThatEndsInAGap(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createForLargeValues()
		original.appendInBatchesOfOne("t", "b="+overHalfASegment, "a=old", "a="+overHalfASegment)
		from := original.fromFlag()
		original.loseDuringFirstUpload(2, 3)

		c := startCluster(t, original.bucket, threeCombined, original.settings)
		defer c.close()
		c.expectCommand(0, "tier restore t --force --replication-factor 1"+from, "may be missing")
		require.Equal(t, "b", strings.TrimSpace(c.expectCommand(0, "consume t --table --format %k")))
		c.expectCommand(0, "tier leave t", leftTheTier)
		require.Equal(t, "b", strings.TrimSpace(c.expectCommand(0, "consume t --table --format %k")))
		c.reorder(1, 2, 3)
		c.reorder(2, 3, 1)
		require.Equal(t, "b", strings.TrimSpace(c.expectCommand(0, "consume t --table --format %k")))
	})
}

func TestRestoreRebuildsTheWarningOfAFirstUploadFromItsOnlyObject(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createForLargeValues()
		original.appendInBatchesOfOne("t", "b="+overHalfASegment, "a=old", "a="+overHalfASegment)
		from := original.fromFlag()
		key := manifest.Key(model.PartitionID{Topic: original.running()[0].node.Parts().Metadata.Image().Topic("t").ID})
		original.loseDuringFirstUpload(2, 3)
		require.NoError(t, original.bucket.Delete(t.Context(), []string{key}))

		c := startCluster(t, original.bucket, threeCombined, original.settings)
		defer c.close()
		c.expectCommand(0, "tier restore t --force"+from, "is rebuilt from its objects", "may be missing")
	})
}

// The elected replica has the only copy of a value, and cannot complete the tier before the former leader takes over again.
func TestUncleanElectionDuringAFirstUploadKeepsTheNewLeadersValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &story{cluster: newTieredCluster(t, []string{controllerOnly, brokerOnly, brokerOnly, brokerOnly},
			"log.cleaner.backoff.ms=1000", "remote.log.delete.grace.ms=1000", "log.cleaner.delete.retention.ms=1000")}
		defer s.close()
		s.createForLargeValues()
		s.reorder(2, 3, 4)
		s.appendInBatchesOfOne("t", "a=old", "b="+overHalfASegment, "c="+overHalfASegment)
		want := s.committedRecords("t")
		require.NoError(t, s.nodes[3].stop())
		s.appendInBatchesOfOne("t", "a=lost", "d="+overHalfASegment)
		time.Sleep(time.Minute)
		s.nodes[2].stallUploadsFrom(1)
		s.setTopicConfigs("t", "remote.storage.enable=true", "min.insync.replicas=1", uploadSoon, dropSoon)
		time.Sleep(time.Minute)
		m := s.storedManifest("t")
		require.Equal(t, []int64{2, 5}, []int64{m.End, m.WholeFrom})
		require.Zero(t, s.nodes[2].tierStatus("t").LocalStart)
		require.Zero(t, m.Compaction.CleanUpTo)

		require.NoError(t, errors.Join(s.nodes[4].stop(), s.nodes[2].stop(), s.nodes[3].start()))
		s.nodes[2].store.SetHook(nil)
		s.nodes[3].stallUploadsFrom(0)
		s.mustRun("leader elect t --unclean")
		time.Sleep(20 * time.Second)
		require.True(t, slices.Equal(want, s.committedRecords("t")))
		require.NoError(t, errors.Join(s.nodes[2].start(), s.nodes[4].start()))
		s.reorder(2, 3, 4)
		s.awaitLocalStart("t", 3, s.replicasOf("t")...)
		require.True(t, slices.Equal(want, s.committedRecords("t")))
	})
}

func TestLocalRetentionEndsAFirstUploadThatTheLagHoldsBack(t *testing.T) {
	runStory(t, func(_ *testing.T, s *story) {
		s.createForLargeValues()
		s.appendInBatchesOfOne("t", "a=old", "b="+overHalfASegment, "c="+overHalfASegment, "a="+overHalfASegment)
		s.mustRun("compaction run t --wait")
		s.setTopicConfigs("t", "remote.storage.enable=true", "remote.upload.interval.ms=-1", "remote.copy.lag.ms=-1",
			"local.retention.bytes=1000000")
		s.awaitLocalStart("t", 2, s.replicasOf("t")...)
	})
}

// stallUploadsFrom delays the objects that begin at or above an offset.
func (n *clusterNode) stallUploadsFrom(offset int64) {
	n.store.SetHook(func(r memstore.Request) memstore.Fault {
		if id, isObject := manifest.ParseID(path.Base(r.Key)); isObject && id.Base >= offset && r.Op == objectstore.OpPut {
			return memstore.Fault{Delay: time.Hour}
		}
		return memstore.Fault{}
	})
}
