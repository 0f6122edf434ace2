package remedies

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRemediesForLeadersThatWaitForTheTier(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){
		"outdated manifests": rebuildManifestsAfterARestore,
		"a lost store":       leaveAStoreThatAnElectionWaitsFor,
	})
}

// putBackOlderDisks leaves the cluster stopped, with a round that only the store has.
func putBackOlderDisks(s *harness.Story) {
	backup := s.BackUp()
	s.WriteNext()
	s.Settle()
	s.Close()
	for id, n := range s.Nodes {
		n.Disk = backup.Nodes[id].Disk
	}
}

func rebuildManifestsAfterARestore(s *harness.Story) {
	s.Settle()
	events, state := s.StoredManifest("events"), s.StoredManifest("state")
	putBackOlderDisks(s)
	harness.SpoiledManifests["rolled back"](s.T, s.Bucket, events)
	harness.SpoiledManifests["lost"](s.T, s.Bucket, state)
	s.StartAll()
	time.Sleep(10 * time.Second)
	s.ExpectCommand(4, "key get events k1002 --timeout 3s", "if that lasts, see kbroker health")
	s.Follow(s.ExpectFinding(1, "tier-objects-ahead"), "tier take-over")
}

// The disks have all records. After an unclean election, a partition takes no requests until it has seen the store, which is gone for good.
func leaveAStoreThatAnElectionWaitsFor(s *harness.Story) {
	keepOnDisks(s)
	s.WriteNext()
	for _, n := range s.Running() {
		n.Kill(1, 100)
	}
	s.Bucket = harness.NewBucket()
	electUncleanlyWithoutStore(s)
	s.AwaitFinding("tier-comparison-waiting", "kbroker tier leave")
	s.ExpectCommand(1, "tier leave events --discard", "add --accept-loss")
	moveToAnEmptyStore(s, " --discard --accept-loss")
}

// electUncleanlyWithoutStore starts the crashed nodes, and has the topic events elect a leader before the last one is back.
func electUncleanlyWithoutStore(s *harness.Story) {
	late := s.Nodes[4]
	delete(s.Nodes, late.ID)
	s.StartWithoutStore()
	time.Sleep(30 * time.Second)
	s.CommandLine("leader elect events --unclean")
	s.Nodes[late.ID] = late
	require.NoError(s, late.StartWithBucket(harness.FailingBucket))
}
