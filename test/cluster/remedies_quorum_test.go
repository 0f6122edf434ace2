package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/node/recovery"
)

func TestRemediesForTheQuorum(t *testing.T) {
	followEach(t, map[string]func(*story){
		"voters are replaced":        replaceVoters,
		"a damaged metadata log":     repairMetadataLogs,
		"no replacements":            goOnWithOneNode,
		"two clusters":               giveUpTheSecondCluster,
		"a node at a new address":    inTurn(moveABroker, moveAfterAnUnrecordedStart, changeVotersOverSlowLinks),
		"a controller moves":         moveAController,
		"a lone voter":               addVotersToALoneOne,
		"a voter names only itself":  nameOtherBootstrapServers,
		"a recovery that is refused": completeARecovery,
		"a node after the recovery":  admitALateNode,
		"a lost disk is formatted":   undoAFormat,
	})
}

// useBootstrapServer makes the nodes look for a dynamic quorum at node 1 when they start next.
func (s *story) useBootstrapServer() {
	s.settings = append(slices.Clone(s.settings), "controller.quorum.voters=", "controller.quorum.bootstrap.servers="+hostOf(1)+":9093")
}

func replaceVoters(s *story) {
	s.follow(s.expectCommand(1, "quorum remove 2"), `feature upgrade kraft.version=1`)
	s.useBootstrapServer()
	s.restartWith(s.nodes[2], memfs.New())
	s.follow(s.expectCommand(1, "quorum add 2", "the former disk of controller 2 is still a voter"), `quorum remove \d`)
	s.expectCommand(0, "quorum add 2")
	s.awaitVoters(1, 2, 3)
	s.check()

	s.loseBroker(2)
	delete(s.nodes, 2)
	s.follow(s.expectCommand(1, "health"), `quorum remove \d`)
	s.enter(5)
	health := s.expectCommand(1, "health", "add a third with kbroker quorum add")
	s.expectCommand(0, "quorum add 5")
	s.follow(health, `broker drain \d`)
	s.follow(health, `broker remove \d`)
	s.awaitVoters(1, 3, 5)
	s.expectCommand(0, "health --wait 1m")
}

// One damaged log is repaired from the others. If all are damaged, the topics are rebuilt from their logs.
func repairMetadataLogs(s *story) {
	require.NoError(s, s.nodes[2].stop())
	damageMetadata(s.T, s.nodes[2].disk)
	require.NoError(s, s.nodes[2].start())
	s.check()

	s.close()
	for id := range int32(3) {
		damageMetadata(s.T, s.nodes[id+1].disk)
	}
	s.recoverNodes(1, 2, 3, 4)
	s.setTopicConfigs("events", uploadSoon, dropSoon)
	s.setTopicConfigs("state", uploadSoon, dropSoon, "cleanup.policy=compact")
	s.expectCommand(0, "tier take-over")
}

func goOnWithOneNode(s *story) {
	s.expectCommand(0, "broker cordon 4")
	s.onTiered("reassign start TOPIC:0=1,2,3")
	s.expectCommand(0, "broker drain 4")
	for _, n := range s.running() {
		n.kill(1, 100)
	}
	s.nodes, s.bootstrap = map[int32]*clusterNode{1: s.nodes[1]}, hostOf(1)
	o, err := s.nodes[1].options()
	require.NoError(s, err)
	_, err = mark(o)
	require.NoError(s, err)
	s.startAll()
	s.expectCommand(0, "config alter broker default --set min.insync.replicas=1")
	s.expectCommand(1, "health", "2 below min.insync.replicas, where writes with acks=all fail: _schemas-0, __transaction_state-0")
	for _, topic := range []string{"_schemas", "__transaction_state"} {
		s.expectCommand(0, "topic alter "+topic+" --config min.insync.replicas=1")
	}
	s.expectCommand(0, "tier take-over")
	s.write(2)
	require.Greater(s, s.nodes[1].registry().register("other", 2), s.schema)

	const metadataLog = "/data/" + model.ClusterMetadataTopic + "-0"
	n := s.nodes[1]
	require.NoError(s, n.stop())
	require.NoError(s, n.disk.Rename(metadataLog, "/away"))
	require.ErrorContains(s, n.start(), "put it back")
	require.NoError(s, n.disk.Rename("/away", metadataLog))
	require.NoError(s, n.start())
	for topic := range s.nodes[1].node.Parts().Metadata.Image().AllTopics() { // The checks wait for all replicas.
		s.expectCommand(0, "reassign start "+topic.Name+":0=1")
	}
}

// The second cluster has the same store, and must leave the tier of the first alone.
func giveUpTheSecondCluster(s *story) {
	s.close()
	s.each(func(n *clusterNode) error {
		if n.id != 2 && n.id != 3 {
			return nil
		}
		n.disk = memfs.New()
		return n.start()
	})
	time.Sleep(10 * time.Second)
	require.ErrorContains(s, s.nodes[1].start(), "INCONSISTENT_CLUSTER_ID")
	s.close()
	s.nodes[2].disk, s.nodes[3].disk = memfs.New(), memfs.New()
	s.recoverNodes(1, 4)
	s.expectCommand(0, "tier take-over")
}

