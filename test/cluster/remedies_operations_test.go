package cluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
)

// These commands are right, but the state of the cluster is in their way.
func TestRemediesForRefusedCommands(t *testing.T) {
	followEach(t, map[string]func(*story){
		"brokers":  inTurn(correctAdvertisedListeners, openACordonedBrokerThatIsDown, addABrokerForALostPartition, removeAVoterStepByStep),
		"moves":    inTurn(followOrCancelMoves, removeALeftThrottle, drainARemovedBroker),
		"clients":  inTurn(endTransactionsThatHideRecords, clearGroupsForCommands, waitForALeaderOfTheTarget, eraseAKeyThatIsWrittenAgain),
		"settings": inTurn(turnOnWhatACommandNeeds, raiseTheLevelForCommands),
		"the tier": inTurn(repeatAnInterruptedRestore, repeatOrCancelAnInterruptedLeave),
		"a repair": repeatARepairAndRestoreItsValues,
	})
}

func TestRemedyForTwoFixedVoters(t *testing.T) {
	runStoryOn(t, []string{combined, combined, brokerOnly}, func(_ *testing.T, s *story) {
		s.follow(s.expectCommand(0, "health", "and add a third with kbroker quorum add"), `feature upgrade kraft.version=1`)
		s.useBootstrapServer()
		s.enter(4)
		s.mustRun("quorum add 4")
		require.NotContains(s, s.mustRun("health --wait 1m"), "warning")
		s.write(1)
		s.settle()
	})
}

func correctAdvertisedListeners(s *story) {
	m, n := s.terminal(), s.nodes[4]
	for address, says := range map[string]string{"kafka.invalid:9092": "which this machine cannot resolve", hostOf(4) + ":9099": "where nothing answers"} {
		require.NoError(s, n.stop())
		require.NoError(s, n.start("advertised.listeners=PLAINTEXT://"+address))
		require.Contains(s, m.typeIn(typedLine{"config describe broker 4 --timeout 5s", 1, says}), "check advertised.listeners")
		n.restart()
		m.typeIn(typedLine{"config describe broker 4", 0, "node.id"})
	}
}

func openACordonedBrokerThatIsDown(s *story) {
	m := s.terminal()
	s.mustRun("broker cordon 4")
	s.loseBroker(4)
	m.typeIn(typedLine{"health", 1, "broker 4 is cordoned"}, typedLine{"kbroker broker uncordon 4", 0, ""})
	require.NoError(s, s.nodes[4].start())
	m.typeIn(typedLine{"topic create wide --replication-factor 4", 0, ""}, typedLine{"topic delete wide", 0, ""})
}

// No broker takes new replicas. Only the partition that was on the lost broker is given up.
func addABrokerForALostPartition(s *story) {
	m := s.terminal()
	s.assignTo("1,2,3")
	s.mustRun("broker drain 4")
	s.mustRun("broker uncordon 4")
	s.mustRun("reassign start plain:0=4")
	s.mustRun("broker cordon 1 2 3")
	s.loseBroker(4)
	m.typeIn(typedLine{"broker drain 4", 1, "add a broker"})
	s.nodes[5] = &clusterNode{c: s.cluster, id: 5, roles: brokerOnly, disk: memfs.New()}
	require.NoError(s, s.nodes[5].start())
	m.typeIn([]typedLine{
		{"kbroker reassign start plain:0=…5", 0, ""}, {"kbroker leader elect plain:0 --unclean", 0, ""}, {"kbroker reassign wait", 0, ""},
		{"produce plain <<< again", 0, ""}, {"broker uncordon 1 2 3", 0, ""}, {"broker remove 4", 0, ""},
	}...)
	delete(s.nodes, 4)
}

