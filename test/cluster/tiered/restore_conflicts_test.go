package tiered

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/internal/harness"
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

// continueAsOriginal returns the keys of the manifests.
func continueAsOriginal(s *harness.Story, topics []forkedTopic) (manifests []string) {
	for i := range 3 {
		for _, f := range topics {
			s.AppendInBatchesOfOne(f.name(), f.original[i])
		}
		for _, f := range topics {
			s.AwaitUploaded(f.name(), int64(i+2))
		}
	}
	for _, f := range topics {
		if f.start > 0 {
			s.MustRun(fmt.Sprintf("topic delete-records %s:0 --before-offset %d --execute", f.name(), f.start))
		} else if f.kind == "deleted" {
			s.AwaitRemovalOfTombstone(f.name())
		}
		manifests = append(manifests, manifest.Key(s.StoredManifest(f.name()).Partition))
	}
	time.Sleep(20 * time.Second)
	return manifests
}

func TestRestoreInPlaceLosesNeitherHistory(t *testing.T) {
	long.Search(t)
	for _, c := range []struct {
		replicas                  int16
		laterEpoch, lostManifests bool
	}{{replicas: 1}, {replicas: 3}, {replicas: 3, lostManifests: true}, {replicas: 1, laterEpoch: true, lostManifests: true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			harness.RunStory(t, func(t *testing.T, original *harness.Story) {
				topics := forkedTopics()
				for _, f := range topics {
					original.CreateTiered(f.name(), c.replicas, harness.UploadSoon, harness.DropSoon, "min.insync.replicas=1", "cleanup.policy="+f.policy,
						"delete.retention.ms=1000", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01", "max.compaction.lag.ms="+harness.DistantDeadline)
					original.AppendRecords(f.name(), "old=0")
				}
				time.Sleep(5 * time.Second)
				s := original.BackUp()
				defer s.Close()
				original.AwaitInSync()
				manifests := continueAsOriginal(original, topics)
				original.Close()

				if s.StartInOutage(); c.laterEpoch {
					s.AwaitInSync()
					s.Close()
					s.StartInOutage()
				}
				s.AwaitInSync()
				for _, f := range topics {
					for i := range f.written {
						s.AppendInBatchesOfOne(f.name(), f.newRecord(i))
					}
				}
				s.Close() // The next leaders do not know which records are new.
				if s.SetStoreAway(false); c.lostManifests {
					require.NoError(t, s.Bucket.Delete(t.Context(), manifests))
				}
				s.StartAll()
				time.Sleep(20 * time.Second)
				for _, f := range topics {
					if c.lostManifests { // It may refuse, which leaves the manifest to the takeover.
						s.CommandLine("tier check --rewrite-manifests " + f.name())
					}
				}
				time.Sleep(10 * time.Second)
				s.MustRun("tier take-over --keep tier")
				time.Sleep(10 * time.Second)
				for _, f := range topics {
					s.AppendRecords(f.name(), "last=1")
					served := s.ServesFrom(s.Leader(f.name(), 0), f.name(), kgo.ReadCommitted(), f.start).Records
					assert.Subset(t, served, f.left, f.name())
					for i := range f.written {
						_, value, _ := strings.Cut(f.newRecord(i), "=")
						assert.True(t, strings.Contains(fmt.Sprint(served), value) || s.SetAsideWith(value) > 0, "%s is lost", value)
					}
				}
				s.ExpectFinding(0, "records-set-aside", ".truncated.log")
			})
		})
	}
}

