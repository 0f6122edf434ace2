package controller

import (
	"testing"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type target struct {
	topic     string
	partition int32
	replicas  []int32
}

func reassignRequest(targets ...target) *kmsg.AlterPartitionAssignmentsRequest {
	r := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	r.Version = 1
	for _, x := range targets {
		p := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		p.Partition, p.Replicas = x.partition, x.replicas
		r.Topics = append(r.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{
			Topic: x.topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{p},
		})
	}
	return r
}

// move asks for new replicas of t-0; without any it cancels.
func (w *world) move(replicas ...int32) answer {
	w.t.Helper()
	return w.reassignAll(reassignRequest(target{"t", 0, replicas}))[0]
}

func (w *world) reassignAll(r *kmsg.AlterPartitionAssignmentsRequest) []answer {
	w.t.Helper()
	resp := ask[*kmsg.AlterPartitionAssignmentsResponse](w, r)
	require.Zero(w.t, resp.ErrorCode)
	var out []answer
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			out = append(out, answer{p.ErrorCode, deref(p.ErrorMessage)})
		}
	}
	return out
}

// assignment is the part of a partition that reassignments are about.
type assignment struct{ replicas, adding, removing, isr []int32 }

func (w *world) assignment() assignment {
	w.t.Helper()
	p := w.part("t", 0)
	return assignment{p.Replicas, empty(p.Adding), empty(p.Removing), p.ISR}
}

func TestReassignmentAddsThenRemoves(t *testing.T) {
	w := newWorld(t, 4)
	w.create("t", []int32{1, 2, 3})
	old := w.part("t", 0)
	fresh := w.v.img.NextIncarnation()
	require.Equal(t, answer{}, w.move(3, 4))
	require.Equal(t, assignment{[]int32{3, 4, 1, 2}, []int32{4}, []int32{1, 2}, []int32{1, 2, 3}}, w.assignment())
	p := w.part("t", 0)
	require.Equal(t, []int64{old.Incarnation(3), fresh, old.Incarnation(1), old.Incarnation(2)}, p.Incarnations, "controller.C3")
	require.Equal(t, []int32{1, old.LeaderEpoch}, []int32{p.Leader, p.LeaderEpoch}, "followers go on")

	got := w.alterISR(1, "t", 1, 2, 3, 4)
	require.Equal(t, kerr.NewLeaderElected.Code, got.ErrorCode, "the leader went with the reassignment")
	require.Equal(t, assignment{[]int32{3, 4}, nil, nil, []int32{3, 4}}, w.assignment())
	require.Equal(t, state{leader: 3, isr: []int32{3, 4}, leaderEpoch: 1}, w.state("t"))
	require.Equal(t, []int64{old.Incarnation(3), fresh}, w.part("t", 0).Incarnations)
}

// A replica that went and came back is a new one, whatever its broker still has on disk.
func TestReplicaThatComesBackIsNew(t *testing.T) {
	w := newWorld(t, 2)
	w.create("t", []int32{1, 2})
	first := w.part("t", 0).Incarnation(2)
	w.move(1)
	require.Equal(t, assignment{replicas: []int32{1}, isr: []int32{1}}, w.assignment(), "nothing to wait for")
	require.Equal(t, int32(1), w.part("t", 0).LeaderEpoch, "2 must not fetch any more")
	w.move(1, 2)
	require.Equal(t, assignment{[]int32{1, 2}, []int32{2}, nil, []int32{1}}, w.assignment())
	require.Greater(t, w.part("t", 0).Incarnation(2), first)
}

// A partition that is added during a reassignment gets the target number of replicas.
func TestNewPartitionsWhileReplicasMove(t *testing.T) {
	for _, to := range [][]int32{{1, 3}, {4, 3}, {1}, {1, 3, 4}} {
		w := newWorld(t, 4)
		w.create("t", []int32{1, 2})
		require.Equal(t, answer{}, w.move(to...))
		r := kmsg.NewPtrCreatePartitionsRequest()
		r.Version = 3
		r.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}
		require.Zero(t, ask[*kmsg.CreatePartitionsResponse](w, r).Topics[0].ErrorCode)
		require.Len(t, w.part("t", 1).Replicas, len(to), "towards %v", to)
	}
}