func removeAVoterStepByStep(s *story) {
	m := s.terminal()
	m.typeIn([]typedLine{
		{"quorum remove 2", 1, "first needs"}, {"kbroker feature upgrade kraft.version=1", 0, ""},
		{"broker remove 2", 1, "still has replicas"}, {"kbroker broker drain 2", 0, ""},
		{"broker remove 2", 1, "stop it, and wait until"},
	}...)
	require.NoError(s, s.nodes[2].stop())
	delete(s.nodes, 2)
	m.typeIn([]typedLine{
		{"kbroker broker list", 0, "fenced"}, {"broker remove 2", 0, "still a voter"}, {"kbroker quorum remove 2", 0, ""},
	}...)
	s.awaitVoters(1, 3)
}

func drainARemovedBroker(s *story) {
	s.assignTo("4,1,2")
	s.loseBroker(4)
	delete(s.nodes, 4)
	s.terminal().typeIn([]typedLine{
		{"broker remove 4 --force", 0, ""}, {"broker remove 4", 1, "is removed already"}, {"kbroker broker drain 4", 0, ""}, {"health --wait 1m", 0, ""},
	}...)
}

func followOrCancelMoves(s *story) {
	const script = "kafka-reassign-partitions --bootstrap-server $BROKER --reassignment-json-file $DIR/plan "

	m := s.terminal()
	s.mustRun("config alter broker default --set min.insync.replicas=1")
	s.restartAllWith("replica.fetch.max.bytes=10000")
	s.fillOnBrokers(1, "1")
	m.typeIn([]typedLine{
		{"reassign start t:0=2 --throttle 1000 --detach", 0, "the moves go on"}, {"kbroker reassign cancel --all", 0, ""},
	}...)
	require.Equal(s, []int32{1}, s.replicasOfFirstPartition("t"))
	require.False(s, s.throttled())
	m.typeIn([]typedLine{
		{"reassign start t:0=3 --throttle 1000 --detach", 0, "the moves go on"}, {"kbroker reassign wait", 0, ""},
	}...)
	require.Equal(s, []int32{3}, s.replicasOfFirstPartition("t"))
	require.False(s, s.throttled())
	m.save("plan", `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[2]}]}`)
	m.typeIn([]typedLine{
		{script + "--execute --throttle 1000", 0, ""}, {script + "--execute --throttle 1000000", 1, "The --additional flag can also be used to change the throttle"},
		{script + "--execute --throttle 1000000 --additional", 0, "You must run --verify periodically"},
	}...)
	time.Sleep(15 * time.Second)
	m.typeIn(typedLine{script + "--verify", 0, "is completed"})
	require.False(s, s.throttled())
	require.Len(s, s.consume("t", 20), 20)
}

func hasTopicConfig(topic, key string) func(*metadata.Image) bool {
	return func(img *metadata.Image) bool { return img.Config(metadata.ResourceTopic, topic)[key] != "" }
}

func removeALeftThrottle(s *story) {
	m := s.terminal()
	m.interrupt("reassign start t:0=1 --throttle 1000000", "a throttle may be left", hasTopicConfig("t", "follower.replication.throttled.replicas"))
	m.typeIn(typedLine{"kbroker reassign wait", 0, ""})
	require.False(s, s.throttled())
}

func endTransactionsThatHideRecords(s *story) {
	m, x := s.terminal(), s.txn("plain")
	defer x.cl.Close()
	s.mustRun("config alter broker default --set transaction.partition.verification.enable=false")
	x.write("k=1")
	m.typeIn([]typedLine{
		{"key get plain k", 4, "try again when the transaction has ended"}, {"kbroker transaction list", 0, "plain Ongoing"},
	}...)
	x.end(kgo.TryCommit)
	time.Sleep(time.Second)
	m.typeIn(typedLine{"key get plain k --format value", 0, "1"})

	s.writeOrphanTransactionAt("plain", time.Now().Add(-time.Hour))
	s.appendRecords("plain", "k=2")
	x.write("k=aborted")
	m.typeIn([]typedLine{
		{"transaction abort --topic plain --partition 0 --start-offset 4", 1, "does not hang"}, {"kbroker transaction abort plain", 0, ""},
	}...)
	m.typeIn([]typedLine{
		{"audit --topic plain", 1, "kbroker transaction abort ends the transaction"},
		{"kbroker transaction abort… --topic plain --partition 0 --start-offset 1", 1, "no open transaction begins"},
		{"kbroker transaction hanging", 0, "abort one with"}, {"kbroker transaction abort --topic plain --partition 0 --start-offset 2", 0, ""},
		{"audit --topic plain", 0, ""}, {"key get plain k --format value", 0, "2"},
	}...)
}

