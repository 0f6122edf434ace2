package cluster

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

func TestRemediesForRefusalsOfTheTier(t *testing.T) {
	followEach(t, map[string]func(*story){
		"in one cluster": inTurn(upgradeAnUnsafeStore, enableTheKeyOfTheStore, raiseTheVersionOfKbroker, chooseAmongDeletedTopics,
			findTheBackupAndRehearse, completeTheCopyOfABucket),
	})
}

func upgradeAnUnsafeStore(s *story) {
	s.close()
	before := s.bucket.Keys(manifest.TopicsPrefix)
	require.NotEmpty(s, before)
	s.each(func(n *clusterNode) error {
		o, err := n.options()
		n.store.SetHook(func(memstore.Request) memstore.Fault { return memstore.Fault{IgnoreCondition: true} })
		if err == nil {
			n.node, err = node.Start(s.Context(), o)
		}
		return err
	})
	s.awaitHealthSays("Upgrade the store, or use another one")
	s.writeNext()
	time.Sleep(5 * time.Second)
	require.Equal(s, before, s.bucket.Keys(manifest.TopicsPrefix))
	s.repairStore()
}

// repairStore ends the faults of the store. No broker needs a restart.
func (s *story) repairStore() {
	for _, n := range s.running() {
		n.store.SetHook(nil)
	}
	s.mustRun("health --wait 2m")
	s.settle()
}

// The S3 store reports a disabled KMS key as ErrSettings.
func enableTheKeyOfTheStore(s *story) {
	for _, n := range s.running() {
		n.refuseStore(objectstore.ErrSettings)
	}
	s.writeNext()
	s.awaitHealthSays("It needs a restart only if you change its settings")
	s.repairStore()
}

func raiseTheVersionOfKbroker(s *story) {
	const upgrade = "feature upgrade"

	s.lowerToLevel3()
	s.restartAllWith() // The active controller does not notice a record that bypasses it.
	s.writeNext()
	s.expectCommand(0, "health", "run kbroker "+upgrade)
	refusal := s.expectCommand(1, "tier leave events")
	s.follow(refusal, upgrade)
	s.expectCommand(1, "tier leave events --discard", "leave out --discard to keep these records")
	s.expectCommand(0, "tier leave events", leftTheTier)
	s.check()
	uploadAgain(s)
	s.settle()
}

// Three topics have had the name state, and the first one is wanted.
func chooseAmongDeletedTopics(s *story) {
	s.mustRun("config alter broker default --set remote.log.delete.delay.ms=3d")
	first := s.storedManifest("state").Partition.Topic.String()
	for _, record := range []string{"second=2", "third=3"} {
		s.mustRun("topic delete state")
		s.createTiered("state", 3, uploadSoon)
		s.uploadEach("state", record)
	}
	refusal := s.expectCommand(1, "tier restore state", "name one by its tier id", first)
	second := regexp.MustCompile(`tier id: (?:, )?([\w-]+)`).FindStringSubmatch(strings.Replace(refusal, first, "", 1))[1]
	s.expectCommand(1, "tier restore "+second, "Delete that topic, or choose another name with --as")
	s.restore(second + " --as second")
	require.Equal(s, []string{"0 second=2"}, s.committedRecords("second"))
	s.mustRun("topic delete state")
	s.restore(first)
}

func findTheBackupAndRehearse(original *story) {
	original.settle()
	id, s := original.storeOwner().String(), original.replacement()
	defer s.close()
	from := " --from " + id
	for _, mistake := range []string{"--all", "events", "events --from other"} {
		_, refusal := s.commandLine("tier restore " + mistake)
		s.follow(refusal, "tier backups", id)
	}
	s.expectCommand(1, "tier restore event --read-only"+from, "--all --dry-run shows those that it has")
	_, topics := s.commandLine("tier restore --all --dry-run" + from)
	require.Contains(s, topics, "events")
	s.expectCommand(1, "tier restore --all"+from, "rehearse with --read-only")
	s.expectCommand(1, "tier restore events --read-only"+from, "Start more brokers")
	s.nodes[4] = &clusterNode{c: s.cluster, id: 4, roles: brokerOnly, disk: memfs.New()}
	require.NoError(s, s.nodes[4].start())
	s.restore("--all --read-only" + from)
	s.check()
	original.writeNext()
}

// The restore begins while objects are still being copied to another bucket.
func completeTheCopyOfABucket(original *story) {
	original.write(777)
	original.settle()
	bucket := original.bucket
	original.bucket = bucket.Clone()
	late, s := original.loseObjectsWith("k777"), original.replacement()
	defer s.close()
	original.bucket = bucket
	arguments := "--all --replication-factor 3 --from " + original.storeOwner().String()
	s.expectCommand(1, "tier restore "+arguments, "Complete the copy of the bucket")
	s.putBack(late)
	s.restore(arguments)
	s.writeNext()
	s.settle()
}

func TestRemedyForARestoreThatCannotCreateTheOffsets(t *testing.T) {
	const factor = "offsets.topic.replication.factor"

	followInTurn(t, func(s *story) {
		from := s.loseAfterBackup()
		s.each(func(n *clusterNode) error {
			n.disk = memfs.New()
			return n.start(factor + "=5")
		})
		time.Sleep(5 * time.Second)
		s.expectCommand(1, "tier restore --all"+from, "cannot be created (see "+factor)
		for _, n := range s.running() {
			n.restart(factor + "=3")
		}
		s.mustRun("health --wait 1m")
		s.restore("--all" + from)
	})
}

// A job copies the topic in to the topic out, whose uploads lag. It keeps its position outside the cluster.
func TestRemedyForAJobThatKeepsItsOwnOffsets(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createTiered("in", 3, uploadSoon)
		original.createTiered("out", 3, uploadSoon)
		input, copiedAt := []string{"a=1", "b=2", "c=3"}, map[string]time.Time{}
		for _, record := range input {
			original.appendRecords("in", record)
			original.appendRecords("out", record)
			copiedAt[record] = time.Now()
			time.Sleep(10 * time.Second)
			original.setTopicConfigs("out", "remote.upload.interval.ms=3600000")
		}
		from, s := original.loseAfterBackup(), original.replacement()
		defer s.close()
		s.expectCommand(0, "tier restore --all --dry-run"+from, "Put jobs that keep their offsets elsewhere back to where they were then")
		safe := s.restore("--all" + from).SafeTime
		require.False(t, safe.IsZero())
		require.Equal(t, []string{"0 a=1"}, s.committedRecords("out"))
		for _, record := range input {
			if copiedAt[record].After(safe) {
				s.appendRecords("out", record)
			}
		}
		// The safe time is a lower bound, so the job may repeat a record, but skips none.
		for _, topic := range []string{"in", "out"} {
			require.Equal(t, map[string]string{"a": "1", "b": "2", "c": "3"}, s.serves(s.leader(topic, 0), topic, kgo.ReadCommitted()).values)
		}
		s.check()
	})
}
