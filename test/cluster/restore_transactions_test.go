package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// backUpInTransaction takes the backup while a transaction is open in the first segment of t. The original then ends it. An upload
// of that segment lets the tier decide the transaction without growing beyond the backup's log.
func (s *story) backUpInTransaction(how kgo.TransactionEndTry) *story {
	x := s.txn("t")
	defer x.cl.Close()
	s.appendInBatchesOfOne("t", "a=1")
	x.write("txn=1")
	s.appendInBatchesOfOne("t", "b="+overHalfASegment, "c="+overHalfASegment)
	restored := s.backUp()
	s.awaitInSync()
	x.end(how)
	return restored
}

// backUpBeforeTheOutcome is backUpInTransaction for a tiered topic, whose original is lost after the first upload.
func (s *story) backUpBeforeTheOutcome(policy string, how kgo.TransactionEndTry) *story {
	s.createTiered("t", 3, "cleanup.policy="+policy, "compression.type=uncompressed", "min.cleanable.dirty.ratio=0.01")
	restored := s.backUpInTransaction(how)
	s.awaitUploaded("t", 3)
	time.Sleep(10 * time.Second) // for compaction
	require.EqualValues(s, 3, s.storedManifest("t").End)
	s.close()
	return restored
}

// restartProducer makes the coordinator abort the transaction that it has as open.
func (s *story) restartProducer() {
	x := s.txn("t")
	defer x.cl.Close()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	_, _, err := x.cl.ProducerID(ctx)
	require.NoError(s, err)
	time.Sleep(5 * time.Second)
}

// requireLastingOutcome reads t from the disks, after a crash, and from the tier.
func (s *story) requireLastingOutcome(committed bool, keys ...string) {
	s.Helper()
	if committed {
		keys = append(keys, "txn")
	}
	check := func(when string) {
		s.Helper()
		s.awaitInSync()
		time.Sleep(5 * time.Second)
		s.committedRecords("t")
		for _, n := range s.replicasOf("t") {
			require.ElementsMatch(s, keys, slices.Collect(maps.Keys(s.serves(n, "t", kgo.ReadCommitted()).values)), "node %d %s", n.id, when)
		}
	}
	check("at first")
	s.crashAll()
	check("after a crash")
	s.setTopicConfigs("t", uploadSoon, dropSoon)
	s.awaitLocalStart("t", s.leader("t", 0).tierStatus("t").LogEnd, s.replicasOf("t")...)
	check("from the tier")
	s.check()
}

func forEachOutcome(t *testing.T, test func(*testing.T, kgo.TransactionEndTry)) {
	t.Run("commit", func(t *testing.T) { test(t, kgo.TryCommit) })
	t.Run("abort", func(t *testing.T) { test(t, kgo.TryAbort) })
}

func TestRestoreInPlaceEndsAnOpenTransactionAsTheTierHas(t *testing.T) {
	forEachOutcome(t, func(t *testing.T, how kgo.TransactionEndTry) {
		runStory(t, func(_ *testing.T, original *story) {
			s := original.backUpBeforeTheOutcome("delete", how)
			defer s.close()
			s.startAll()
			s.restartProducer()
			s.appendInBatchesOfOne("t", "d=1")
			s.requireLastingOutcome(bool(how), "a", "b", "c", "d")
		})
	})
}

func TestRestoreWithoutTheStoreReportsAnotherOutcomeAsAConflict(t *testing.T) {
	for _, choice := range []struct{ policy, keep string }{{"delete", "log"}, {"delete", "tier"}, {"compact", "tier"}} {
		t.Run(fmt.Sprint(choice), func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				s := original.backUpBeforeTheOutcome(choice.policy, kgo.TryCommit)
				defer s.close()
				s.startWithoutStore()
				s.restartProducer()
				s.appendInBatchesOfOne("t", "d=after-the-restore")
				s.setTopicConfigs("t", dropSoon)
				s.setStoreAway(false)
				s.awaitHealthSays("another outcome")
				s.crashAll()
				s.awaitHealthSays("another outcome")
				time.Sleep(time.Minute)
				for _, n := range s.replicasOf("t") {
					require.Zero(t, n.tierStatus("t").LocalStart)
				}
				s.mustRun("tier take-over t --keep " + choice.keep)
				if choice.keep == "log" {
					s.requireLastingOutcome(false, "a", "b", "c", "d")
				} else {
					s.requireLastingOutcome(true, "a", "b")
					require.Positive(t, s.setAsideWith("after-the-restore"))
				}
			})
		})
	}
}

// Compaction has left neither the transaction's state nor, if it was aborted, its record for the first upload.
func TestRestoreInPlaceEndsATransactionThatWasCompactedBeforeItsUpload(t *testing.T) {
	forEachOutcome(t, func(t *testing.T, how kgo.TransactionEndTry) {
		runStory(t, func(_ *testing.T, original *story) {
			s := original.backUpBeforeCompaction(how)
			defer s.close()
			s.setTopicConfigs("t", "remote.storage.enable=true")
			s.mustRun("tier take-over t")
			s.crashAll()
			s.restartProducer()
			s.requireLastingOutcome(bool(how), "a", "b", "c")
		})
	})
}

func TestRestoreInPlaceKeepsItsOwnOutcomeOverAnUnfinishedFirstUpload(t *testing.T) {
	runStory(t, func(_ *testing.T, original *story) {
		s := original.backUpBeforeCompaction(kgo.TryCommit)
		defer s.close()
		s.setTopicConfigs("t", "min.compaction.lag.ms=3600000")
		s.restartProducer()
		s.setTopicConfigs("t", "remote.storage.enable=true")
		s.awaitHealthSays("another outcome")
		s.mustRun("tier take-over t --keep log")
		s.requireLastingOutcome(false, "a", "b", "c")
	})
}

// backUpBeforeCompaction returns the running restore of a topic that the original has compacted and begun to upload.
func (s *story) backUpBeforeCompaction(how kgo.TransactionEndTry) *story {
	s.createForLargeValues()
	s.setTopicConfigs("t", "delete.retention.ms=1000")
	restored := s.backUpInTransaction(how)
	for _, key := range []string{"d", "e", "f"} { // The marker goes in a later pass than the transaction.
		s.appendInBatchesOfOne("t", key+"="+overHalfASegment)
		s.mustRun("compaction run t --wait")
		time.Sleep(10 * time.Second)
	}
	s.appendInBatchesOfOne("t", "a=lost")
	s.loseDuringFirstUpload(3, 9)
	restored.startAll()
	restored.awaitHealthSays("before it was tiered")
	restored.awaitInSync()
	return restored
}
