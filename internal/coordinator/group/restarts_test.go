package group

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
)

func subscribing(topics ...string) heartbeatOption {
	return func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicNames = topics }
}

func (l *lab) onlyConsumer() (assignor string, m kmsg.ConsumerGroupDescribeResponseGroupMember) {
	g := l.request(identity.Caller{}, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}).(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
	require.Len(l.t, g.Members, 1)
	return g.AssignorName, g.Members[0]
}

// Java leaves the pattern out of a join if it has none.
func TestStaticConsumerRestartsWithoutItsPattern(t *testing.T) {
	inLab(t, func(l *lab) {
		l.beat("A", 0, "1:", static("i"), matching("t|u"))
		l.is("consumer Assigning")
		l.beat("A", 1, "2: t[0 1] u[0 1]")
		l.beat("A", -2, "-2", static("i"))
		l.beat("A2", 0, "3: t[0 1]", static("i"))
		l.beat("B", 0, "4: u[0 1]", subscribing("u"))
	}, noAssignmentInterval)
}

func TestConsumerIsWhatItsJoinSays(t *testing.T) {
	for name, next := range map[string]string{"restart": "A2", "same process": "A"} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				withAll := func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.RackID, r.ServerAssignor = new("r"), new("range") }
				l.beat("A", 0, "2: t[0 1]", static("i"), withAll)
				l.beat("A", 2, "2")
				assignor, m := l.onlyConsumer()
				require.Equal(l.t, "range r", assignor+" "+*m.RackID, "other heartbeats leave out what is unchanged")
				l.beat("A", -2, "-2", static("i"))
				l.beat("A", 0, "2: t[0 1]", static("i"), withAll) // The same join causes no rebalance.
				l.beat("A", -2, "-2", static("i"))
				l.beat(next, 0, "3:", static("i"), matching("none"))
				assignor, m = l.onlyConsumer()
				require.Equal(l.t, "uniform", assignor)
				require.Nil(l.t, m.RackID)
				require.Empty(l.t, m.SubscribedTopics)
			}, noAssignmentInterval)
		})
	}
}

func TestStreamsMemberIsWhatItsJoinSays(t *testing.T) {
	inLab(t, func(l *lab) {
		send := func(member string, epoch int32, change func(*kmsg.StreamsGroupHeartbeatRequest)) {
			r := streamsHeartbeat(member, "p", epoch)
			r.InstanceID = new("i")
			change(r)
			require.Zero(l.t, l.request(identity.Caller{}, r).(*kmsg.StreamsGroupHeartbeatResponse).ErrorCode)
		}
		describe := func() kmsg.StreamsGroupDescribeResponseGroup {
			return l.request(identity.Caller{}, &kmsg.StreamsGroupDescribeRequest{Groups: []string{"g"}}).(*kmsg.StreamsGroupDescribeResponse).Groups[0]
		}
		withAll := func(r *kmsg.StreamsGroupHeartbeatRequest) {
			r.RackID, r.ClientTags = new("r"), []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "a"}}
			r.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "t", Offset: 5}}
		}
		bare := func(r *kmsg.StreamsGroupHeartbeatRequest) { r.UserEndpoint = nil }
		send("A", 0, withAll)
		before := describe().Epoch
		send("A", -2, bare)
		send("B", 0, withAll)
		require.Equal(l.t, before, describe().Epoch)
		for _, next := range []string{"B", "C"} {
			send("B", 0, withAll)
			before = describe().Epoch
			send("B", -2, bare)
			send(next, 0, bare)
			m := describe().Members[0]
			require.Equal(l.t, before+1, describe().Epoch, "the tags decide where tasks go")
			require.Nil(l.t, m.RackID)
			require.Nil(l.t, m.UserEndpoint)
			require.Empty(l.t, m.ClientTags)
			require.Empty(l.t, m.TaskOffsets)
		}
	})
}

