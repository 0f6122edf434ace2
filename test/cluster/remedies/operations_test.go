package remedies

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
	"github.com/kbroker/kbroker/test/internal/harness"
)

// These commands are right, but the state of the cluster is in their way.
func TestRemediesForRefusedCommands(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){
		"brokers": harness.InTurn(correctAdvertisedListeners, openACordonedBrokerThatIsDown, addABrokerForALostPartition, removeAVoterStepByStep),
		"moves":   harness.InTurn(followOrCancelMoves, removeALeftThrottle, drainARemovedBroker),
		"clients": harness.InTurn(stopConsumersBeforeAReset, endTransactionsThatHideRecords, clearGroupsForCommands,
			waitForALeaderOfTheTarget, eraseAKeyThatIsWrittenAgain),
		"settings": turnOnWhatACommandNeeds,
		"the tier": harness.InTurn(repeatAnInterruptedRestore, repeatOrCancelAnInterruptedLeave),
		"a repair": repeatARepairAndRestoreItsValues,
	})
}

func TestRemedyForTwoFixedVoters(t *testing.T) {
	harness.RunStoryOn(t, []string{harness.Combined, harness.Combined, harness.BrokerOnly}, func(_ *testing.T, s *harness.Story) {
		s.Follow(s.ExpectFinding(0, "quorum-not-redundant", "kbroker quorum add"), `feature upgrade kraft.version=1`)
		s.UseBootstrapServer()
		s.Enter(4)
		s.MustRun("quorum add 4")
		s.MustRun("health --wait 1m")
		require.Empty(s, s.Findings())
		s.Write(1)
		s.Settle()
	})
}

func correctAdvertisedListeners(s *harness.Story) {
	m, n := s.Terminal(), s.Nodes[4]
	for address, says := range map[string]string{"kafka.invalid:9092": "which this machine cannot resolve", harness.HostOf(4) + ":9099": "where nothing answers"} {
		require.NoError(s, n.Stop())
		require.NoError(s, n.Start("advertised.listeners=PLAINTEXT://"+address))
		require.Contains(s, m.TypeIn(harness.TypedLine{Line: "config describe broker 4 --timeout 5s", Code: 1, Says: says}), "check advertised.listeners")
		n.Restart()
		m.TypeIn(harness.TypedLine{Line: "config describe broker 4", Code: 0, Says: "node.id"})
	}
}

func openACordonedBrokerThatIsDown(s *harness.Story) {
	m := s.Terminal()
	s.MustRun("broker cordon 4")
	s.LoseBroker(4)
	s.Follow(s.ExpectFinding(1, "broker-cordoned", "broker 4"), "broker uncordon 4")
	require.NoError(s, s.Nodes[4].Start())
	m.TypeIn(harness.TypedLine{Line: "topic create wide --replication-factor 4", Code: 0, Says: ""}, harness.TypedLine{Line: "topic delete wide", Code: 0, Says: ""})
}

// No broker takes new replicas. Only the partition that was on the lost broker is given up.
func addABrokerForALostPartition(s *harness.Story) {
	m := s.Terminal()
	s.AssignTo("1,2,3")
	s.MustRun("broker drain 4")
	s.MustRun("broker uncordon 4")
	s.MustRun("reassign start plain:0=4")
	s.MustRun("broker cordon 1 2 3")
	s.LoseBroker(4)
	m.TypeIn(harness.TypedLine{Line: "broker drain 4", Code: 1, Says: "add a broker"})
	s.Nodes[5] = &harness.Node{Cluster: s.Cluster, ID: 5, Roles: harness.BrokerOnly, Disk: memfs.New()}
	require.NoError(s, s.Nodes[5].Start())
	m.TypeIn([]harness.TypedLine{
		{Line: "kbroker reassign start plain:0=…5", Code: 0, Says: ""}, {Line: "kbroker leader elect plain:0 --unclean", Code: 0, Says: ""}, {Line: "kbroker reassign wait", Code: 0, Says: ""},
		{Line: "produce plain <<< again", Code: 0, Says: ""}, {Line: "broker uncordon 1 2 3", Code: 0, Says: ""}, {Line: "broker remove 4", Code: 0, Says: ""},
	}...)
	delete(s.Nodes, 4)
}