// The broker first moves with its disk, and then back with an older copy of it.
func moveABroker(s *story) {
	n := s.nodes[4]
	elsewhere := &site{cluster: s.cluster, subnet: 10, controllers: []int32{1, 2, 3}, hosts: map[int32]string{4: "127.0.11.4"}}
	require.NoError(s, n.stop())
	require.NoError(s, elsewhere.start(4))
	s.check()
	copied := n.disk.CrashClone(1, 100)
	require.NoError(s, n.stop())
	require.NoError(s, elsewhere.start(4))
	s.write(2)
	require.NoError(s, n.stop())

	n.disk = copied
	require.ErrorContains(s, n.start(), "--moved")
	require.NoError(s, n.declareMoved())
	require.NoError(s, n.start())
}

// declareMoved makes the change of kbroker recover --moved.
func (n *clusterNode) declareMoved(settings ...string) error {
	o, err := n.options(settings...)
	require.NoError(n.c, err)
	d, err := recovery.Hold(o.FS, &o.Config.Node)
	require.NoError(n.c, err)
	return errors.Join(d.DeclareMoved(), d.Release())
}

// The broker crashes, because a clean shutdown would show that its disk is no copy.
func moveAfterAnUnrecordedStart(s *story) {
	n, awaitWarning := s.nodes[4], s.watchLog()
	disk := faultfs.New(n.disk, 1)
	disk.SetHook(failing(faultfs.OpWrite, "/data/"+recovery.IdentityFile, syscall.ENOSPC))
	require.NoError(s, n.stop())
	require.NoError(s, n.startOn(disk))
	awaitWarning("this start cannot be recorded; at a new address the node may need 'kbroker recover --moved'")
	s.mustRun("health --wait 1m")
	keepOnlyOnBroker4(s)
	s.loseBroker(4)

	elsewhere := &site{cluster: s.cluster, subnet: 10, controllers: []int32{1, 2, 3}, hosts: map[int32]string{4: "127.0.11.4"}}
	require.ErrorIs(s, elsewhere.start(4), recovery.ErrCopy)
	require.ErrorContains(s, n.declareMoved("log.dirs=/other"), "no log directory exists or can be written: check log.dirs")
	require.NoError(s, n.declareMoved())
	require.NoError(s, elsewhere.start(4))
	uploadAgain(s)
}

// First two removals overlap. Then a controller stays behind while the metadata keep changing.
func changeVotersOverSlowLinks(s *story) {
	s.makeDynamic()
	active := s.activeController()
	first, second := s.nodes[active.id%3+1], s.nodes[(active.id+1)%3+1]
	for _, n := range []*clusterNode{first, second} {
		s.net.SetDelay(hostOf(n.id), hostOf(active.id), 400*time.Millisecond)
		defer s.net.SetDelay(hostOf(n.id), hostOf(active.id), time.Millisecond)
	}
	ask := func(req kmsg.Request) kmsg.Response {
		cl := s.client()
		defer cl.Close()
		resp, err := cl.Broker(int(active.id)).Request(s.Context(), req)
		assert.NoError(s, err)
		return resp
	}
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() { ask(first.removeRequest()) })
	time.Sleep(100 * time.Millisecond)
	require.Equal(s, new("Another change of the controllers is not committed yet. Try again."),
		ask(second.removeRequest()).(*kmsg.RemoveRaftVoterResponse).ErrorMessage)
	others.Wait()
	s.mustRun(fmt.Sprint("quorum remove ", second.id))
	s.awaitVoters(active.id)

	others.Go(func() {
		for i := range 50 {
			req := kmsg.NewPtrIncrementalAlterConfigsRequest()
			req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "plain",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.bytes", Value: new(fmt.Sprint(1<<30 + i))}},
			}}
			ask(req)
			time.Sleep(200 * time.Millisecond)
		}
	})
	time.Sleep(4 * time.Second)
	add := fmt.Sprintf("quorum add %d %d", first.id, second.id)
	s.expectCommand(1, add, "does not have the whole metadata log yet. Try again")
	others.Wait()
	time.Sleep(time.Second)
	s.mustRun(add)
	s.awaitVoters(1, 2, 3)
}

// The quorum is static, so every node gets the new address. In the end the majority needs the controller that has moved.
func moveAController(s *story) {
	moved := &site{cluster: s.cluster, subnet: 10, controllers: []int32{1, 2, 3}, hosts: map[int32]string{2: "127.0.11.2"}}
	require.NoError(s, s.nodes[2].stop())
	started := make(chan error, 1)
	go func() { started <- moved.start(2) }()
	for _, id := range []int32{1, 3, 4} {
		time.Sleep(5 * time.Second)
		require.NoError(s, s.nodes[id].stop())
		require.NoError(s, moved.start(id))
	}
	require.NoError(s, <-started)
	s.awaitInSync()
	s.loseBroker(3)
	s.write(2)
	require.NoError(s, moved.start(3))
	s.expectCommand(0, "health --wait 1m")
}

