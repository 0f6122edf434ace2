package group

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/consumer"
	"github.com/kbroker/kbroker/internal/metadata"
)

// The answers that do not depend on time are compared with Kafka's in test/compat/diff.

type heartbeatOption = func(*kmsg.ConsumerGroupHeartbeatRequest)

func owning(partitions ...int32) heartbeatOption {
	return func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: topicID("t"), Partitions: partitions}}
	}
}

func matching(regex string) heartbeatOption {
	return func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, &regex
	}
}

func static(instanceID string) heartbeatOption {
	return func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.InstanceID = &instanceID }
}

// consumerHeartbeat returns a request for group g. A join subscribes to t and has a rebalance timeout of 10 s.
func consumerHeartbeat(member string, epoch int32, options ...heartbeatOption) *kmsg.ConsumerGroupHeartbeatRequest {
	r := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: -1}
	if epoch == 0 {
		r.RebalanceTimeoutMillis, r.SubscribedTopicNames, r.Topics = 10_000, []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	for _, o := range options {
		o(r)
	}
	return r
}

// beat sends a heartbeat and checks the answer: an error, or the epoch and, after a colon, the assignment if there is one.
func (l *lab) beat(member string, epoch int32, want string, options ...heartbeatOption) *kmsg.ConsumerGroupHeartbeatResponse {
	l.t.Helper()
	r := l.request(identity.Caller{}, consumerHeartbeat(member, epoch, options...)).(*kmsg.ConsumerGroupHeartbeatResponse)
	got := fmt.Sprint(r.MemberEpoch)
	if r.ErrorCode != 0 {
		got = code(r.ErrorCode)
	} else if r.Assignment != nil {
		got += ":"
		for _, t := range r.Assignment.Topics {
			got += fmt.Sprint(" ", strings.TrimRight(string(t.TopicID[:]), "\x00"), t.Partitions)
		}
	}
	require.Equal(l.t, want, got, text(r.ErrorMessage))
	return r
}

// is checks the type and the state of the only group.
func (l *lab) is(want string) {
	l.t.Helper()
	synctest.Wait()
	g := l.request(identity.Caller{}, &kmsg.ListGroupsRequest{Version: 5}).(*kmsg.ListGroupsResponse).Groups[0]
	require.Equal(l.t, want, g.GroupType+" "+g.GroupState)
}

func (l *lab) setGroupConfig(key, value string) {
	l.apply(&metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceGroup, Name: "g"}, Key: key, Value: &value})
}

func (l *lab) setBrokerConfig(key, value string) {
	cfg, problems := l.config.Load().WithDynamic(map[string]string{key: value}, nil)
	require.Empty(l.t, problems)
	l.config.Store(cfg)
}

func noAssignmentInterval(o *Options) { o.Config().ConsumerGroups.AssignmentInterval = 0 }

// The steps and the answers are those of a run against Kafka 4.4.0.
func TestConsumerReconciliation(t *testing.T) {
	inLab(t, func(l *lab) {
		l.apply(topicRecords("t", topicID("t"), 2, 6)...)
		l.beat("A", 0, "2: t[0 1 2 3 4 5]")
		l.beat("B", 0, "2:")
		l.is("consumer Assigning")
		time.Sleep(1100 * time.Millisecond)
		l.beat("B", 2, "3")
		l.beat("A", 2, "2: t[0 1 2]")
		l.beat("A", 2, "2", owning(0, 1, 2, 3, 4, 5))
		l.elect()
		l.is("consumer Reconciling")
		l.beat("A", 2, "3", owning(0, 1, 2))
		l.beat("B", 3, "3: t[3 4 5]")
		l.is("consumer Stable")
		l.beat("A", -1, "-1")
		l.beat("B", 3, "3")
		time.Sleep(time.Second)
		l.beat("B", 3, "4: t[0 1 2 3 4 5]")
		l.beat("B", -1, "-1")
		l.beat("C", 0, "6: t[0 1 2 3 4 5]") // An empty group does not wait for the interval.
	})
}