func TestReassignmentOfOrderOnly(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2, 3})
	require.Equal(t, answer{}, w.move(3, 2, 1))
	require.Equal(t, assignment{replicas: []int32{3, 2, 1}, isr: []int32{1, 2, 3}}, w.assignment())
	require.Equal(t, int32(1), w.part("t", 0).Leader)
	before := w.v.img
	require.Equal(t, answer{}, w.move(3, 2, 1))
	require.Same(t, before, w.v.img)
}

func TestReassignmentIsCancelled(t *testing.T) {
	w := newWorld(t, 4)
	w.create("t", []int32{1, 2})
	require.Equal(t, answer{code: 85}, w.move())
	w.move(3, 4)
	w.alterISR(1, "t", 1, 2, 3)
	w.silence(1) // 3 comes first now and leads
	require.Equal(t, int32(3), w.part("t", 0).Leader)
	require.Equal(t, answer{}, w.move())
	require.Equal(t, assignment{replicas: []int32{1, 2}, isr: []int32{2}}, w.assignment())
	require.Equal(t, int32(2), w.part("t", 0).Leader)
	require.Equal(t, answer{code: 85}, w.move())
}

// When all that is committed is only with those being added, going back loses it.
func TestCancelThatWouldLoseData(t *testing.T) {
	for name, tc := range map[string]struct{ elr, alive bool }{
		"elr": {true, true}, "elr, nobody lives": {true, false}, "no elr": {false, true}, "no elr, nobody lives": {false, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 4)
			if !tc.elr {
				w.apply(&metadata.FeatureRecord{Name: metadata.FeatureELRVersion})
			}
			w.create("t", []int32{1, 2})
			w.move(3, 4)
			w.alterISR(1, "t", 1, 2, 3)
			w.silence(1)
			w.silence(2)
			require.Equal(t, []int32{3}, w.part("t", 0).ISR)
			require.Equal(t, answer{39, "Unable to revert partition assignment for t:0 because it would require an unclean leader election."}, w.move())
			w.set("t", "unclean.leader.election.enable", "true")
			if tc.alive {
				w.restart(2, 2, true)
			}
			require.Equal(t, answer{}, w.move())
			p := w.part("t", 0)
			require.Equal(t, []int32{1, 2}, p.Replicas)
			if tc.alive {
				require.Equal(t, []any{int32(2), []int32{2}, true}, []any{p.Leader, p.ISR, p.Recovering})
				return
			}
			require.Equal(t, int32(-1), p.Leader)
			require.Empty(t, p.ISR, "no replica may pass for complete")
		})
	}
}

func TestReassignmentToAnotherTarget(t *testing.T) {
	w := newWorld(t, 6)
	w.create("t", []int32{1, 2})
	w.move(1, 3)
	require.Equal(t, assignment{[]int32{1, 3, 2}, []int32{3}, []int32{2}, []int32{1, 2}}, w.assignment())
	first := w.part("t", 0).Incarnation(3)
	w.move(3, 4)
	require.Equal(t, assignment{[]int32{3, 4, 1, 2}, []int32{3, 4}, []int32{1, 2}, []int32{1, 2}}, w.assignment())
	require.Equal(t, first, w.part("t", 0).Incarnation(3), "it has been a replica all the time")
	w.move(2, 1)
	require.Equal(t, assignment{[]int32{2, 1}, nil, nil, []int32{1, 2}}, w.assignment(), "back where it began")
	w.move(1, 3)
	w.move(1, 2, 3)
	require.Equal(t, assignment{[]int32{1, 2, 3}, []int32{3}, nil, []int32{1, 2}}, w.assignment(), "2 stays after all")
	w.alterISR(1, "t", 1, 2, 3)
	require.Equal(t, assignment{replicas: []int32{1, 2, 3}, isr: []int32{1, 2, 3}}, w.assignment())
}

