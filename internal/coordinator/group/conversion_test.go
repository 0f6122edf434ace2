package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
)

func (l *lab) classicScene() *scene {
	return &scene{peer: &localPeer{l: l}, group: "g", protocolType: "consumer"}
}

// offering makes a join subscribe to t with the given assignors.
func offering(assignors ...string) func(*kmsg.JoinGroupRequest) {
	return func(r *kmsg.JoinGroupRequest) {
		r.Protocols = nil
		for _, name := range assignors {
			r.Protocols = append(r.Protocols, kmsg.JoinGroupRequestProtocol{Name: name, Metadata: subscription("t")})
		}
	}
}

// addPartition enlarges a topic of two partitions.
func (l *lab) addPartition(topic string) {
	l.co.ImageChanged(l.apply(topicRecords(topic, topicID(topic), 2, 3)...))
}

// classic.G10, consumer.N7
func TestConvertedGroupRebalancesForNewPartitions(t *testing.T) {
	for name, meanwhile := range map[string]func(l *lab, s *scene) (member string){
		"the same coordinator": func(*lab, *scene) string { return "i-1" },
		"a new coordinator": func(l *lab, _ *scene) string {
			l.elect()
			return "i-1"
		},
		"a restart and a new coordinator": func(l *lab, s *scene) string {
			require.Equal(l.t, "ok", s.outcome(s.joinReq(5, "", instance("i"))))
			l.elect()
			return "i-2"
		},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				s := l.classicScene()
				l.beat("A", 0, "2: t[0 1]", static("i"))
				require.Equal(l.t, "ok", s.outcome(s.joinReq(9, "", instance("i"))))
				l.addPartition("u")
				require.Equal(l.t, "ok", s.outcome(s.heartbeatReq("i-1", 2)), "no member subscribes to u")

				member := meanwhile(l, s)
				l.addPartition("t")
				require.Equal(l.t, "REBALANCE_IN_PROGRESS", s.outcome(s.heartbeatReq(member, 2)))
				require.Equal(l.t, member, s.rejoin(member).LeaderID)
				require.Equal(l.t, "ok", s.outcome(s.syncReq(member, 3, member)))

				l.co.ImageChanged(l.deleteTopic("t"))
				require.Equal(l.t, "ok", s.outcome(s.heartbeatReq(member, 3)), "the leader watches the topics")
				l.elect()
				l.is("classic Stable")
			})
		})
	}
}

// classic.G10. Before version 9, the answer cannot tell a restarted static member that it leads.
func TestGroupOfRestartedStaticLeaderRebalancesForNewPartitions(t *testing.T) {
	for version, want := range map[int16]string{5: "REBALANCE_IN_PROGRESS", 9: "ok"} {
		inLab(t, func(l *lab) {
			s := l.classicScene()
			require.Equal(l.t, "ok", s.outcome(s.joinReq(version, "", instance("i"))))
			require.Equal(l.t, "ok", s.outcome(s.syncReq("i-1", 1, "i-1")))
			require.Equal(l.t, "ok", s.outcome(s.joinReq(version, "", instance("i"))))
			require.Equal(l.t, "ok", s.outcome(s.heartbeatReq("i-2", 1)))
			l.addPartition("t")
			require.Equal(l.t, want, s.outcome(s.heartbeatReq("i-2", 1)))
		})
	}
}

// consumer.N7
func TestConversionsExtendNoSession(t *testing.T) {
	for _, alive := range []bool{false, true} {
		inLab(t, func(l *lab) {
			s := l.classicConsumer("consumer", nil) // Its session lasts 30 s.
			for range 4 {
				time.Sleep(4 * time.Second)
				l.request(identity.Caller{}, consumerHeartbeat("A", 0))
				l.is("consumer Reconciling")
				if alive {
					require.Equal(l.t, "REBALANCE_IN_PROGRESS", s.outcome(s.heartbeatReq(s.m1, l.epochOf(s.m1))))
				}
				time.Sleep(3 * time.Second)
				l.beat("A", -1, "-1")
				l.is("classic PreparingRebalance")
			}
			time.Sleep(2*time.Second - time.Millisecond)
			l.is("classic PreparingRebalance")
			time.Sleep(time.Millisecond)
			l.is(map[bool]string{false: "classic Empty", true: "classic PreparingRebalance"}[alive])
		}, noAssignmentInterval)
	}
}

