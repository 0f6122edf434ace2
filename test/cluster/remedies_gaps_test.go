package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/tier"
)

func TestRemediesForGapsInTheTier(t *testing.T) {
	followInTurn(t, writeTheKeysOfAHoleAgain, rewriteAManifestForADownload, compactWhatTheTierHasCompacted)
}

// The lost object has a new key, an update and a tombstone.
func writeTheKeysOfAHoleAgain(s *story) {
	lost := []string{doomedKey + "=1", "k0=0", "deleted"}
	values := func() map[string]string { return s.serves(s.leader("state", 0), "state", kgo.ReadCommitted()).values }
	s.setTopicConfigs("state", "min.compaction.lag.ms=3600000")
	s.appendRecords("state", "k0=older", "deleted=older")
	time.Sleep(10 * time.Second)
	s.appendRecords("state", lost...)
	s.appendRecords("events", lost[0])
	time.Sleep(10 * time.Second)
	s.loseObjectsWith(doomedKey)
	s.writeNext()
	s.expectCommand(0, giveUpMissing, "is gone or has an older value, so write or delete such keys again")
	require.Subset(s, values(), map[string]string{"k0": "older", "deleted": "older"})
	require.NotContains(s, values(), doomedKey)

	s.appendRecords("state", lost...)
	s.setTopicConfigs("state", "min.compaction.lag.ms=0")
	s.mustRun("compaction run state --wait")
	require.Equal(s, "1", values()[doomedKey])
	s.appendRecords("state", doomedKey)
	s.settle()
}

func rewriteAManifestForADownload(s *story) {
	const leave = "tier leave events"

	s.settle()
	spoiledManifests["lost"](s.T, s.bucket, s.storedManifest("events"))
	s.crashAll()
	time.Sleep(20 * time.Second)
	s.mustRun(leave + " --no-wait")
	time.Sleep(5 * time.Second)
	s.expectCommand(0, leave+" --no-wait", tier.ErrRolledBack.Error(), "see kbroker health")
	s.expectCommand(1, "health", "kbroker tier check TOPIC --rewrite-manifests")
	s.mustRun("tier check events --rewrite-manifests")
	s.expectCommand(0, leave, leftTheTier)
	s.check()
	uploadAgain(s)
}

// After the backup, the topic gets compaction and a tier. Then the original gives up a damaged record, uploads the gap, and is lost
// before the next upload. To the restored disks, that looks like an unfinished first upload.
func compactWhatTheTierHasCompacted(original *story) {
	original.createForLargeValues()
	original.setTopicConfigs("t", "cleanup.policy=delete")
	original.appendInBatchesOfOne("t", "a=old", "a=new", "b="+overHalfASegment)
	time.Sleep(time.Minute)
	original.appendInBatchesOfOne("t", "c="+overHalfASegment, doomedKey+"=1", "d=1", "e="+overHalfASegment)
	want, s := original.serves(original.leader("t", 0), "t", kgo.ReadCommitted()).values, original.backUp()
	defer s.close()
	original.awaitInSync()
	original.setTopicConfigs("t", "remote.storage.enable=true", "remote.upload.interval.ms=-1", "remote.copy.lag.ms=60000",
		"cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01")
	time.Sleep(10 * time.Second)
	require.EqualValues(s, 3, original.storedManifest("t").Compaction.CleanUpTo)
	for _, n := range original.running() {
		n.damageBatches("t", containing(doomedKey))
		n.stallUploadsFrom(6)
	}
	original.expectCommand(0, "scrub t --accept-loss", "given up")
	original.setTopicConfigs("t", "remote.copy.lag.ms=0", uploadSoon)
	original.awaitUploaded("t", 6)
	s.bucket = original.bucket.Clone()
	m := original.storedManifest("t")
	original.setStoreHook(nil)
	require.Less(s, m.End, m.WholeFrom)

	s.startAll()
	s.awaitHealthSays("before it was tiered")
	s.setTopicConfigs("t", "remote.storage.enable=true", uploadSoon, dropSoon)
	s.mustRun("tier take-over t")
	s.awaitHealthSays("the tier is that of a compacted topic, so set cleanup.policy=compact")
	s.setTopicConfigs("t", "cleanup.policy=compact")
	s.awaitLocalStart("t", 7, s.replicasOf("t")...)
	for _, n := range s.running() {
		require.Equal(s, want, s.serves(n, "t", kgo.ReadCommitted()).values)
	}
	s.settle()
}
