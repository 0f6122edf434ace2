package remedies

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
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRemediesForRefusalsOfTheTier(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){
		"in one cluster": harness.InTurn(upgradeAnUnsafeStore, enableTheKeyOfTheStore, raiseTheVersionOfKbroker, chooseAmongDeletedTopics,
			findTheBackupAndRehearse, completeTheCopyOfABucket),
	})
}

func upgradeAnUnsafeStore(s *harness.Story) {
	time.Sleep(time.Minute) // Objects that compaction has replaced are deleted even in an unsafe store (holder.H1).
	s.Close()
	before := s.Bucket.Keys(manifest.TopicsPrefix)
	require.NotEmpty(s, before)
	s.Each(func(n *harness.Node) error {
		o, err := n.Options()
		n.Store.SetHook(func(memstore.Request) memstore.Fault { return memstore.Fault{IgnoreCondition: true} })
		if err == nil {
			n.Node, err = node.Start(s.Context(), o)
		}
		return err
	})
	s.AwaitFinding("tier-store-unusable", "Upgrade the object store")
	s.WriteNext()
	time.Sleep(5 * time.Second)
	require.Equal(s, before, s.Bucket.Keys(manifest.TopicsPrefix))
	repairStore(s)
}

// repairStore ends the faults of the store. No broker needs a restart.
func repairStore(s *harness.Story) {
	for _, n := range s.Running() {
		n.Store.SetHook(nil)
	}
	s.MustRun("health --wait 2m")
	s.Settle()
}

// The S3 store reports a disabled KMS key as ErrSettings.
func enableTheKeyOfTheStore(s *harness.Story) {
	for _, n := range s.Running() {
		refuseStore(n, objectstore.ErrSettings)
	}
	s.WriteNext()
	s.AwaitFinding("tier-store-unusable", "change its settings")
	repairStore(s)
}

func raiseTheVersionOfKbroker(s *harness.Story) {
	const upgrade = "feature upgrade"

	s.LowerToLastRelease()
	s.RestartAllWith() // The active controller does not notice a record that bypasses it.
	s.WriteNext()
	s.Follow(s.ExpectFinding(0, "upgrade-not-finalized", "kbroker "+upgrade), upgrade)
	s.ExpectCommand(1, "tier leave events --discard", "leave out --discard to keep these records")
	s.ExpectCommand(0, "tier leave events", harness.LeftTheTier)
	s.Check()
	harness.UploadAgain(s)
	s.Settle()
}

// Three topics have had the name state, and the first one is wanted.
func chooseAmongDeletedTopics(s *harness.Story) {
	s.MustRun("config alter broker default --set remote.log.delete.delay.ms=3d")
	first := s.StoredManifest("state").Partition.Topic.String()
	for _, record := range []string{"second=2", "third=3"} {
		s.MustRun("topic delete state")
		s.CreateTiered("state", 3, harness.UploadSoon)
		s.UploadEach("state", record)
	}
	refusal := s.ExpectCommand(1, "tier restore state", "name one by its tier id", first)
	second := regexp.MustCompile(`tier id: (?:, )?([\w-]+)`).FindStringSubmatch(strings.Replace(refusal, first, "", 1))[1]
	s.ExpectCommand(1, "tier restore "+second, "Delete that topic, or choose another name with --as")
	s.Restore(second + " --as second")
	require.Equal(s, []string{"0 second=2"}, s.CommittedRecords("second"))
	s.MustRun("topic delete state")
	s.Restore(first)
}

func findTheBackupAndRehearse(original *harness.Story) {
	original.Settle()
	id, s := original.StoreOwner().String(), original.Replacement()
	defer s.Close()
	from := " --from " + id
	for _, mistake := range []string{"--all", "events", "events --from other"} {
		_, refusal := s.CommandLine("tier restore " + mistake)
		s.Follow(refusal, "tier backups", id)
	}
	s.ExpectCommand(1, "tier restore event --read-only"+from, "--all --dry-run shows those that it has")
	_, topics := s.CommandLine("tier restore --all --dry-run" + from)
	require.Contains(s, topics, "events")
	s.ExpectCommand(1, "tier restore --all"+from, "rehearse with --read-only")
	s.ExpectCommand(1, "tier restore events --read-only"+from, "Start more brokers")
	s.Nodes[4] = &harness.Node{Cluster: s.Cluster, ID: 4, Roles: harness.BrokerOnly, Disk: memfs.New()}
	require.NoError(s, s.Nodes[4].Start())
	s.Restore("--all --read-only" + from)
	s.Check()
	original.WriteNext()
}

// The restore begins while objects are still being copied to another bucket.
func completeTheCopyOfABucket(original *harness.Story) {
	original.Write(777)
	original.Settle()
	bucket := original.Bucket
	original.Bucket = bucket.Clone()
	late, s := loseObjectsWith(original, "k777"), original.Replacement()
	defer s.Close()
	original.Bucket = bucket
	arguments := "--all --replication-factor 3 --from " + original.StoreOwner().String()
	s.ExpectCommand(1, "tier restore "+arguments, "Complete the copy of the bucket")
	putBack(s, late)
	s.Restore(arguments)
	s.WriteNext()
	s.Settle()
}

func TestRemedyForARestoreThatCannotCreateTheOffsets(t *testing.T) {
	const factor = "offsets.topic.replication.factor"

	harness.FollowInTurn(t, func(s *harness.Story) {
		from := s.LoseAfterBackup()
		s.Each(func(n *harness.Node) error {
			n.Disk = memfs.New()
			return n.Start(factor + "=5")
		})
		time.Sleep(5 * time.Second)
		s.ExpectCommand(1, "tier restore --all"+from, "cannot be created (see "+factor)
		for _, n := range s.Running() {
			n.Restart(factor + "=3")
		}
		s.MustRun("health --wait 1m")
		s.Restore("--all" + from)
	})
}

// A job copies the topic in to the topic out, whose uploads lag. It keeps its position outside the cluster.
func TestRemedyForAJobThatKeepsItsOwnOffsets(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		original.CreateTiered("in", 3, harness.UploadSoon)
		original.CreateTiered("out", 3, harness.UploadSoon)
		input, copiedAt := []string{"a=1", "b=2", "c=3"}, map[string]time.Time{}
		for _, record := range input {
			original.AppendRecords("in", record)
			original.AppendRecords("out", record)
			copiedAt[record] = time.Now()
			time.Sleep(10 * time.Second)
			original.SetTopicConfigs("out", "remote.upload.interval.ms=3600000")
		}
		from, s := original.LoseAfterBackup(), original.Replacement()
		defer s.Close()
		s.ExpectCommand(0, "tier restore --all --dry-run"+from, "Put jobs that keep their offsets elsewhere back to where they were then")
		safe := s.Restore("--all" + from).SafeTime
		require.False(t, safe.IsZero())
		require.Equal(t, []string{"0 a=1"}, s.CommittedRecords("out"))
		for _, record := range input {
			if copiedAt[record].After(safe) {
				s.AppendRecords("out", record)
			}
		}
		// The safe time is a lower bound, so the job may repeat a record, but skips none.
		for _, topic := range []string{"in", "out"} {
			require.Equal(t, map[string]string{"a": "1", "b": "2", "c": "3"}, s.Serves(s.Leader(topic, 0), topic, kgo.ReadCommitted()).Values)
		}
		s.Check()
	})
}