func clearGroupsForCommands(s *story) {
	m, member := s.terminal(), s.client(kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("state"), kgo.ClientID("reader"))
	defer member.Close()
	require.NoError(s, member.PollFetches(s.Context()).Err())
	require.NoError(s, member.CommitUncommittedOffsets(s.Context()))
	m.typeIn(typedLine{"group delete busy", 1, "stop them first"}, typedLine{"kbroker group describe busy", 0, "reader"})
	member.LeaveGroup()
	s.mustRun("group delete busy")

	s.restartAllWith("share.coordinator.state.topic.num.partitions=1", "group.coordinator.max.bytes=10000")
	s.createTopic("shared", 2, 3)
	time.Sleep(time.Second)
	s.admin(func(ctx context.Context, a *kadm.Client) {
		_, err := a.AlterShareGroupOffsets(ctx, "sharing", kadm.Offsets{"shared": {0: {Topic: "shared"}, 1: {Topic: "shared", Partition: 1}}})
		require.NoError(s, err)
	})
	m.typeIn([]typedLine{
		{"group delete-offsets sharing --topic shared:0", 1, "name shared without partitions"}, {"group delete-offsets sharing --topic shared", 0, "shared"},
	}...)
	reset := func(i int) string { return fmt.Sprintf("group reset g%d --topic state --to-earliest --execute", i) }
	refused, err := s.fillUp(0, func(i int) error {
		if code, output := s.commandLine(reset(i)); code != 0 {
			return errors.New(output)
		}
		return nil
	})
	require.ErrorContains(s, err, "The coordinator may be full (group.coordinator.max.bytes); see kbroker health")
	m.typeIn([]typedLine{{"health", 1, ""}, {"kbroker group delete… g0 g1", 0, ""}, {reset(refused), 0, ""}}...)
	s.restartAllWith("group.coordinator.max.bytes=10000000")
}

func waitForALeaderOfTheTarget(s *story) {
	m := s.terminal()
	s.mustRun("topic create target --replication-factor 1 --config min.insync.replicas=1")
	s.mustRun("reassign start target:0=4")
	s.loseBroker(4)
	m.typeIn([]typedLine{
		{"copy events target --timeout 10s", 1, "try again, or give --append"},
		{"produce target --timeout 10s <<< lost", 1, "--timeout gives more"}, {"kbroker topic describe target", 0, "there is no leader"},
	}...)
	n, started := s.nodes[4], make(chan error)
	time.AfterFunc(20*time.Second, func() { started <- n.start() })
	m.typeIn(typedLine{"copy events target --append --timeout 1m", 0, ""})
	require.NoError(s, <-started)
	m.typeIn(typedLine{"consume target --until end --format %k=%v,", 0, "k0=0,k1=1,"})
}

func eraseAKeyThatIsWrittenAgain(s *story) {
	s.restartAllWith("remote.log.storage.timeout.ms=2000") // An erasure waits four times that after the start of a broker.
	s.appendRecords("state", "alice="+markedValue)
	written := make(chan struct{})
	time.AfterFunc(time.Second, func() {
		defer close(written)
		s.appendRecords("state", "alice="+markedValue)
	})
	s.expectCommand(4, eraseFromState+"3m", "repeat the command when that has stopped")
	<-written
	s.requireErasure()
}