// epochOf returns the epoch of a member of the consumer group g.
func (l *lab) epochOf(member string) int32 {
	described := l.request(identity.Caller{}, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}).(*kmsg.ConsumerGroupDescribeResponse)
	for _, m := range described.Groups[0].Members {
		if m.MemberID == member {
			return m.MemberEpoch
		}
	}
	return -1
}

// consumer.N7
func TestExpiryThatConvertsAGroupSavesNoOtherMember(t *testing.T) {
	inLab(t, func(l *lab) {
		s := l.classicScene()
		l.beat("A", 0, "2: t[0 1]")
		require.Equal(l.t, "ok", s.outcome(s.joinReq(3, "", session(45_001))))
		time.Sleep(45*time.Second + time.Millisecond)
		l.is("classic Empty")
	})
}

func TestJoinThatWaitsDuringAnUpgradeIsToldToTryAgain(t *testing.T) {
	inLab(t, func(l *lab) {
		s := l.classicConsumer("consumer", nil)
		answer := make(chan *kmsg.JoinGroupResponse, 1)
		go func() { answer <- s.do("c", s.joinReq(3, "", session(6000))).(*kmsg.JoinGroupResponse) }()
		time.Sleep(10 * time.Second) // A member that waits owes no heartbeats.
		l.request(identity.Caller{}, consumerHeartbeat("A", 0))
		waited := <-answer
		require.Equal(l.t, "NOT_COORDINATOR", code(waited.ErrorCode))
		time.Sleep(6*time.Second - time.Millisecond)
		synctest.Wait()
		require.EqualValues(l.t, 1, l.epochOf(waited.MemberID))
		require.Zero(l.t, s.rejoin(waited.MemberID).ErrorCode)
	})
}

func TestDowngradeBetweenJoinAndSyncMayChangeTheProtocol(t *testing.T) {
	inLab(t, func(l *lab) {
		s := l.classicScene()
		l.beat("A", 0, "2: t[0 1]")
		require.Equal(l.t, "ok", s.outcome(s.joinReq(3, "", offering("rr"))))
		joined := s.do("c", s.joinReq(3, "", offering("range", "rr"))).(*kmsg.JoinGroupResponse)
		require.Equal(l.t, "range", *joined.Protocol)
		l.beat("A", -1, "-1")
		require.Equal(l.t, "REBALANCE_IN_PROGRESS", s.outcome(s.syncReq(joined.MemberID, joined.Generation)))
	}, noAssignmentInterval)
}

// librdkafka puts user data into the assignments of this stock assignor.
func TestCooperativeStickyGroupConvertsDespiteUserData(t *testing.T) {
	inLab(t, func(l *lab) {
		s := l.classicScene()
		require.Equal(l.t, "ok", s.outcome(s.joinReq(3, "", offering("cooperative-sticky"))))
		sync := s.syncReq("c-1", 1, "c-1")
		all := kmsg.ConsumerMemberAssignment{UserData: []byte{0, 0, 0, 0},
			Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0, 1}}}}
		sync.Protocol, sync.GroupAssignment[0].MemberAssignment = new("cooperative-sticky"), all.AppendTo(nil)
		require.Equal(l.t, "ok", s.outcome(sync))
		l.beat("A", 0, "2:") // The classic member still owns both partitions.
		l.is("consumer Reconciling")
	})
}

// As in Kafka, the first join of a dynamic member only asks for an id.
func TestConsumerGroupReadsASubscriptionAtTheSecondJoin(t *testing.T) {
	inLab(t, func(l *lab) {
		s := l.classicScene()
		unreadable := func(r *kmsg.JoinGroupRequest) { r.Protocols[0].Metadata = []byte{} }
		l.beat("A", 0, "2: t[0 1]", static("i"))
		require.Equal(l.t, "MEMBER_ID_REQUIRED", s.outcome(s.joinReq(9, "", unreadable)))
		require.Equal(l.t, "INCONSISTENT_GROUP_PROTOCOL", s.outcome(s.joinReq(9, "c-1", unreadable)))
		require.Equal(l.t, "INCONSISTENT_GROUP_PROTOCOL", s.outcome(s.joinReq(9, "", unreadable, instance("i"))))
		l.beat("A", 2, "2")
	})
}
