package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

func TestRemediesForLostNodes(t *testing.T) {
	followEach(t, map[string]func(*story){
		"a fixed voter":  inTurn(replaceAFixedVoter, drainAVoterOnceThereIsRoom),
		"leaders":        inTurn(electAsADrainAdvises, electAsHealthAdvises),
		"a second drill": inTurn(nameTheControllersOfASecondRecovery, stopTheNodesBeforeARecovery),
	})
}

// requireVoteOfNode2 changes the metadata while the majority needs that node.
func (s *story) requireVoteOfNode2() {
	s.mustRun("health --wait 1m")
	require.NoError(s, s.nodes[3].stop())
	s.mustRun("topic create voted --replication-factor 2")
	s.mustRun("topic delete voted")
	require.NoError(s, s.nodes[3].start())
}

func replaceAFixedVoter(s *story) {
	s.loseBroker(2)
	s.expectCommand(1, "health", "start it, or another node with its id and address")
	s.nodes[2].disk = memfs.New()
	require.NoError(s, s.nodes[2].start())
	s.requireVoteOfNode2()
}

// The tiered topics have a replica on every broker.
func drainAVoterOnceThereIsRoom(s *story) {
	s.loseBroker(2)
	health := s.expectCommand(1, "health", "broker drain 2 once another broker can take its replicas, then kbroker broker remove 2")
	s.nodes[5] = &clusterNode{c: s.cluster, id: 5, roles: brokerOnly, disk: memfs.New()}
	require.NoError(s, s.nodes[5].start())
	s.follow(health, `broker drain \d`)
	s.follow(health, `broker remove \d`, "whose voters are fixed; run a controller with its id and address")
	n := s.nodes[2]
	n.roles, n.disk = controllerOnly, memfs.New()
	require.NoError(s, n.start())
	s.requireVoteOfNode2()
}

// loseTheLeaderOfTheTier leaves the topic events with an outdated replica, and state with none. The tier has all records.
func (s *story) loseTheLeaderOfTheTier() {
	s.assignTo("4,3")
	s.mustRun("reassign start state:0=4")
	require.NoError(s, s.nodes[3].stop())
	s.writeNext()
	time.Sleep(10 * time.Second)
	require.NoError(s, s.nodes[4].stop())
	require.NoError(s, s.nodes[3].start())
	time.Sleep(15 * time.Second)
}

func electAsADrainAdvises(s *story) {
	s.loseTheLeaderOfTheTier()
	s.follow(s.expectCommand(1, "broker drain 4"), `leader elect events:0 --unclean`)
	refusal := s.expectCommand(1, "broker drain 4")
	s.follow(refusal, `reassign start state:0=\d`)
	s.follow(refusal, `leader elect state:0 --unclean`)
	s.mustRun("broker drain 4")
	s.check()
	require.NoError(s, s.nodes[4].start())
	s.follow(s.expectCommand(0, "health --wait 1m", "/data of broker 4 takes no new replicas"), `broker uncordon 4`)
}

func electAsHealthAdvises(s *story) {
	s.loseTheLeaderOfTheTier()
	health := s.expectCommand(1, "health", "or go on with the longest log on a running broker", "needs a new replica first")
	s.follow(strings.Replace(health, "=BROKER", "=2", 1), `reassign start state:0=2`)
	s.follow(health, `leader elect --unclean [\w ]+`)
	s.mustRun("broker remove 4 --force")
	delete(s.nodes, 4)
	s.follow(s.expectCommand(1, "health", "broker 4 was removed but still has replicas"), `broker drain 4`)
	require.NotContains(s, s.mustRun("health --wait 1m"), "was removed")
}

// Two drills start from the same backup. The second has only node 3, whose configuration still names the controllers of the first.
func nameTheControllersOfASecondRecovery(original *story) {
	original.onTiered(holdUploads)
	original.writeNext()
	inADrill(func(s *story) {
		n := s.nodes[3]
		second := &clusterNode{c: s.cluster, id: 3, roles: combined, disk: n.disk.CrashClone(1, 100)}
		s.recoverNodes(1, 2, 3, 4)
		want := s.serves(s.leader("state", 0), "state", kgo.ReadCommitted()).values
		s.writeNext()
		require.NoError(s, n.stop())
		require.NoError(s, second.prepareRecovery())
		require.ErrorContains(s, second.start(), "or name the controllers of this recovery in the configuration")
		require.NoError(s, second.start("listeners=PLAINTEXT://"+hostOf(3)+":9094,CONTROLLER://"+hostOf(3)+":9095",
			"controller.quorum.voters=3@"+hostOf(3)+":9095"))
		alone := &cluster{T: s.T, net: s.net, nodes: map[int32]*clusterNode{3: second}, clientOptions: []kgo.Opt{kgo.SeedBrokers(hostOf(3) + ":9094")}}
		defer alone.close()
		alone.setTopicConfigs("state", "min.insync.replicas=1") // The high watermark of a former follower cannot advance without this.
		time.Sleep(15 * time.Second)
		require.Equal(s, want, alone.serves(alone.leader("state", 0), "state", kgo.ReadCommitted()).values)
		alone.close()
		require.NoError(s, n.start())
	})(original)
	uploadAgain(original)
}

func stopTheNodesBeforeARecovery(s *story) {
	require.ErrorContains(s, s.nodes[1].prepareRecovery(), "stop the node first")
	s.close()
	s.recoverNodes(1, 2, 3, 4)
	s.mustRun("tier take-over")
}
