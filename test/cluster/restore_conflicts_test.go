package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/long"
)

// forkedTopic gets three records in the original after the backup, and others in the restored cluster.
type forkedTopic struct {
	kind, policy string
	original     []string
	start        int64
	// left is what the original has in the end.
	left []string
	// written is the number of the restored cluster's records.
	written int
}

func (f forkedTopic) name() string { return fmt.Sprint(f.kind, f.written) }

func (f forkedTopic) newRecord(i int) string { return fmt.Sprintf("n%d=new-%s-%d", i, f.name(), i) }

// forkedTopics returns each kind of tier with a log that is shorter, as long, and longer.
func forkedTopics() (topics []forkedTopic) {
	three := []string{"a=1", "a=2", "a=3"}
	for _, f := range []forkedTopic{
		{kind: "whole", policy: "delete", original: three, left: []string{"0 old=0", "1 a=1", "2 a=2", "3 a=3"}},
		{kind: "trimmed", policy: "delete", original: three, start: 3, left: []string{"3 a=3"}},
		{kind: "emptied", policy: "delete", original: three, start: 4},
		{kind: "overwritten", policy: "compact", original: three, left: []string{"0 old=0", "3 a=3"}},
		{kind: "deleted", policy: "compact", original: []string{"a=1", "a", "b=1"}, left: []string{"0 old=0", "3 b=1"}},
	} {
		for f.written = 2; f.written <= 4; f.written++ {
			topics = append(topics, f)
		}
	}
	return topics
}

// appendInBatchesOfOne gives both histories the same batch headers, apart from the time.
func (s *story) appendInBatchesOfOne(topic string, records ...string) {
	cl := s.client(kgo.DefaultProduceTopic(topic), kgo.DisableIdempotentWrite())
	defer cl.Close()
	for _, r := range records {
		require.NoError(s, cl.ProduceSync(s.Context(), recordOf(r)).FirstErr())
	}
}

// continueAsOriginal returns the keys of the manifests.
func (s *story) continueAsOriginal(topics []forkedTopic) (manifests []string) {
	for i := range 3 {
		for _, f := range topics {
			s.appendInBatchesOfOne(f.name(), f.original[i])
		}
		for _, f := range topics {
			s.awaitUploaded(f.name(), int64(i+2))
		}
	}
	for _, f := range topics {
		if f.start > 0 {
			s.mustRun(fmt.Sprintf("topic delete-records %s:0 --before-offset %d --execute", f.name(), f.start))
		} else if f.kind == "deleted" {
			s.awaitRemovalOfTombstone(f.name())
		}
		manifests = append(manifests, manifest.Key(s.storedManifest(f.name()).Partition))
	}
	time.Sleep(20 * time.Second)
	return manifests
}

// Below level 4 a leader cannot skip epochs, so the two histories have the same ones, or ones that an election could explain.
func TestRestoreInPlaceLosesNeitherHistoryWithoutEpochsToTellThemApart(t *testing.T) {
	long.Search(t)
	for _, c := range []struct {
		replicas                  int16
		laterEpoch, lostManifests bool
	}{{replicas: 1}, {replicas: 3}, {replicas: 3, lostManifests: true}, {replicas: 1, laterEpoch: true, lostManifests: true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				topics := forkedTopics()
				for _, f := range topics {
					original.createTiered(f.name(), c.replicas, uploadSoon, dropSoon, "min.insync.replicas=1", "cleanup.policy="+f.policy,
						"delete.retention.ms=1000", "min.cleanable.dirty.ratio=0.01")
					original.appendRecords(f.name(), "old=0")
				}
				time.Sleep(5 * time.Second)
				original.lowerToLevel3()
				s := original.backUp()
				defer s.close()
				original.awaitInSync()
				original.mustRun("feature upgrade")
				manifests := original.continueAsOriginal(topics)
				original.close()

				if s.startInOutage(); c.laterEpoch {
					s.awaitInSync()
					s.close()
					s.startInOutage()
				}
				s.awaitInSync()
				for _, f := range topics {
					for i := range f.written {
						s.appendInBatchesOfOne(f.name(), f.newRecord(i))
					}
				}
				s.close() // The next leaders do not know which records are new.
				if s.setStoreAway(false); c.lostManifests {
					require.NoError(t, s.bucket.Delete(t.Context(), manifests))
				}
				s.startAll()
				time.Sleep(20 * time.Second)
				s.mustRun("feature upgrade")
				for _, f := range topics {
					if c.lostManifests { // It may refuse, which leaves the manifest to the takeover.
						s.commandLine("tier check --rewrite-manifests " + f.name())
					}
				}
				time.Sleep(10 * time.Second)
				s.mustRun("tier take-over --keep tier")
				time.Sleep(10 * time.Second)
				for _, f := range topics {
					s.appendRecords(f.name(), "last=1")
					served := s.servesFrom(s.leader(f.name(), 0), f.name(), kgo.ReadCommitted(), f.start).records
					assert.Subset(t, served, f.left, f.name())
					for i := range f.written {
						_, value, _ := strings.Cut(f.newRecord(i), "=")
						assert.True(t, strings.Contains(fmt.Sprint(served), value) || s.setAsideWith(value) > 0, "%s is lost", value)
					}
				}
				s.expectCommand(0, "health", ".truncated.log")
			})
		})
	}
}