func turnOnWhatACommandNeeds(s *story) {
	m := s.terminal()
	s.close()
	s.each(func(n *clusterNode) error {
		return n.start("authorizer.class.name=", "super.users=", "schema.registry.auth.listener.name=", "schema.registry.listener=", "auto.create.topics.enable=false")
	})
	s.awaitInSync()
	m.typeIn([]typedLine{
		{"acl list", 1, "set super.users and " + withAuthorizer + " on every node"},
		{"schema list", 1, "start them with --schema-registry, or name another registry with --registry URL"},
		{"produce new <<< first", 1, "not created automatically"}, {"kbroker topic create new", 0, ""},
		{"produce new <<< first", 0, ""}, {"consume new --until end", 0, "first"},
	}...)
	s.nodes[4].restart("schema.registry.listener=localhost:0")
	m.typeIn(typedLine{"schema list", 1, "name it with --registry URL"})
	s.restartAllWith()
	m.typeIn([]typedLine{{"acl list", 0, ""}, {"schema show s", 0, "record"}, {"schema show s --registry http://" + hostOf(2) + ":8081", 0, "record"}}...)
}

func raiseTheLevelForCommands(s *story) {
	m := s.terminal()
	s.lowerToLevel3()
	s.restartAllWith("remote.log.storage.timeout.ms=2000")
	s.appendRecords("state", "alice="+markedValue)
	m.typeIn([]typedLine{
		{"compaction acknowledge state --all", 1, "run kbroker feature upgrade"},
		{eraseFromState + "3m", 1, "erasure times need kbroker.version 4"}, {"kbroker feature upgrade", 0, "changed"}, {"compaction acknowledge state --all", 0, ""},
	}...)
	s.requireErasure()
}

// The cluster has finished the restore by the time the command is repeated.
func repeatAnInterruptedRestore(s *story) {
	m := s.terminal()
	s.mustRun("config alter broker default --set remote.log.delete.delay.ms=3d")
	s.settle()
	s.mustRun("topic delete events")
	time.Sleep(5 * time.Second)
	m.interrupt("tier restore events", "the restore may be incomplete, so run the same command again", func(img *metadata.Image) bool {
		return img.Topic("events") != nil
	})
	time.Sleep(5 * time.Second)
	m.typeIn(typedLine{"tier restore events", 0, ""})
}

func repeatOrCancelAnInterruptedLeave(s *story) {
	const advice = "run the same command again to see, or use --cancel"

	m := s.terminal()
	changed := hasTopicConfig("events", config.LeaveKey)
	s.settle()
	s.setStoreAway(true) // The download would end before it can be canceled.
	m.interrupt("tier leave events", advice, changed)
	m.typeIn(typedLine{"tier leave events --cancel", 0, ""})
	s.setStoreAway(false)
	s.writeNext()
	s.settle()
	m.interrupt("tier leave events", advice, changed)
	m.typeIn(typedLine{"tier leave events", 0, leftTheTier})
	s.check()
	s.setTopicConfigs("events", "remote.storage.enable=true", uploadSoon, dropSoon)
}

// The leader of the topic t has a value that the other replicas have deleted.
func repeatARepairAndRestoreItsValues(s *story) {
	m := s.terminal()
	ids := s.bite(3, 1)
	m.typeIn(typedLine{"takeover repair", 1, "--execute makes the repairs"})
	m.interrupt("takeover repair --execute --save-dir "+m.dir, "a partition may lack a replica", func(img *metadata.Image) bool {
		return len(img.Topic("t").Partitions[0].Replicas) < len(ids)
	})
	restore := regexp.MustCompile(`restore them with: kbroker (.*\.json)`).FindStringSubmatch(m.screen)
	require.NotNil(s, restore, m.screen)
	m.typeIn(typedLine{"kbroker takeover repair --execute… --save-dir $DIR", 0, "t-0: repaired"})
	require.ElementsMatch(s, ids, s.replicasOfFirstPartition("t"))
	m.typeIn([]typedLine{
		{"audit --topic t", 0, ""}, {"key get t deleted", 3, ""},
		{restore[1], 0, ""}, {"consume t --table --format %k=%v,", 0, "deleted=old,kept=v,"},
	}...)
}