// Dynamic keys: consumer.assignment.interval.ms, consumer.heartbeat.interval.ms, consumer.session.timeout.ms
// Dynamic keys: group.consumer.assignment.interval.ms
func TestConsumerGroupConfigs(t *testing.T) {
	inLab(t, func(l *lab) {
		l.beat("A", 0, "2: t[0 1]")
		l.beat("B", 0, "2:")
		l.beat("C", 0, "2:")
		time.Sleep(time.Second)
		l.beat("D", 0, "5:")
		l.setBrokerConfig("group.consumer.assignment.interval.ms", "0")
		l.beat("E", 0, "6:")
		l.setGroupConfig("consumer.assignment.interval.ms", "500")
		l.setGroupConfig("consumer.heartbeat.interval.ms", "99000")
		l.setGroupConfig("consumer.session.timeout.ms", "60000")
		require.EqualValues(l.t, 15_000, l.beat("F", 0, "6:").HeartbeatIntervalMillis, "the broker's maximum")
		time.Sleep(59 * time.Second)
		require.EqualValues(l.t, 1, l.co.Stats().Modern[consumer.Type].Members)
		time.Sleep(time.Second)
		l.is("consumer Empty")
		require.EqualValues(l.t, 6, l.co.Stats().Modern[consumer.Type].Timeouts)
		time.Sleep(10 * time.Minute)
		l.beat("F", 6, "GROUP_ID_NOT_FOUND")
	})
}

// modern.N5
func TestConsumerThatDoesNotRevokeIsRemoved(t *testing.T) {
	inLab(t, func(l *lab) {
		l.beat("A", 0, "2: t[0 1]")
		l.beat("B", 0, "3:")
		l.beat("A", 2, "2: t[0]")
		l.elect()
		time.Sleep(9 * time.Second)
		l.beat("A", 2, "2")
		l.log.FailAppends(kerr.NotEnoughReplicas)
		time.Sleep(2500 * time.Millisecond)
		l.beat("B", 3, "3")
		l.log.FailAppends(nil)
		time.Sleep(time.Second)
		l.beat("A", 2, "UNKNOWN_MEMBER_ID")
		l.beat("B", 3, "4: t[0 1]")
	}, noAssignmentInterval)
}

// KAFKA-19233
func TestFencedConsumerRejoinsInEveryState(t *testing.T) {
	inLab(t, func(l *lab) {
		l.beat("A", 0, "2: t[0 1]", static("a"))
		l.beat("A", 9, "FENCED_MEMBER_EPOCH")
		l.beat("A", 0, "2: t[0 1]", static("a"))
		l.beat("B", 0, "3:")
		l.beat("B", 0, "3:")
		l.beat("A", 2, "2: t[0]")
		l.beat("A", 0, "3: t[0]", static("a"))
		l.beat("B", 3, "3: t[1]")
	}, noAssignmentInterval)
}

// KAFKA-20434
func TestStaticConsumerReturnsWithAnotherAssignor(t *testing.T) {
	inLab(t, func(l *lab) {
		l.beat("A", 0, "2: t[0 1]", static("a"))
		l.beat("A", -2, "-2", static("a"))
		time.Sleep(44 * time.Second)
		l.beat("B", 0, "3: t[0 1]", static("a"), func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.ServerAssignor = new("range") })
		l.beat("B", -2, "-2", static("a"))
		time.Sleep(45 * time.Second)
		l.is("consumer Empty")
	})
}

// modern.N1, modern.N4, KAFKA-20845, KAFKA-20634
func TestConsumerAnswersFollowTheLog(t *testing.T) {
	inLab(t, func(l *lab) {
		l.beat("A", 0, "2: t[0 1]")
		l.log.FailAppends(kerr.NotEnoughReplicas)
		l.beat("B", 0, "COORDINATOR_NOT_AVAILABLE")
		l.is("consumer Stable")
		l.log.FailAppends(nil)
		l.log.Manual(true)
		l.beat("X", 0, "COORDINATOR_NOT_AVAILABLE", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.Group = "other" })
		l.beat("A", 2, "2") // The records of other groups do not delay it.
		l.beat("B", 0, "COORDINATOR_NOT_AVAILABLE")
		time.AfterFunc(time.Second, func() { l.co.Resigned(0, 99) })
		r := l.beat("B", 0, "NOT_COORDINATOR") // The repeated join writes nothing, and still waits.
		require.Nil(l.t, r.ErrorMessage)
	})
}