func TestStaticClassicMemberRebalancesOnlyForOtherTopics(t *testing.T) {
	withOwned := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"t", "u"}, UserData: []byte("x"),
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: []int32{0}}}}
	for name, c := range map[string]struct {
		protocolType string
		metadata     []byte
		generation   int32
	}{
		"other topics":      {"consumer", subscription("v"), 2},
		"fewer topics":      {"consumer", subscription("t"), 2},
		"more topics":       {"consumer", subscription("t", "u", "v"), 2},
		"another order":     {"consumer", subscription("u", "t", "u"), 1},
		"other partitions":  {"consumer", withOwned.AppendTo(nil), 1},
		"not for consumers": {"connect", subscription("v"), 1},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				s := &scene{peer: &localPeer{l: l}, group: "g", protocolType: c.protocolType}
				start := func(client string, metadata []byte) int32 {
					r := s.joinReq(9, "", instance("i"))
					r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: metadata}}
					joined := l.request(identity.Caller{ClientID: client, Host: client + ".invalid"}, r).(*kmsg.JoinGroupResponse)
					require.Equal(l.t, "ok", s.outcome(s.syncReq(joined.MemberID, joined.Generation, joined.MemberID)))
					return joined.Generation
				}
				start("old", subscription("t", "u"))
				require.Equal(l.t, c.generation, start("restarted", c.metadata))
				l.elect()
				m := s.do("c", s.describeReq(5)).(*kmsg.DescribeGroupsResponse).Groups[0].Members[0]
				require.Equal(l.t, "restarted /restarted.invalid", m.ClientID+" "+m.ClientHost)
			})
		})
	}
}

func TestStreamsTopologyInAnotherOrderIsAdmitted(t *testing.T) {
	type (
		subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
		copartition = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
	)
	joining := func(topics []string, groups ...[]int16) (s subtopology) {
		s.SourceTopics = topics
		for _, indexes := range groups {
			s.CopartitionGroups = append(s.CopartitionGroups, copartition{SourceTopics: indexes})
		}
		return s
	}
	storing := func(changelogs ...kmsg.TopicInfo) subtopology {
		return subtopology{SourceTopics: []string{"t"}, StateChangelogTopics: changelogs}
	}
	changelog := func(topic string, configs ...kmsg.TopicInfoConfig) kmsg.TopicInfo {
		return kmsg.TopicInfo{Topic: topic, Configs: configs}
	}
	tuv, vut := []string{"t", "u", "v"}, []string{"v", "u", "t"}
	a, b := kmsg.TopicInfoConfig{Key: "a", Value: "1"}, kmsg.TopicInfoConfig{Key: "b", Value: "2"}
	for name, c := range map[string]struct {
		first, second subtopology
		want          string
	}{
		"indexes":       {joining(tuv, []int16{1, 0}), joining(tuv, []int16{0, 1}), "ok"},
		"groups":        {joining(tuv, []int16{1, 2}, []int16{0}), joining(tuv, []int16{0}, []int16{1, 2}), "ok"},
		"topics":        {joining(vut, []int16{1, 2}), joining(tuv, []int16{0, 1}), "ok"},
		"changelogs":    {storing(changelog("v", b, a), changelog("u")), storing(changelog("u"), changelog("v", a, b)), "ok"},
		"another join":  {joining(vut, []int16{0, 1}), joining(tuv, []int16{0, 1}), "INVALID_REQUEST"},
		"other configs": {storing(changelog("u", a)), storing(changelog("u", b)), "INVALID_REQUEST"},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				join := func(member string, s subtopology) string {
					r := streamsHeartbeat(member, member, 0)
					r.Topology.Subtopologies = []subtopology{s}
					return code(l.request(identity.Caller{}, r).(*kmsg.StreamsGroupHeartbeatResponse).ErrorCode)
				}
				require.Equal(l.t, "ok", join("A", c.first))
				l.elect()
				require.Equal(l.t, c.want, join("B", c.second))
			})
		})
	}
}
