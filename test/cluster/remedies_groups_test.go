package cluster

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestRemediesForGroups(t *testing.T) {
	followEach(t, map[string]func(*story){
		"in one cluster":              inTurn(correctRefusedSubscriptions, enableAndResetAShareGroup, raiseTheFetchLimitForALegacyConsumer, reconnectACoordinator),
		"streams and internal topics": inTurn(correctAStreamsApplication, lowerTheReplicationOfInternalTopics),
	})
}

// refusalOfMember joins a new consumer group and waits for the first assignment. It returns the error message, if there is one.
func (s *story) refusalOfMember(group string, regex *string, names ...string) string {
	cl := s.client()
	defer cl.Close()
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.Topics = group, "m", 10_000, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	req.SubscribedTopicRegex, req.SubscribedTopicNames = regex, names
	for range 30 {
		resp := s.ask(cl, req).(*kmsg.ConsumerGroupHeartbeatResponse)
		if resp.ErrorCode != 0 {
			require.NotNil(s, resp.ErrorMessage, "error %d", resp.ErrorCode)
			return *resp.ErrorMessage
		}
		if resp.Assignment != nil && len(resp.Assignment.Topics) > 0 {
			return ""
		}
		req.MemberEpoch = resp.MemberEpoch
		time.Sleep(time.Second)
	}
	return "no assignment"
}

func correctRefusedSubscriptions(s *story) {
	var long []string
	for i := range 10 {
		long = append(long, fmt.Sprint(strings.Repeat("x", 200), i))
		s.createTopic(long[i], 1, 1)
	}
	require.Contains(s, s.refusalOfMember("repeats", new(strings.Repeat("x{1000}", 100))), "use fewer or smaller counted repetitions")
	require.Empty(s, s.refusalOfMember("repeats", new("x{200}0")))

	s.setTopicConfigs(model.GroupMetadataTopic, "max.message.bytes=2000")
	time.Sleep(time.Second)
	require.Contains(s, s.refusalOfMember("names", nil, long...), "Subscribe to fewer, or raise max.message.bytes of __consumer_offsets")
	require.Empty(s, s.refusalOfMember("fewer", nil, long[:2]...))
	require.Contains(s, s.refusalOfMember("matches", new("x.*")), "narrow it, or raise max.message.bytes of __consumer_offsets")
	require.Empty(s, s.refusalOfMember("narrow", new("x.*0")))
	s.setTopicConfigs(model.GroupMetadataTopic, "max.message.bytes=1000000")
	time.Sleep(time.Second)
	require.Empty(s, s.refusalOfMember("names", nil, long...))
	require.Empty(s, s.refusalOfMember("matches", new("x.*")))
}

func (s *story) setShareOffset(coordinator kmsg.Requestor, offset int64) (refusal *string) {
	return s.ask(coordinator, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "share0", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "events", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
	}}).(*kmsg.AlterShareGroupOffsetsResponse).ErrorMessage
}

// The group is set beyond the end of the log. servesShareSessions resets it, and reads the first record.
func enableAndResetAShareGroup(s *story) {
	const reset = "group reset share0 --share --topic events --to-latest --execute"

	awaitWarning := s.watchLog()
	s.restartAllWith("share.coordinator.state.topic.num.partitions=1")
	s.mustRun("feature downgrade share.version=0")
	coordinator, leader := s.connectToLeader(model.GroupMetadataTopic), s.connectToLeader("events")
	defer coordinator.Close()
	defer leader.Close()
	s.follow(s.expectCommand(1, reset), "feature upgrade")
	s.mustRun(reset)
	require.Nil(s, s.setShareOffset(coordinator, 1000))
	s.ask(leader, &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new("share0"), MemberID: new("early"), MaxWaitMillis: 1000, MaxBytes: 1000, MaxRecords: 1, BatchSize: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: s.nodes[1].node.Parts().Metadata.Image().Topic("events").ID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1),
		}},
	})
	awaitWarning("`kbroker group reset` changes that")
	require.True(s, servesShareSessions(s, 1))
}