func TestConsumerRegularExpressions(t *testing.T) {
	inLab(t, func(l *lab) {
		l.beat("A", 0, "INVALID_REGULAR_EXPRESSION", matching(`(t)\1`))
		l.beat("A", 0, "1:", matching(`t|t2|\Q__x`))
		l.beat("A", 1, "2: t[0 1]")
		for _, name := range []string{"t2", "t22", "at", "__x"} {
			l.co.ImageChanged(l.apply(topicRecords(name, topicID(name), 0, 1)...))
		}
		l.beat("A", 2, "2")
		l.beat("A", 2, "2")
		time.Sleep(10 * time.Second)
		l.beat("A", 2, "2")
		l.beat("A", 2, "3: __x[0] t[0 1] t2[0]")
		l.co.ImageChanged(l.deleteTopic("t2")) // KAFKA-18916
		l.beat("A", 3, "4: __x[0] t[0 1]", owning(0, 1))
		l.beat("B", 0, "5:")
		l.beat("A", 4, "6:", matching("nothing"), owning()) // KAFKA-19891
		l.beat("B", 5, "6: t[0 1]")

		l.co.ConsumerGroupHeartbeat(l.ctx, identity.Caller{}, consumerHeartbeat("C", 0, matching("u|v")), func(topic string) bool { return topic == "v" })
		l.beat("C", 6, "7: v[0 1]")
	}, noAssignmentInterval)
}

func TestConsumerProtocolCanBeSwitchedOff(t *testing.T) {
	core, warnings := observer.New(zap.WarnLevel)
	inLab(t, func(l *lab) {
		require.Nil(l.t, l.beat("A", 0, "UNSUPPORTED_VERSION").ErrorMessage)
		require.Contains(l.t, warnings.All()[0].ContextMap()["reason"], "group.coordinator.rebalance.protocols")
	}, func(o *Options) { o.Config().Groups.Protocols, o.Logger = []string{"classic"}, zap.New(core) })
	inLab(t, func(l *lab) {
		l.apply(&metadata.FeatureRecord{Name: metadata.FeatureGroupVersion})
		l.beat("A", 0, "UNSUPPORTED_VERSION")
		require.Empty(l.t, l.log.Batches(offsetsTP))
		l.apply(&metadata.FeatureRecord{Name: metadata.FeatureGroupVersion, Level: 1})
		require.NotEmpty(l.t, *l.beat("", 0, "2: t[0 1]", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.Version = 0 }).MemberID)
	})
}

// classicConsumer makes g a stable classic group whose only member, m1, has all of t.
func (l *lab) classicConsumer(protocolType string, userData []byte) *scene {
	s := &scene{peer: &localPeer{l: l}, group: "g", protocolType: protocolType}
	s.m1 = s.rejoin("").MemberID
	r := s.syncReq(s.m1, 1, s.m1)
	all := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0, 1}}}, UserData: userData}
	r.GroupAssignment[0].MemberAssignment = all.AppendTo(nil)
	s.do("c", r)
	l.is("classic Stable")
	return s
}

func (s *scene) rejoin(member string) *kmsg.JoinGroupResponse {
	return s.do("c", s.joinReq(3, member)).(*kmsg.JoinGroupResponse)
}

func (s *scene) outcome(req kmsg.Request) string { return code(codes(s.do("c", req))[0]) }

func TestMigrationPolicies(t *testing.T) {
	for policy, want := range map[string]struct{ upgrade, classicJoin, afterLeave string }{
		"bidirectional": {"2:", "ok", "classic PreparingRebalance"},
		"UPGRADE":       {"2:", "ok", "consumer Assigning"},
		"downgrade":     {"GROUP_ID_NOT_FOUND", "ok", "classic PreparingRebalance"},
		"disabled":      {"GROUP_ID_NOT_FOUND", "INCONSISTENT_GROUP_PROTOCOL", "consumer Empty"},
	} {
		inLab(t, func(l *lab) {
			s := l.classicConsumer("consumer", nil)
			l.beat("A", 0, want.upgrade)
			time.Sleep(time.Minute)
			require.Zero(l.t, s.rejoin("").ErrorCode, "empty groups convert under every policy")
			l.is("classic CompletingRebalance")
			time.Sleep(time.Minute)
			l.beat("A", 0, "2: t[0 1]")
			require.Equal(l.t, want.classicJoin, code(s.rejoin("").ErrorCode))
			l.beat("A", -1, "-1")
			l.is(want.afterLeave)
			l.elect() // consumer.N7
			l.is(want.afterLeave)
		}, func(o *Options) { o.Config().ConsumerGroups.MigrationPolicy = policy })
	}
}

func TestClassicGroupsThatCannotBeUpgraded(t *testing.T) {
	for reason, prepare := range map[string]func(*lab){
		"not consumers": func(l *lab) { l.classicConsumer("connect", nil) },
		"user data":     func(l *lab) { l.classicConsumer("consumer", []byte{1}) },
		"max.message.bytes": func(l *lab) {
			l.classicConsumer("consumer", nil)
			l.log.LimitBatches(300)
		},
	} {
		inLab(t, func(l *lab) {
			prepare(l)
			require.Contains(l.t, *l.beat("A", 0, "GROUP_ID_NOT_FOUND").ErrorMessage, reason)
			l.is("classic Stable")
		})
	}
}