// The topic had no tier at the backup, so the restored cluster compacts it by itself, and leaves a gap where the tier ends.
func TestRestoreInPlaceSeesAConflictInAGapOfTheLog(t *testing.T) {
	const missing = "a missing last object"

	for name, first := range map[string]string{"a record below the gap": "n=mine", "a tombstone that is removed": "old", missing: "b=0"} {
		t.Run(name, func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				original.createTopic("t", 1, 3)
				original.setTopicConfigs("t", "cleanup.policy=compact", "delete.retention.ms=1000")
				original.appendInBatchesOfOne("t", "kept=0", "old=0")
				s := original.backUp()
				defer s.close()
				original.awaitInSync()
				original.setTopicConfigs("t", "remote.storage.enable=true", uploadSoon)
				original.appendInBatchesOfOne("t", "a=1", "a=2")
				original.mustRun("compaction run t --wait")
				if name == missing {
					original.setTopicConfigs("t", "min.compaction.lag.ms=3600000")
					m := original.uploadEach("t", "a=3")[0]
					require.NoError(t, s.bucket.Delete(t.Context(), []string{m.From(m.End - 1)[0].Key(m.Partition)}))
				}
				original.close()

				s.startInOutage()
				s.awaitInSync()
				s.appendInBatchesOfOne("t", first, "b=1", "b=2", "b=3")
				s.mustRun("compaction run t --wait")
				s.awaitRemovalOfTombstone("t")
				want := s.committedRecords("t")
				s.setStoreAway(false)
				s.awaitHealthSays("before it was tiered")
				s.setTopicConfigs("t", "remote.storage.enable=true", uploadSoon, dropSoon)
				time.Sleep(20 * time.Second)
				for _, n := range s.running() {
					require.Equal(t, want, s.serves(n, "t", kgo.ReadCommitted()).records)
				}
				s.expectCommand(1, "tier take-over t", "--keep")
			})
		})
	}
}

// The rebuilt manifest does not know of the pass that has emptied the object where the log has its first new record.
func TestRestoreInPlaceDoesNotKeepALogOverObjectsThatAnotherHasCompacted(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createTiered("t", 3, uploadSoon)
		s := original.backUp()
		defer s.close()
		key := manifest.Key(original.uploadEach("t", "a=1", "a=2")[0].Partition)
		original.setTopicConfigs("t", "cleanup.policy=compact")
		original.mustRun("compaction run t --wait")
		original.close()
		require.NoError(t, s.bucket.Delete(t.Context(), []string{key}))

		s.startInOutage()
		s.appendInBatchesOfOne("t", "b=mine", "c=2", "d=3")
		s.setStoreAway(false)
		time.Sleep(10 * time.Second)
		s.expectCommand(1, "tier take-over t --keep log", "has been compacted")
		s.mustRun("tier take-over t --keep tier")
		time.Sleep(5 * time.Second)
		require.Equal(t, 1, s.setAsideWith("mine"))
	})
}

func TestLogThatWasCompactedByItselfReplacesTheTierWhole(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createTopic("t", 1, 3)
		s := original.backUp()
		defer s.close()
		original.awaitInSync()
		original.setTopicConfigs("t", "remote.storage.enable=true", uploadSoon)
		m := original.uploadEach("t", "a=theirs", "b=lost")[1]
		original.close()
		require.NoError(t, s.bucket.Delete(t.Context(), []string{m.Objects[1].Key(m.Partition)}))

		s.startInOutage()
		s.awaitInSync()
		s.setTopicConfigs("t", "cleanup.policy=compact")
		s.appendInBatchesOfOne("t", "c=0", "c=1", "c=2", "c=3")
		s.mustRun("compaction run t --wait")
		s.setStoreAway(false)
		s.awaitHealthSays("before it was tiered")
		s.setTopicConfigs("t", "remote.storage.enable=true", uploadSoon, dropSoon)
		s.awaitHealthSays("has other records than the tier")
		s.mustRun("tier take-over t --keep log")
		s.awaitLocalStart("t", 4, s.replicasOf("t")...)
		require.Equal(t, []string{"3 c=3"}, s.committedRecords("t"))
		require.Equal(t, 1, s.setAsideWith("theirs"))
		s.mustRun("health --wait 1m")
	})
}
