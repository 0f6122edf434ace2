package cluster

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

func TestCopyInADrillChangesNothingInTheStore(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		drill := original.backUp()
		defer drill.close()
		drill.recoverNodes(1, 2, 3)
		drill.check()
		drill.expectCommand(0, "health", "is a copy and only reads file:///tier")

		// Both use the same offsets, and the original's tier grows past the copy and is compacted.
		drill.write(10)
		original.write(1, 2)
		original.settle()
		drill.check()
		drill.awaitHealthSays("may lack keys that the original has written again")
		require.Zero(t, drill.changesOfStore())
		drill.crashAll()
		drill.check()

		drill.expectCommand(1, "tier take-over", "is running", "--force")
		drill.expectCommand(1, "tier restore events --from "+original.storeOwner().String(), "is a copy")
		drill.expectCommand(0, "topic delete-records events:0 --all --execute")
		drill.createTiered("new", 3, uploadSoon)
		drill.appendRecords("new", "a=1")
		drill.expectCommand(0, "topic delete events state")
		time.Sleep(10 * time.Second)
		require.Zero(t, drill.changesOfStore())
		original.crashAll()
		original.write(3)
		original.settle()
		original.expectCommand(0, "health")
	})
}

func TestCopyTakesOverAndKeepsWhatItHasDeletedBefore(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		successor := original.backUp()
		defer successor.close()
		original.write(1)
		original.settle()
		successor.recoverNodes(1, 2, 3)
		successor.rounds = original.rounds
		successor.check()
		successor.expectCommand(0, "topic delete state")
		original.write(2)
		original.settle()
		from := original.loseAfterBackup()

		successor.expectCommand(0, "tier take-over --dry-run", "continues at the end of the tier", "would take over 2 partitions")
		require.Zero(t, successor.changesOfStore())
		successor.expectCommand(0, "tier take-over events", "took over 1 partition")
		successor.expectCommand(0, "health", "Run kbroker tier take-over again")
		successor.expectCommand(0, "tier take-over", "took over 1 partition")
		time.Sleep(10 * time.Second)
		successor.restore("state" + from)
		successor.rounds = original.rounds
		successor.write(3)
		successor.settle()
		require.NotContains(t, successor.expectCommand(0, "health"), "take-over")

		original.startAll()
		original.awaitHealthSays("another cluster has restored")
		original.expectCommand(0, "topic delete events state")
		time.Sleep(10 * time.Second)
		successor.settle()
	})
}

func TestCopyByAReadOnlyRestore(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		drill, from := original.replacement(), " --from "+original.storeOwner().String()
		defer drill.close()
		original.expectCommand(1, "tier restore --all --read-only --from "+drill.storeOwner().String(), "whose uploads would stop")
		drill.expectCommand(1, "tier restore --all"+from, "is running", "--read-only")
		before := drill.changesOfStore()
		drill.restore("--all --read-only" + from)
		drill.restore("--all --read-only" + from)
		drill.check()
		drill.write(10)
		drill.check()
		require.Equal(t, before, drill.changesOfStore())
		original.settle()

		drill.expectCommand(0, "tier take-over --force")
		original.requireFenced("events")
		drill.settle()
	})
}

func TestCopyThatHasFencedTheOriginalGivesTheTierBack(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		other := original.replacement()
		defer other.close()
		other.restore("--all --force --from " + original.storeOwner().String())
		original.requireFenced("events")
		original.appendRecords("plain", "a=1")
		other.write(1)
		other.settle()
		original.expectCommand(1, "tier take-over", "is running")
		other.close()
		original.crashAll()
		original.awaitHealthSays("take the tier back with kbroker tier take-over")
		original.expectCommand(0, "tier take-over", "took over 3 partitions")
		original.rounds = other.rounds
		original.write(2)
		original.settle()
		other.startAll()
		other.requireFenced("state")
	})
}