// A replica that was being added for an abandoned target goes at once, so that a cancel restores the original assignment. It
// stays if the partition needs it.
func TestReassignmentThatIsSuperseded(t *testing.T) {
	w := newWorld(t, 6)
	w.create("t", []int32{1, 2})
	w.move(3, 4)
	w.alterISR(1, "t", 1, 2, 3)
	w.move(5, 4)
	require.Equal(t, assignment{[]int32{5, 4, 1, 2}, []int32{4, 5}, []int32{1, 2}, []int32{1, 2}}, w.assignment())
	w.move()
	require.Equal(t, assignment{replicas: []int32{1, 2}, isr: []int32{1, 2}}, w.assignment())

	w.set("t", minISRKey, "2")
	w.move(3, 4)
	w.alterISR(1, "t", 1, 2, 3)
	w.silence(2)
	w.move(5, 6)
	require.Equal(t, assignment{[]int32{5, 6, 1, 2, 3}, []int32{5, 6}, []int32{1, 2, 3}, []int32{1, 3}}, w.assignment(), "without 3 nothing could be written")
	w.alterISR(1, "t", 1, 3, 5, 6)
	require.Equal(t, assignment{replicas: []int32{5, 6}, isr: []int32{5, 6}}, w.assignment())
}

// A replica that stays and is away does not hold up the replacement of another one. When there are to be fewer replicas it does:
// otherwise less would be left in sync than before.
func TestReassignmentWhileAnotherReplicaIsAway(t *testing.T) {
	w := newWorld(t, 4)
	w.create("t", []int32{1, 2, 3})
	w.silence(2)
	w.silence(3)
	w.move(1, 2, 4)
	w.alterISR(1, "t", 1, 4)
	require.Equal(t, assignment{replicas: []int32{1, 2, 4}, isr: []int32{1, 4}}, w.assignment())
	w.move(2, 4)
	require.Equal(t, assignment{[]int32{2, 4, 1}, nil, []int32{1}, []int32{1, 4}}, w.assignment())
}

func TestReassignmentRefusals(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2}, []int32{2, 1})
	before := w.v.img
	r := reassignRequest(
		target{"t", 0, nil}, target{"t", 9, []int32{1}}, target{"t", 1, []int32{}}, target{"nope", 0, []int32{1}},
		target{"t", 0, []int32{1, 2}},
	)
	require.Equal(t, []answer{
		{85, ""}, {3, "Unable to find partition t:9."}, {39, "The manual partition assignment includes an empty replica list."},
		{3, "Unable to find a topic named nope."}, {42, "Partition t:0 is mentioned more than once."},
	}, w.reassignAll(r))
	require.Equal(t, []answer{
		{39, "The manual partition assignment includes the broker 1 more than once."},
		{39, "The manual partition assignment includes broker -1, but no such broker is registered."},
	}, w.reassignAll(reassignRequest(target{"t", 0, []int32{1, 1}}, target{"t", 1, []int32{2, -1}})))
	r = reassignRequest(target{"t", 0, []int32{1}}, target{"t", 1, []int32{1, 3, 2}})
	r.AllowReplicationFactorChange = false
	require.Equal(t, []answer{{38, "The replication factor is changed from 2 to 1"}, {38, "The replication factor is changed from 2 to 3"}}, w.reassignAll(r))
	require.Same(t, before, w.v.img)

	w.move(1, 3)
	r = reassignRequest(target{"t", 0, []int32{3, 2}})
	r.AllowReplicationFactorChange = false
	require.Equal(t, []answer{{}}, w.reassignAll(r), "those that go do not count")
	r.Version = 0
	r.Topics[0].Partitions[0].Replicas = []int32{1}
	require.Equal(t, []answer{{}}, w.reassignAll(r), "version 0 has no such switch")
	require.Equal(t, "", *ask[*kmsg.AlterPartitionAssignmentsResponse](w, reassignRequest()).ErrorMessage)
}