func removeAVoterStepByStep(s *harness.Story) {
	m := s.Terminal()
	m.TypeIn([]harness.TypedLine{
		{Line: "quorum remove 2", Code: 1, Says: "first needs"}, {Line: "kbroker feature upgrade kraft.version=1", Code: 0, Says: ""},
		{Line: "broker remove 2", Code: 1, Says: "still has replicas"}, {Line: "kbroker broker drain 2", Code: 0, Says: ""},
		{Line: "broker remove 2", Code: 1, Says: "stop it, and wait until"},
	}...)
	require.NoError(s, s.Nodes[2].Stop())
	delete(s.Nodes, 2)
	m.TypeIn([]harness.TypedLine{
		{Line: "kbroker broker list", Code: 0, Says: "fenced"}, {Line: "broker remove 2", Code: 0, Says: "still a voter"}, {Line: "kbroker quorum remove 2", Code: 0, Says: ""},
	}...)
	s.AwaitVoters(1, 3)
}

func drainARemovedBroker(s *harness.Story) {
	s.AssignTo("4,1,2")
	s.LoseBroker(4)
	delete(s.Nodes, 4)
	s.Terminal().TypeIn([]harness.TypedLine{
		{Line: "broker remove 4 --force", Code: 0, Says: ""}, {Line: "broker remove 4", Code: 1, Says: "is removed already"}, {Line: "kbroker broker drain 4", Code: 0, Says: ""}, {Line: "health --wait 1m", Code: 0, Says: ""},
	}...)
}

func followOrCancelMoves(s *harness.Story) {
	const script = "kafka-reassign-partitions --bootstrap-server $BROKER --reassignment-json-file $DIR/plan "

	m := s.Terminal()
	s.MustRun("config alter broker default --set min.insync.replicas=1")
	s.RestartAllWith("replica.fetch.max.bytes=10000")
	s.FillOnBrokers(1, "1")
	m.TypeIn([]harness.TypedLine{
		{Line: "reassign start t:0=2 --throttle 1000 --detach", Code: 0, Says: "the moves go on"}, {Line: "kbroker reassign cancel --all", Code: 0, Says: ""},
	}...)
	require.Equal(s, []int32{1}, s.ReplicasOfFirstPartition("t"))
	require.False(s, s.Throttled())
	m.TypeIn([]harness.TypedLine{
		{Line: "reassign start t:0=3 --throttle 1000 --detach", Code: 0, Says: "the moves go on"}, {Line: "kbroker reassign wait", Code: 0, Says: ""},
	}...)
	require.Equal(s, []int32{3}, s.ReplicasOfFirstPartition("t"))
	require.False(s, s.Throttled())
	save(m, "plan", `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[2]}]}`)
	m.TypeIn([]harness.TypedLine{
		{Line: script + "--execute --throttle 1000", Code: 0, Says: ""}, {Line: script + "--execute --throttle 1000000", Code: 1, Says: "The --additional flag can also be used to change the throttle"},
		{Line: script + "--execute --throttle 1000000 --additional", Code: 0, Says: "You must run --verify periodically"},
	}...)
	time.Sleep(15 * time.Second)
	m.TypeIn(harness.TypedLine{Line: script + "--verify", Code: 0, Says: "is completed"})
	require.False(s, s.Throttled())
	require.Len(s, s.Consume("t", 20), 20)
}

func hasTopicConfig(topic, key string) func(*metadata.Image) bool {
	return func(img *metadata.Image) bool { return img.Config(metadata.ResourceTopic, topic)[key] != "" }
}

func removeALeftThrottle(s *harness.Story) {
	m := s.Terminal()
	interrupt(m, "reassign start t:0=1 --throttle 1000000", "a throttle may be left", hasTopicConfig("t", "follower.replication.throttled.replicas"))
	m.TypeIn(harness.TypedLine{Line: "kbroker reassign wait", Code: 0, Says: ""})
	require.False(s, s.Throttled())
}

func endTransactionsThatHideRecords(s *harness.Story) {
	m, x := s.Terminal(), s.Txn("plain")
	defer x.Client.Close()
	s.MustRun("config alter broker default --set transaction.partition.verification.enable=false")
	x.Write("k=1")
	m.TypeIn([]harness.TypedLine{
		{Line: "key get plain k", Code: 4, Says: "try again when the transaction has ended"}, {Line: "kbroker transaction list", Code: 0, Says: "plain Ongoing"},
	}...)
	x.End(kgo.TryCommit)
	time.Sleep(time.Second)
	m.TypeIn(harness.TypedLine{Line: "key get plain k --format value", Code: 0, Says: "1"})

	s.WriteOrphanTransactionAt("plain", time.Now().Add(-time.Hour))
	s.AppendRecords("plain", "k=2")
	x.Write("k=aborted")
	m.TypeIn([]harness.TypedLine{
		{Line: "transaction abort --topic plain --partition 0 --start-offset 4", Code: 1, Says: "does not hang"}, {Line: "kbroker transaction abort plain", Code: 0, Says: ""},
	}...)
	m.TypeIn([]harness.TypedLine{
		{Line: "audit --topic plain", Code: 1, Says: "kbroker transaction abort ends the transaction"},
		{Line: "kbroker transaction abort… --topic plain --partition 0 --start-offset 1", Code: 1, Says: "no open transaction begins"},
		{Line: "kbroker transaction hanging", Code: 0, Says: "abort one with"}, {Line: "kbroker transaction abort --topic plain --partition 0 --start-offset 2", Code: 0, Says: ""},
		{Line: "audit --topic plain", Code: 0, Says: ""}, {Line: "key get plain k --format value", Code: 0, Says: "2"},
	}...)
}

