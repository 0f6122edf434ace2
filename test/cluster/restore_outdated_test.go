package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOutdatedDisksDoNotRepeatACanceledDeletion(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		id := original.storedManifest("events").Partition.Topic
		original.expectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=1m")
		original.expectCommand(0, "topic delete events")
		s := original.backUp()
		defer s.close()
		original.awaitInSync()
		original.restore("events")
		original.appendRecords("events", "later=1")
		time.Sleep(5 * time.Second)
		want := original.committedRecords("events")
		original.close()

		s.startAll()
		time.Sleep(time.Minute)
		s.restore("events")
		s.awaitInSync()
		require.Equal(t, want, s.committedRecords("events"))

		s.expectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=0")
		s.expectCommand(0, "topic delete events")
		s.awaitOnlyFence(id)
		require.NotContains(t, strings.Join(s.bucket.Keys(""), " "), "undeleted")
	})
}

func TestOutdatedDisksGetTheTierThatATopicGotLater(t *testing.T) {
	for _, c := range []struct{ recovered, written bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				original.appendRecords("plain", "a=1")
				s := original.backUp()
				defer s.close()
				original.awaitInSync()
				original.setTopicConfigs("plain", "remote.storage.enable=true", uploadSoon)
				original.appendRecords("plain", "b=2")
				time.Sleep(3 * time.Second)
				from := original.loseAfterBackup()
				if c.recovered {
					s.recoverNodes(1, 2, 3)
					s.expectCommand(0, "tier take-over")
				} else {
					s.startAll()
					s.awaitInSync()
				}
				takeOver := "tier take-over plain"
				if c.written {
					s.appendRecords("plain", "c=3")
				}
				const enable = "config alter topic plain --set remote.storage.enable=true"
				s.expectCommand(1, "tier restore plain --as other"+from, enable, takeOver)
				s.expectCommand(0, enable)
				if c.written {
					s.expectCommand(1, takeOver, "--keep")
					require.Equal(t, []string{"0 a=1", "1 c=3"}, s.committedRecords("plain"))
					takeOver += " --keep tier"
				}
				s.expectCommand(0, takeOver)
				time.Sleep(3 * time.Second)
				s.awaitInSync()
				require.Equal(t, []string{"0 a=1", "1 b=2"}, s.committedRecords("plain"))
			})
		})
	}
}

func TestLeavingTheTierAsksForANewBackup(t *testing.T) {
	runStory(t, func(_ *testing.T, s *story) {
		s.expectCommand(0, "tier leave events", leftTheTier, "take a new backup")
	})
}
