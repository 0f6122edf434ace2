package tiered

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestOutdatedDisksDoNotRepeatACanceledDeletion(t *testing.T) {
	t.Run("a note", func(t *testing.T) { cancelDeletionAfterBackup(t, false, 0) })
	t.Run("no note", func(t *testing.T) { cancelDeletionAfterBackup(t, true, 0) })
	t.Run("no note, restored before", func(t *testing.T) { cancelDeletionAfterBackup(t, true, 1) })
}

func cancelDeletionAfterBackup(t *testing.T, withoutNote bool, earlierRestores int) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		id := original.StoredManifest("events").Partition.Topic
		original.ExpectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=1m")
		original.ExpectCommand(0, "topic delete events")
		for range earlierRestores {
			original.Restore("events")
			time.Sleep(3 * time.Second) // until its configs are saved
			original.ExpectCommand(0, "topic delete events")
		}
		s := original.BackUp()
		defer s.Close()
		original.AwaitInSync()
		original.Restore("events")
		original.AppendRecords("events", "later=1")
		original.AwaitUploaded("events", 5)
		time.Sleep(5 * time.Second)
		want := original.CommittedRecords("events")
		original.Close()
		if withoutNote { // A restore at kbroker.version 3 has written none.
			notes := slices.DeleteFunc(s.Bucket.Keys(""), func(key string) bool { return !strings.Contains(key, "undeleted") })
			require.NotEmpty(t, notes)
			require.NoError(t, s.Bucket.Delete(t.Context(), notes))
		}

		s.StartAll()
		time.Sleep(time.Minute)
		s.Restore("events")
		s.AwaitInSync()
		require.Equal(t, want, s.CommittedRecords("events"))

		s.ExpectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=0")
		s.ExpectCommand(0, "topic delete events")
		s.AwaitOnlyFence(id)
		require.NotContains(t, strings.Join(s.Bucket.Keys(""), " "), "undeleted")
	})
}

func TestOutdatedDisksGetTheTierThatATopicGotLater(t *testing.T) {
	for _, c := range []struct{ recovered, written bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			harness.RunStory(t, func(t *testing.T, original *harness.Story) {
				original.AppendRecords("plain", "a=1")
				s := original.BackUp()
				defer s.Close()
				original.AwaitInSync()
				original.SetTopicConfigs("plain", "remote.storage.enable=true", harness.UploadSoon)
				original.AppendRecords("plain", "b=2")
				time.Sleep(3 * time.Second)
				from := original.LoseAfterBackup()
				switch {
				case c.recovered:
					s.RecoverNodes(1, 2, 3)
				case c.written:
					s.StartWithoutStore()
				default:
					s.StartAll()
					cl := s.Client(kgo.DefaultProduceTopic("plain"))
					defer cl.Close()
					require.ErrorIs(t, cl.ProduceSync(t.Context(), harness.RecordOf("early=1")).FirstErr(), kerr.PolicyViolation)
				}
				s.AwaitInSync()
				takeOver := "tier take-over plain"
				if c.written {
					s.AppendRecords("plain", "c=3")
					s.SetStoreAway(false)
					time.Sleep(10 * time.Second)
				}
				const enable = "config alter topic plain --set remote.storage.enable=true"
				s.AwaitFinding("tier-detached", "before it was tiered")
				s.ExpectCommand(1, "tier take-over", "topic plain is left", enable)
				s.ExpectFinding(1, "tier-detached", "topic plain takes no writes", enable)
				s.ExpectCommand(1, "tier restore plain --as other"+from, enable, takeOver)
				s.ExpectCommand(0, enable)
				if c.written {
					s.ExpectCommand(1, takeOver, "--keep")
					require.Equal(t, []string{"0 a=1", "1 c=3"}, s.CommittedRecords("plain"))
					takeOver += " --keep tier"
				}
				s.ExpectCommand(0, takeOver)
				time.Sleep(3 * time.Second)
				s.AwaitInSync()
				s.AppendRecords("plain", "d=4")
				require.Equal(t, []string{"0 a=1", "1 b=2", "2 d=4"}, s.CommittedRecords("plain"))
			})
		})
	}
}

func TestOutdatedDisksFindTheTierThatATopicHasLeft(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		original.ExpectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=1m")
		id, s := original.StoredManifest("events").Partition.Topic, original.BackUp()
		defer s.Close()
		original.AwaitInSync()
		original.ExpectCommand(0, "tier leave events", harness.LeftTheTier, "take a new backup")
		time.Sleep(5 * time.Second)
		require.NotContains(t, original.ExpectCommand(0, "tier backups"), "events", "it is no deleted topic")
		original.Close()

		s.StartAll()
		require.False(t, s.StoredManifest("events").Deleted)
		s.Check()
		s.ExpectCommand(0, "tier leave events", harness.LeftTheTier)
		time.Sleep(time.Minute)
		s.AwaitOnlyFence(id)
	})
}

func TestOutdatedDisksGiveOutNoSchemaIDAgain(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		original.SetTopicConfigs("_schemas", "remote.upload.interval.ms=3600000")
		s := original.BackUp()
		defer s.Close()
		original.AwaitInSync()
		lost := original.Nodes[1].Registry().Register("lost", 2)
		require.Equal(t, original.Schema+1, lost, "a restart skips no ids")
		original.LoseAfterBackup()
		s.StartAll()
		s.AwaitInSync()
		require.Greater(t, s.Nodes[1].Registry().Register("new", 3), lost)
	})
}

func TestDownloadGoesOnAtOnceAfterAGiveUp(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, s *harness.Story) {
		m := s.StoredManifest("events")
		require.NoError(t, s.Bucket.Delete(t.Context(), []string{m.Objects[0].Key(m.Partition)}))
		s.ExpectCommand(0, "tier leave events --no-wait")
		time.Sleep(65 * time.Second)
		stalled := s.AskHealth()
		s.ExpectCommand(0, "tier check events --verify --give-up-missing")
		time.Sleep(3 * time.Second)
		require.False(t, s.Nodes[1].Node.Parts().Metadata.Image().Topic("events").Tiered())
		require.NoError(t, stalled.Check("tier-download-failing"))
	})
}