// The topic had no tier at the backup, so the restored cluster compacts it by itself, and leaves a gap where the tier ends.
func TestRestoreInPlaceSeesAConflictInAGapOfTheLog(t *testing.T) {
	const missing = "a missing last object"

	for name, first := range map[string]string{"a record below the gap": "n=mine", "a tombstone that is removed": "old", missing: "b=0"} {
		t.Run(name, func(t *testing.T) {
			harness.RunStory(t, func(t *testing.T, original *harness.Story) {
				original.CreateTopic("t", 1, 3)
				original.SetTopicConfigs("t", "cleanup.policy=compact", "delete.retention.ms=1000", "max.compaction.lag.ms="+harness.DistantDeadline)
				original.AppendInBatchesOfOne("t", "kept=0", "old=0")
				s := original.BackUp()
				defer s.Close()
				original.AwaitInSync()
				original.SetTopicConfigs("t", "remote.storage.enable=true", harness.UploadSoon)
				original.AppendInBatchesOfOne("t", "a=1", "a=2")
				original.MustRun("compaction run t --wait")
				if name == missing {
					original.SetTopicConfigs("t", "min.compaction.lag.ms=3600000")
					m := original.UploadEach("t", "a=3")[0]
					require.NoError(t, s.Bucket.Delete(t.Context(), []string{m.From(m.End - 1)[0].Key(m.Partition)}))
				}
				original.Close()

				s.StartInOutage()
				s.AwaitInSync()
				s.AppendInBatchesOfOne("t", first, "b=1", "b=2", "b=3")
				s.MustRun("compaction run t --wait")
				s.AwaitRemovalOfTombstone("t")
				want := s.CommittedRecords("t")
				s.SetStoreAway(false)
				s.AwaitFinding("tier-detached", "before it was tiered")
				s.SetTopicConfigs("t", "remote.storage.enable=true", harness.UploadSoon, harness.DropSoon)
				time.Sleep(20 * time.Second)
				for _, n := range s.Running() {
					require.Equal(t, want, s.Serves(n, "t", kgo.ReadCommitted()).Records)
				}
				s.ExpectCommand(1, "tier take-over t", "--keep")
			})
		})
	}
}

// The rebuilt manifest does not know of the pass that has emptied the object where the log has its first new record.
func TestRestoreInPlaceDoesNotKeepALogOverObjectsThatAnotherHasCompacted(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		original.CreateTiered("t", 3, harness.UploadSoon)
		s := original.BackUp()
		defer s.Close()
		key := manifest.Key(original.UploadEach("t", "a=1", "a=2")[0].Partition)
		original.SetTopicConfigs("t", "cleanup.policy=compact")
		original.MustRun("compaction run t --wait")
		original.Close()
		require.NoError(t, s.Bucket.Delete(t.Context(), []string{key}))

		s.StartInOutage()
		s.AppendInBatchesOfOne("t", "b=mine", "c=2", "d=3")
		s.SetStoreAway(false)
		time.Sleep(10 * time.Second)
		s.ExpectCommand(1, "tier take-over t --keep log", "has been compacted")
		s.MustRun("tier take-over t --keep tier")
		time.Sleep(5 * time.Second)
		require.Equal(t, 1, s.SetAsideWith("mine"))
	})
}

func TestLogThatWasCompactedByItselfReplacesTheTierWhole(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		original.CreateTopic("t", 1, 3)
		s := original.BackUp()
		defer s.Close()
		original.AwaitInSync()
		original.SetTopicConfigs("t", "remote.storage.enable=true", harness.UploadSoon)
		m := original.UploadEach("t", "a=theirs", "b=lost")[1]
		original.Close()
		require.NoError(t, s.Bucket.Delete(t.Context(), []string{m.Objects[1].Key(m.Partition)}))

		s.StartInOutage()
		s.AwaitInSync()
		s.SetTopicConfigs("t", "cleanup.policy=compact")
		s.AppendInBatchesOfOne("t", "c=0", "c=1", "c=2", "c=3")
		s.MustRun("compaction run t --wait")
		s.SetStoreAway(false)
		s.AwaitFinding("tier-detached", "before it was tiered")
		s.SetTopicConfigs("t", "remote.storage.enable=true", harness.UploadSoon, harness.DropSoon)
		s.AwaitFinding("tier-conflict")
		s.MustRun("tier take-over t --keep log")
		s.AwaitLocalStart("t", 4, s.ReplicasOf("t")...)
		require.Equal(t, []string{"3 c=3"}, s.CommittedRecords("t"))
		require.Equal(t, 1, s.SetAsideWith("theirs"))
		s.MustRun("health --wait 1m")
	})
}