// consumer.N6. Kafka 4.4.0 leaves the partition unassigned here.
func TestClassicHeartbeatRunsTheAssignor(t *testing.T) {
	inLab(t, func(l *lab) {
		s := l.classicConsumer("consumer", nil)
		l.beat("A", 0, "2:")
		l.beat("A", -1, "-1")
		require.Equal(l.t, "ok", s.outcome(s.syncReq(s.m1, s.rejoin(s.m1).Generation)))
		require.Equal(l.t, "ok", s.outcome(s.heartbeatReq(s.m1, 2)))
		for range 3 { // Heartbeats do not extend the rebalance timeout of 60 s.
			time.Sleep(25 * time.Second)
			require.Equal(l.t, "REBALANCE_IN_PROGRESS", s.outcome(s.heartbeatReq(s.m1, 2)))
		}
		time.Sleep(10 * time.Second)
		l.is("consumer Empty")
	}, func(o *Options) { o.Config().ConsumerGroups.MigrationPolicy = "upgrade" })
}

// As in Kafka 4.4.0, a static member changes its protocol without a rebalance.
func TestStaticMemberChangesItsProtocol(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{l: l}, group: "g", protocolType: "consumer"}
		l.beat("A", 0, "2: t[0 1]", static("i"))
		require.Equal(l.t, "MEMBER_ID_REQUIRED", s.outcome(s.joinReq(9, "")))
		require.Equal(l.t, "ok", s.outcome(s.joinReq(9, "", instance("i"))))
		l.is("classic Stable")
		require.Equal(l.t, "ok", s.outcome(s.syncReq("i-1", 2)))
		l.beat("B", 0, "2: t[0 1]", static("i"))
		l.is("consumer Stable")
	})
}

func TestLargeConsumerGroupTakesSeveralBatches(t *testing.T) {
	inLab(t, func(l *lab) {
		l.log.LimitBatches(2000)
		l.beat("A", 0, "2: t[0 1]")
		l.co.ImageChanged(l.apply(topicRecords("t", topicID("t"), 2, 151)...))
		members := []string{"A"}
		for i := range 150 {
			members = append(members, fmt.Sprint("B", i))
			l.beat(members[i+1], 0, "2:")
		}
		time.Sleep(time.Second)
		l.beat("A", 2, "2: t[0]")
		s := &scene{peer: &localPeer{l: l}, group: "g"}
		require.Equal(l.t, "ok", s.outcome(s.leaveReq(members...)))
		l.is("consumer Empty")
	})
}

func TestMatchesThatExceedABatchAreReported(t *testing.T) {
	inLab(t, func(l *lab) {
		for i := range 10 {
			name := fmt.Sprint(i, strings.Repeat("x", 200))
			l.co.ImageChanged(l.apply(topicRecords(name, topicID(name), 0, 1)...))
		}
		l.log.LimitBatches(1000)
		l.beat("A", 0, "1:", matching(".*x"))
		l.beat("B", 0, "1:", matching("t"))
		require.Contains(t, *l.beat("A", 1, "INVALID_REGULAR_EXPRESSION").ErrorMessage, "matches 10 topics")
		time.Sleep(10 * time.Second)
		l.beat("B", 1, "1")
		l.beat("B", 1, "2: t[0 1]") // The other expressions of the group are resolved all the same.

		synctest.Wait()
		l.log.LimitBatches(10_000)
		l.beat("B", 2, "2") // This heartbeat resolves the expression again.
		r := l.request(identity.Caller{}, consumerHeartbeat("A", 1)).(*kmsg.ConsumerGroupHeartbeatResponse)
		require.Len(t, r.Assignment.Topics, 10)
	}, noAssignmentInterval)
}

func TestAssignmentIntervalCountsFromTheEndOfTheRun(t *testing.T) {
	inLab(t, func(l *lab) {
		const run = 3 * time.Second // longer than the interval
		l.beat("A", 0, "2: t[0 1]")
		time.Sleep(time.Second)
		l.co.rt.Post(0, func(s *shard, _ time.Time) coordinator.Result {
			s.env.Clock = func() time.Time {
				time.Sleep(run)
				return time.Now()
			}
			return coordinator.Result{}
		})
		for _, member := range []string{"B", "C", "D"} {
			l.beat(member, 0, "3:")
		}
		require.EqualValues(t, 2, l.co.Stats().Modern["consumer"].Assignments)
	})
}