// The record is small only while it is compressed.
func raiseTheFetchLimitForALegacyConsumer(s *story) {
	awaitWarning := s.watchLog()
	s.appendRecords("plain", "k="+strings.Repeat("x", 5000))
	fetch := func() string {
		conn := s.connectToLeader("plain")
		defer conn.Close()
		return string(s.ask(conn, &kmsg.FetchRequest{Version: 2, ReplicaID: -1, Topics: []kmsg.FetchRequestTopic{
			{Topic: "plain", Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 100_000}}},
		}}).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
	}
	s.restartAllWith("legacy.clients.enable=true", "fetch.max.bytes=2000")
	require.Empty(s, fetch())
	awaitWarning("raise the broker's fetch.max.bytes")
	s.restartAllWith("fetch.max.bytes=1000000")
	require.NotEmpty(s, fetch())
}

// Broker 4 coordinates the groups, and reaches only its clients for a while.
func reconnectACoordinator(s *story) {
	awaitWarning := s.watchLog()
	s.nodes[4].restart()
	s.mustRun("reassign start " + model.GroupMetadataTopic + ":0=4,1,2")
	s.mustRun("leader elect " + model.GroupMetadataTopic)
	s.commitOffset("cut", "events", 1)
	commit := &kmsg.OffsetCommitRequest{Version: 8, Group: "cut", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "events", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 2}}},
	}}
	conn := s.connectToLeader(model.GroupMetadataTopic)
	defer conn.Close()
	for id := range int32(3) {
		s.net.Cut(hostOf(id+1), hostOf(4))
	}
	s.ask(conn, &kmsg.OffsetFetchRequest{Version: 7, Group: "cut"})
	awaitWarning("check its connections to the other nodes")
	require.NotZero(s, s.ask(conn, commit).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	awaitWarning("check the partition's followers")
	s.net.HealAll()
	s.mustRun("health --wait 2m")
	s.commitOffset("cut", "events", 3)
	require.EqualValues(s, 3, s.committedOffset("cut", "events").At)
}

func correctAStreamsApplication(s *story) {
	const noTag = "Configure them via 'client.tag.<tagKey>'"

	require.Contains(s, *cmp.Or(s.joinStreams("whole", "m", 20_002).ErrorMessage, new("")), "Split the application")
	for _, half := range []string{"first", "second"} {
		require.Zero(s, s.joinStreams(half, "m", 10_001).ErrorCode)
	}
	s.mustRun("config alter group zoned --set streams.rack.aware.assignment.tags=zone")
	require.Contains(s, fmt.Sprint(s.joinStreams("zoned", "m", 1).Status), noTag)
	tagged := s.joinStreams("zoned", "m", 1, kmsg.StreamsGroupHeartbeatRequestClientTag{Key: "zone", Value: "a"})
	require.Zero(s, tagged.ErrorCode)
	require.NotContains(s, fmt.Sprint(tagged.Status), noTag)
}

// The topics are deleted first, because only their creation needs that many brokers.
func lowerTheReplicationOfInternalTopics(s *story) {
	const offsets, transactions, shares = "offsets.topic.replication.factor", "transaction.state.log.replication.factor",
		"share.coordinator.state.topic.replication.factor"

	awaitWarning := s.watchLog()
	s.restartAllWith(offsets+"=5", transactions+"=5", shares+"=5", "share.coordinator.state.topic.num.partitions=1")
	conn := s.connectToLeader(model.GroupMetadataTopic)
	defer conn.Close()
	s.expectCommand(1, "group reset share0 --share --topic events --to-earliest --execute", "see "+shares)
	s.mustRun("topic delete --internal " + model.GroupMetadataTopic + " " + model.TransactionStateTopic)
	for kind, key := range []string{offsets, transactions} {
		s.ask(conn, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "g", CoordinatorType: int8(kind)})
		awaitWarning("cannot work until it succeeds (see " + key)
	}
	s.close()
	s.settings = append(s.settings, offsets+"=3", transactions+"=3", shares+"=3")
	s.startAll()
	s.awaitInSync()
	s.commitOffset("g", "events", 1)
	s.writeNext()
	require.True(s, servesShareSessions(s, 1))
}