func TestCopyRestoredInPlaceContinuesAboveTheTier(t *testing.T) {
	for _, restarts := range []int{0, 3} { // they raise the leader epochs in the tier
		runStory(t, func(_ *testing.T, original *story) {
			restored := original.backUp()
			defer restored.close()
			for range restarts {
				original.backUp()
			}
			original.write(1)
			original.settle()
			original.close()
			restored.startAll()
			for _, n := range restored.running() {
				n.store.SetLatency(50 * time.Millisecond)
			}
			restored.rounds = original.rounds
			restored.write(2, 3)
			restored.settle()
			restored.crashAll()
			restored.check()
		})
	}
}

// Without the store, the restored cluster cannot know that it uses offsets again.
func TestCopyInConflictWithTheTierLosesNeitherSide(t *testing.T) {
	for _, keep := range []string{"log", "tier"} {
		t.Run(keep, func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				original.setTopicConfigs("state", "min.compaction.lag.ms=3600000")
				restored := original.backUp()
				defer restored.close()
				original.write(111)
				original.settle()
				original.close()
				restored.startWithoutStore()
				restored.write(222, 333)
				restored.setStoreAway(false)
				restored.awaitHealthSays("has other records than the tier")
				time.Sleep(20 * time.Second)
				restored.check()
				restored.crashAll()
				time.Sleep(20 * time.Second)
				restored.check()

				restored.expectCommand(1, "tier take-over", "Choose with --keep log or --keep tier")
				restored.expectCommand(0, "tier take-over --keep "+keep, "took over 2 partitions")
				if keep == "tier" {
					restored.rounds = original.rounds
				}
				restored.write(4)
				restored.settle()
				require.Equal(t, len(tieredOfStory), restored.setAsideWith(map[string]string{"log": "k111", "tier": "k333"}[keep]))
				dumped := 0
				for _, key := range restored.bucket.Keys("set-aside/") { // An upload may have split the round.
					dumped += strings.Count(strings.Join(restored.dumpedObject(key), " "), "k111=111")
				}
				require.Equal(t, map[string]int{"log": len(tieredOfStory)}[keep], dumped)
			})
		})
	}
}

// setAsideWith counts the objects and the files with records that were set aside which contain a text.
func (s *story) setAsideWith(text string) (count int) {
	for _, key := range s.bucket.Keys("set-aside/") {
		count += bytes.Count(s.bucket.Content(key), []byte(text))
	}
	for _, n := range s.running() {
		names, err := vfs.ReadNames(n.disk, "/data")
		require.NoError(s, err)
		for _, name := range names {
			if strings.HasSuffix(name, ".truncated.log") {
				content, err := vfs.ReadFile(n.disk, "/data/"+name)
				require.NoError(s, err)
				count += bytes.Count(content, []byte(text))
			}
		}
	}
	return count
}

func TestLostMarkOfTheStoreIsWrittenAgain(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		owner := s.storeOwner()
		require.NoError(t, s.bucket.Delete(t.Context(), []string{holder.MarkKey(owner)}))
		s.awaitHealthSays("no expiry rule applies")
		s.close()
		require.NoError(t, s.bucket.Delete(t.Context(), s.bucket.Keys(holder.ClusterPrefix(owner))))
		s.startAll()
		s.write(1)
		s.settle()
	})
}

func TestCopyOfDisksAndManifestsContinuesAboveTheObjects(t *testing.T) {
	for _, inPlace := range []bool{true, false} {
		runStory(t, func(t *testing.T, original *story) {
			keys := []string{manifest.Key(original.storedManifest("events").Partition), manifest.Key(original.storedManifest("state").Partition)}
			restored := original.backUp()
			defer restored.close()
			early := original.bucket.Clone()
			original.write(1)
			original.settle()
			original.close()
			for _, key := range keys {
				putInto(t, original.bucket, key, early.Content(key))
			}
			if inPlace {
				restored.startAll()
				restored.awaitInSync()
			} else {
				restored.recoverNodes(1, 2, 3)
			}
			restored.awaitHealthSays("kbroker tier take-over")
			restored.expectCommand(0, "tier take-over", "events-0 is rebuilt", "state-0 is rebuilt")
			restored.rounds = original.rounds
			restored.write(2)
			restored.settle()
		})
	}
}