func addVotersToALoneOne(s *story) {
	awaitWarning := s.watchLog()
	s.restartAllWith()
	s.expectCommand(0, "feature upgrade kraft.version=1")
	s.useBootstrapServer()
	s.expectCommand(0, "quorum remove 1")
	s.expectCommand(0, "quorum remove 3")
	s.expectCommand(1, "quorum remove 2", "add another one first")
	awaitWarning("add the others, or set controller.quorum.auto.join.enable=true on them")
	s.write(2)
	s.follow(s.expectCommand(0, "health --wait 1m", "is the only voter"), `quorum add \d \d`)
	s.awaitVoters(1, 2, 3)
	s.loseBroker(2)
	s.write(4)
	s.expectCommand(1, "quorum remove 3", "Bring them back first")
	require.NoError(s, s.nodes[2].start())
	s.mustRun("health --wait 1m")
	s.mustRun("quorum remove 3")
	s.nodes[3].restart("controller.quorum.auto.join.enable=true") // as the alert advises
	s.awaitVoters(1, 2, 3)
}

// An empty node that finds no cluster suggests a format. If that was a mistake, the second cluster must not harm the first.
func undoAFormat(s *story) {
	s.expectCommand(0, "feature upgrade kraft.version=1")
	s.useBootstrapServer()
	s.close()
	n := s.nodes[2]
	o, err := n.options()
	require.NoError(s, err)
	_, err = node.Format(o)
	require.Error(s, err, "the disk has data")

	n.disk = memfs.New()
	o.FS = n.disk
	ctx, cancel := context.WithTimeout(s.Context(), 15*time.Second)
	defer cancel()
	_, err = node.Start(ctx, o)
	require.ErrorContains(s, err, "kbroker format --standalone")
	_, err = node.Format(o)
	require.NoError(s, err)
	s.each(func(n *clusterNode) error {
		if n.roles == brokerOnly { // It stops if it asks the second cluster first.
			return nil
		}
		return n.start()
	})
	time.Sleep(15 * time.Second)
	require.Nil(s, n.node.Parts().Metadata.Image().Topic("events"))

	require.NoError(s, n.stop())
	n.disk = memfs.New()
	require.NoError(s, n.start())
	require.NoError(s, s.nodes[4].start())
	s.expectCommand(0, "quorum remove 2")
	s.expectCommand(0, "quorum add 2")
	s.expectCommand(0, "health --wait 1m")
}

// In a drill, the command first gets wrong settings, and is then forgotten on node 3.
func completeARecovery(original *story) {
	s := original.backUp()
	defer s.close()
	prepare := func(id int32, settings ...string) error {
		o, err := s.nodes[id].options(settings...)
		require.NoError(s, err)
		_, err = mark(o)
		return err
	}
	require.ErrorContains(s, prepare(4, "node.id=5"), "correct node.id or log.dirs")
	require.ErrorContains(s, prepare(4, "log.dirs=/other"), "check log.dirs")
	awaitWarning := s.watchLog()
	var starts []func()
	for _, id := range []int32{1, 2, 4} {
		require.NoError(s, prepare(id))
		starts = append(starts, s.nodes[id].launch())
	}
	awaitWarning("run 'kbroker recover' there and start it")
	require.NoError(s, prepare(3))
	require.NoError(s, s.nodes[3].start())
	for _, wait := range starts {
		wait()
	}
	s.write(2)
	s.check()
	require.Zero(s, s.changesOfStore())
}

// The cluster is recovered from node 3, whose metadata are old. Then the disk of node 2 turns up, and the recovery is repeated.
func admitALateNode(s *story) {
	require.NoError(s, s.nodes[3].stop())
	s.mustRun("quota set --user later producer_byte_rate=1000")
	s.write(2)
	s.close()
	n, found := s.nodes[2], s.nodes[2].disk
	third, fourth := s.nodes[3].disk.CrashClone(1, 100), s.nodes[4].disk.CrashClone(1, 100)
	s.nodes[1].disk, n.disk = memfs.New(), memfs.New()
	s.recoverNodes(3, 4)

	require.NoError(s, n.stop())
	n.disk = found
	o, err := n.options()
	require.NoError(s, err)
	_, err = mark(o)
	require.NoError(s, err)
	require.ErrorContains(s, n.start(), "stop that cluster")
	s.close()
	s.nodes[1].disk, s.nodes[3].disk, s.nodes[4].disk = memfs.New(), third, fourth
	s.recoverNodes(2, 3, 4)
	s.expectCommand(0, "quota list", "later")
	s.mustRun("tier take-over")
}

// With the others in its configuration, the node joins them even after it has lost its disk.
func nameOtherBootstrapServers(s *story) {
	s.makeDynamic()
	s.useBootstrapServer()
	awaitWarning := s.watchLog()
	s.nodes[1].restart()
	awaitWarning("name others in controller.quorum.bootstrap.servers")
	s.settings = append(s.settings, "controller.quorum.bootstrap.servers="+hostOf(2)+":9093,"+hostOf(3)+":9093")
	s.restartWith(s.nodes[1], memfs.New())
}