func clearGroupsForCommands(s *harness.Story) {
	m, member := s.Terminal(), s.Client(kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("state"), kgo.ClientID("reader"))
	defer member.Close()
	require.NoError(s, member.PollFetches(s.Context()).Err())
	require.NoError(s, member.CommitUncommittedOffsets(s.Context()))
	m.TypeIn(harness.TypedLine{Line: "group delete busy", Code: 1, Says: "stop them first"}, harness.TypedLine{Line: "kbroker group describe busy", Code: 0, Says: "reader"})
	member.LeaveGroup()
	s.MustRun("group delete busy")

	s.RestartAllWith("share.coordinator.state.topic.num.partitions=1", "group.coordinator.max.bytes=10000")
	s.CreateTopic("shared", 2, 3)
	time.Sleep(time.Second)
	s.Admin(func(ctx context.Context, a *kadm.Client) {
		_, err := a.AlterShareGroupOffsets(ctx, "sharing", kadm.Offsets{"shared": {0: {Topic: "shared"}, 1: {Topic: "shared", Partition: 1}}})
		require.NoError(s, err)
	})
	m.TypeIn([]harness.TypedLine{
		{Line: "group delete-offsets sharing --topic shared:0", Code: 1, Says: "name shared without partitions"}, {Line: "group delete-offsets sharing --topic shared", Code: 0, Says: "shared"},
	}...)
	reset := func(i int) string { return fmt.Sprintf("group reset g%d --topic state --to-earliest --execute", i) }
	refused, err := fillUp(s, 0, func(i int) error {
		if code, output := s.CommandLine(reset(i)); code != 0 {
			return errors.New(output)
		}
		return nil
	})
	require.ErrorContains(s, err, "The coordinator may be full (group.coordinator.max.bytes); see kbroker health")
	m.TypeIn([]harness.TypedLine{{Line: "health", Code: 1, Says: ""}, {Line: "kbroker group delete… g0 g1", Code: 0, Says: ""}, {Line: reset(refused), Code: 0, Says: ""}}...)
	s.RestartAllWith("group.coordinator.max.bytes=10000000")
}

func waitForALeaderOfTheTarget(s *harness.Story) {
	m := s.Terminal()
	s.MustRun("topic create target --replication-factor 1 --config min.insync.replicas=1")
	s.MustRun("reassign start target:0=4")
	s.LoseBroker(4)
	m.TypeIn([]harness.TypedLine{
		{Line: "copy events target --timeout 10s", Code: 1, Says: "try again, or give --append"},
		{Line: "produce target --timeout 10s <<< lost", Code: 1, Says: "--timeout gives more"}, {Line: "kbroker topic describe target", Code: 0, Says: "there is no leader"},
	}...)
	n, started := s.Nodes[4], make(chan error)
	time.AfterFunc(20*time.Second, func() { started <- n.Start() })
	m.TypeIn(harness.TypedLine{Line: "copy events target --append --timeout 1m", Code: 0, Says: ""})
	require.NoError(s, <-started)
	m.TypeIn(harness.TypedLine{Line: "consume target --until end --format %k=%v,", Code: 0, Says: "k0=0,k1=1,"})
}

func eraseAKeyThatIsWrittenAgain(s *harness.Story) {
	s.RestartAllWith("remote.log.storage.timeout.ms=2000") // An erasure waits four times that after the start of a broker.
	s.AppendRecords("state", "alice="+harness.MarkedValue)
	written := make(chan struct{})
	time.AfterFunc(time.Second, func() {
		defer close(written)
		s.AppendRecords("state", "alice="+harness.MarkedValue)
	})
	s.ExpectCommand(4, eraseFromState+"3m", "repeat the command when that has stopped")
	<-written
	requireErasure(s)
}

