package controller

import (
	"testing"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func electRequest(kind int8, topics ...kmsg.ElectLeadersRequestTopic) *kmsg.ElectLeadersRequest {
	r := kmsg.NewPtrElectLeadersRequest()
	r.Version, r.ElectionType, r.Topics = 2, kind, topics
	return r
}

func electTopic(name string, partitions ...int32) kmsg.ElectLeadersRequestTopic {
	return kmsg.ElectLeadersRequestTopic{Topic: name, Partitions: partitions}
}

// elect asks for an election and returns the answers topic by topic.
func (w *world) elect(kind int8, topics ...kmsg.ElectLeadersRequestTopic) map[string][]answer {
	w.t.Helper()
	resp := ask[*kmsg.ElectLeadersResponse](w, electRequest(kind, topics...))
	out := map[string][]answer{}
	for _, t := range resp.Topics {
		out[t.Topic] = []answer{}
		for _, p := range t.Partitions {
			out[t.Topic] = append(out[t.Topic], answer{p.ErrorCode, deref(p.ErrorMessage)})
		}
	}
	return out
}

func TestPreferredElection(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2, 3}, []int32{2, 1, 3})
	w.silence(1)
	require.Equal(t, state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1}, w.state("t"))
	require.Equal(t, map[string][]answer{
		"t": {
			{80, "The preferred leader was not available."}, {84, "Leader election not needed for topic partition."},
			{3, "No such partition as t-7"},
		},
		"nope": {{3, "No such topic as nope"}}, "none": {},
	}, w.elect(preferredElection, electTopic("t", 0, 1, 7), electTopic("nope", 0), electTopic("none")))

	w.restart(1, 2, true)
	w.alterISR(2, "t", 2, 3, 1)
	require.Equal(t, map[string][]answer{"t": {{}}}, w.elect(preferredElection), "of all partitions only those that needed it are told")
	require.Equal(t, state{leader: 1, isr: []int32{2, 3, 1}, leaderEpoch: 2}, w.state("t"))
	require.Equal(t, map[string][]answer{"t": {}}, w.elect(preferredElection))
}

func TestPreferredReplicaOutsideTheISRIsNotElected(t *testing.T) {
	w := newWorld(t, 2)
	w.create("t", []int32{1, 2})
	w.silence(1)
	w.restart(1, 2, true)
	require.Equal(t, map[string][]answer{"t": {{80, "The preferred leader was not available."}}}, w.elect(preferredElection, electTopic("t", 0)))
	require.Equal(t, int32(2), w.part("t", 0).Leader)
}

func TestUncleanElection(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2, 3})
	w.alterISR(1, "t", 1)
	require.Equal(t, map[string][]answer{"t": {{84, "Leader election not needed for topic partition."}}}, w.elect(uncleanElection, electTopic("t", 0)))
	w.silence(1)
	w.silence(2)
	w.silence(3)
	require.Equal(t, int32(-1), w.part("t", 0).Leader)
	require.Equal(t, map[string][]answer{"t": {{83, "Eligible topic partition leaders are not available."}}}, w.elect(uncleanElection, electTopic("t", 0)))
	w.restart(3, 2, true)
	require.Equal(t, int32(-1), w.part("t", 0).Leader, "it may have less than is committed")
	require.Equal(t, map[string][]answer{"t": {{80, "The preferred leader was not available."}}}, w.elect(preferredElection, electTopic("t", 0)))
	require.Equal(t, map[string][]answer{"t": {{}}}, w.elect(uncleanElection, electTopic("t", 0)))
	s := w.state("t")
	require.Equal(t, state{leader: 3, isr: []int32{3}, leaderEpoch: s.leaderEpoch, isRecovering: true}, s)
}

func TestUnknownElectionType(t *testing.T) {
	w := newWorld(t, 1)
	w.create("t", []int32{1})
	before := w.v.img
	resp := ask[*kmsg.ElectLeadersResponse](w, electRequest(3, electTopic("t", 0)))
	require.Equal(t, int16(42), resp.ErrorCode)
	require.Equal(t, "Unknown election type 3", *resp.Topics[0].Partitions[0].ErrorMessage)
	require.Equal(t, int16(42), resp.Topics[0].Partitions[0].ErrorCode)
	require.Same(t, before, w.v.img)
	resp = ask[*kmsg.ElectLeadersResponse](w, electRequest(-1))
	require.Equal(t, int16(42), resp.ErrorCode)
	require.Empty(t, resp.Topics)
}

// Version 0 has no election type: whatever the field holds, it is the preferred one.
func TestElectLeadersVersion0(t *testing.T) {
	w := newWorld(t, 1)
	w.create("t", []int32{1})
	r := electRequest(9, electTopic("t", 0, 0))
	r.Version = 0
	resp := ask[*kmsg.ElectLeadersResponse](w, r)
	require.Len(t, resp.Topics[0].Partitions, 2)
	require.Equal(t, int16(84), resp.Topics[0].Partitions[1].ErrorCode)
}

// Without eligible leader replicas the last leader stays in the ISR. When they are introduced while it is away, and it has crashed, it is
// still known as the one that has most.
func TestLastLeaderFromBeforeELR(t *testing.T) {
	w := newWorld(t, 2)
	w.apply(&metadata.FeatureRecord{Name: metadata.FeatureELRVersion})
	w.create("t", []int32{1, 2})
	w.silence(1)
	w.silence(2)
	require.Equal(t, state{leader: model.NoLeader, isr: []int32{2}, leaderEpoch: 2}, w.state("t"))
	w.apply(&metadata.FeatureRecord{Name: metadata.FeatureELRVersion, Level: 1})
	w.restart(1, 2, false)
	w.restart(2, 2, false)
	require.Equal(t, state{leader: 2, isr: []int32{2}, leaderEpoch: 3, isRecovering: true}, w.state("t"))
}