func TestReassignmentWaitsForAFencedReplica(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2})
	w.silence(3)
	require.Equal(t, answer{}, w.move(1, 3))
	require.Equal(t, assignment{[]int32{1, 3, 2}, []int32{3}, []int32{2}, []int32{1, 2}}, w.assignment())
}

func TestListReassignments(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2}, []int32{2, 1})
	w.create("u", []int32{1, 2})
	w.create("v", []int32{3})
	w.reassignAll(reassignRequest(target{"t", 1, []int32{3, 1}}, target{"u", 0, []int32{3}}))
	list := func(topics ...kmsg.ListPartitionReassignmentsRequestTopic) []kmsg.ListPartitionReassignmentsResponseTopic {
		r := kmsg.NewPtrListPartitionReassignmentsRequest()
		r.Topics = topics
		resp := ask[*kmsg.ListPartitionReassignmentsResponse](w, r)
		require.Equal(t, []any{int16(0), (*string)(nil)}, []any{resp.ErrorCode, resp.ErrorMessage})
		return resp.Topics
	}
	one := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
	one.Partition, one.Replicas, one.AddingReplicas, one.RemovingReplicas = 1, []int32{3, 1, 2}, []int32{3}, []int32{2}
	other := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
	other.Replicas, other.AddingReplicas, other.RemovingReplicas = []int32{3, 1, 2}, []int32{3}, []int32{1, 2}
	all := []kmsg.ListPartitionReassignmentsResponseTopic{
		{Topic: "t", Partitions: []kmsg.ListPartitionReassignmentsResponseTopicPartition{one}},
		{Topic: "u", Partitions: []kmsg.ListPartitionReassignmentsResponseTopicPartition{other}},
	}
	require.Equal(t, all, list())
	require.Equal(t, all[:1], list(
		kmsg.ListPartitionReassignmentsRequestTopic{Topic: "t", Partitions: []int32{0, 1, 7, -1}},
		kmsg.ListPartitionReassignmentsRequestTopic{Topic: "nope", Partitions: []int32{0}},
		kmsg.ListPartitionReassignmentsRequestTopic{Topic: "v", Partitions: []int32{0}},
	))
}

// After losing a broker for good, an operator reassigns its partitions and forces an unclean election. No ISR change follows, so
// the election must complete the reassignment.
func TestElectionEndsReassignment(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1})
	w.silence(1)
	require.Equal(t, answer{}, w.move(2))
	require.Equal(t, assignment{[]int32{2, 1}, []int32{2}, []int32{1}, []int32{}}, w.assignment())
	require.Equal(t, map[string][]answer{"t": {{}}}, w.elect(uncleanElection, electTopic("t", 0)))
	require.Equal(t, assignment{[]int32{2}, nil, nil, []int32{2}}, w.assignment())
	require.Equal(t, int32(2), w.part("t", 0).Leader)
}

// The only target replica returns and leads. The reassignment does not wait for the replicas that are being removed.
func TestEligibleLeaderEndsReassignment(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2, 3})
	w.set("t", minISRKey, "2")
	w.silence(3)
	w.silence(2)
	require.Equal(t, answer{}, w.move(2))
	w.silence(1)
	require.Equal(t, assignment{[]int32{2, 1, 3}, nil, []int32{1, 3}, []int32{}}, w.assignment())
	w.restart(2, 2, true)
	require.Equal(t, assignment{[]int32{2}, nil, nil, []int32{2}}, w.assignment())
	require.Equal(t, state{leader: 2, isr: []int32{2}, leaderEpoch: 2}, w.state("t"))
}