func turnOnWhatACommandNeeds(s *harness.Story) {
	m := s.Terminal()
	s.Close()
	s.Each(func(n *harness.Node) error {
		return n.Start("authorizer.class.name=", "super.users=", "schema.registry.auth.listener.name=", "schema.registry.listener=", "auto.create.topics.enable=false")
	})
	s.AwaitInSync()
	m.TypeIn([]harness.TypedLine{
		{Line: "acl list", Code: 1, Says: "set super.users and " + harness.WithAuthorizer + " on every node"},
		{Line: "schema list", Code: 1, Says: "start them with --schema-registry, or name another registry with --registry URL"},
		{Line: "produce new <<< first", Code: 1, Says: "not created automatically"}, {Line: "kbroker topic create new", Code: 0, Says: ""},
		{Line: "produce new <<< first", Code: 0, Says: ""}, {Line: "consume new --until end", Code: 0, Says: "first"},
	}...)
	s.Nodes[4].Restart("schema.registry.listener=localhost:0")
	m.TypeIn(harness.TypedLine{Line: "schema list", Code: 1, Says: "name it with --registry URL"})
	s.RestartAllWith()
	m.TypeIn([]harness.TypedLine{{Line: "acl list", Code: 0, Says: ""}, {Line: "schema show s", Code: 0, Says: "record"}, {Line: "schema show s --registry http://" + harness.HostOf(2) + ":8081", Code: 0, Says: "record"}}...)
}

// The cluster has finished the restore by the time the command is repeated.
func repeatAnInterruptedRestore(s *harness.Story) {
	m := s.Terminal()
	s.MustRun("config alter broker default --set remote.log.delete.delay.ms=3d")
	s.Settle()
	s.MustRun("topic delete events")
	time.Sleep(5 * time.Second)
	interrupt(m, "tier restore events", "the restore may be incomplete, so run the same command again", func(img *metadata.Image) bool {
		return img.Topic("events") != nil
	})
	time.Sleep(5 * time.Second)
	m.TypeIn(harness.TypedLine{Line: "tier restore events", Code: 0, Says: ""})
}

func repeatOrCancelAnInterruptedLeave(s *harness.Story) {
	const advice = "run the same command again to see, or use --cancel"

	m := s.Terminal()
	changed := hasTopicConfig("events", config.LeaveKey)
	s.Settle()
	s.SetStoreAway(true) // The download would end before it can be canceled.
	interrupt(m, "tier leave events", advice, changed)
	m.TypeIn(harness.TypedLine{Line: "tier leave events --cancel", Code: 0, Says: ""})
	s.SetStoreAway(false)
	s.WriteNext()
	s.Settle()
	interrupt(m, "tier leave events", advice, changed)
	m.TypeIn(harness.TypedLine{Line: "tier leave events", Code: 0, Says: harness.LeftTheTier})
	s.Check()
	s.SetTopicConfigs("events", "remote.storage.enable=true", harness.UploadSoon, harness.DropSoon)
}

// The leader of the topic t has a value that the other replicas have deleted.
func repeatARepairAndRestoreItsValues(s *harness.Story) {
	m := s.Terminal()
	ids := s.ReviveDeletedKey(3, 1)
	m.TypeIn(harness.TypedLine{Line: "takeover repair", Code: 1, Says: "--execute makes the repairs"})
	interrupt(m, "takeover repair --execute --save-dir "+m.Dir, "a partition may lack a replica", func(img *metadata.Image) bool {
		return len(img.Topic("t").Partitions[0].Replicas) < len(ids)
	})
	restore := regexp.MustCompile(`restore them with: kbroker (.*\.json)`).FindStringSubmatch(m.Screen)
	require.NotNil(s, restore, m.Screen)
	m.TypeIn(harness.TypedLine{Line: "kbroker takeover repair --execute… --save-dir $DIR", Code: 0, Says: "t-0: repaired"})
	require.ElementsMatch(s, ids, s.ReplicasOfFirstPartition("t"))
	m.TypeIn([]harness.TypedLine{
		{Line: "audit --topic t", Code: 0, Says: ""}, {Line: "key get t deleted", Code: 3, Says: ""},
		{Line: restore[1], Code: 0, Says: ""}, {Line: "consume t --table --format %k=%v,", Code: 0, Says: "deleted=old,kept=v,"},
	}...)
}

func stopConsumersBeforeAReset(s *harness.Story) {
	const reset = "group reset rewound --topic state --to-earliest --execute"

	cl := s.Client(kgo.ConsumerGroup("rewound"), kgo.ConsumeTopics("state"))
	defer cl.Close()
	require.NoError(s, cl.PollFetches(s.Context()).Err())
	require.NoError(s, cl.CommitUncommittedOffsets(s.Context()))
	s.ExpectCommand(1, reset, "stop them first")
	cl.LeaveGroup()
	s.MustRun(reset)
	requireCatchesUp(s, &harness.TableCopy{Group: "rewound", Topic: "state"})
}
