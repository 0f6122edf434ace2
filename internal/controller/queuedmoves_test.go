package controller

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// stepMove returns the error code for a step of the move of t-0.
func (w *world) stepMove(step private.MoveStep, replicas ...int32) int16 {
	r := reassignRequest(target{"t", 0, replicas})
	private.SetMoveStep(&r.Topics[0].Partitions[0], step)
	return ask[*kmsg.AlterPartitionAssignmentsResponse](w, r).Topics[0].Partitions[0].ErrorCode
}

func (w *world) listMoves() *kmsg.ListPartitionReassignmentsResponse {
	r := kmsg.NewPtrListPartitionReassignmentsRequest()
	private.SetQueueMark(&r.UnknownTags)
	return ask[*kmsg.ListPartitionReassignmentsResponse](w, r)
}

func newWorldWithQueuedMove(t *testing.T) *world {
	w := newWorld(t, 4)
	w.create("t", []int32{1, 2})
	require.Zero(t, w.stepMove(private.QueueMove, 3, 2))
	require.Equal(t, []int32{1, 2}, w.part("t", 0).Replicas)
	return w
}

func TestQueuedMoveIsListedLikeARunningOneAndOutlivesASnapshot(t *testing.T) {
	w := newWorldWithQueuedMove(t)
	before := w.v.img
	queued := w.listMoves().Topics[0].Partitions[0]
	require.True(t, private.HasQueueMark(&queued.UnknownTags))

	require.Zero(t, w.stepMove(private.StartQueuedMove, 3, 2))
	queued.UnknownTags = kmsg.Tags{}
	require.Equal(t, queued, w.listMoves().Topics[0].Partitions[0])
	require.False(t, w.v.img.Topic("t").HasQueuedMoves())

	loaded, _, err := metadata.Empty().Apply(slices.Collect(before.Records()))
	require.NoError(t, err)
	require.Equal(t, []int32{3, 2}, loaded.Topic("t").QueuedMove(0))
}

func TestQueuedMoveDoesNotStartOnceItIsCancelledOrReplaced(t *testing.T) {
	for name, tc := range map[string]struct {
		step   private.MoveStep
		target []int32
	}{
		"cancelled":                {private.StartMove, nil},
		"assigned to where it is":  {private.StartMove, []int32{1, 2}},
		"started to somewhere new": {private.StartMove, []int32{4, 2}},
		"queued to somewhere new":  {private.QueueMove, []int32{4, 2}},
	} {
		w := newWorldWithQueuedMove(t)
		require.Zero(t, w.stepMove(tc.step, tc.target...), name)
		require.Equal(t, kerr.NoReassignmentInProgress.Code, w.stepMove(private.StartQueuedMove, 3, 2), name)
		require.NotContains(t, w.part("t", 0).Replicas, int32(3), name)
	}
}

func TestQueuedMoveLeavesTheQueueOnlyIfItIsRefusedItself(t *testing.T) {
	w := newWorldWithQueuedMove(t)
	require.Equal(t, kerr.InvalidReplicaAssignment.Code, w.stepMove(private.QueueMove, 9))
	w.silence(3)
	w.unregister(3)
	require.Equal(t, kerr.InvalidReplicaAssignment.Code, w.stepMove(private.StartQueuedMove, 3, 2))
	require.Empty(t, w.listMoves().Topics)
}

func TestTheListOfMovesShowsThatTheyCanBeQueued(t *testing.T) {
	require.True(t, private.HasQueueMark(&newWorld(t, 1).listMoves().UnknownTags))
}

func TestQueuedMoveGivesNewPartitionsItsReplicationFactor(t *testing.T) {
	w := newWorldWithQueuedMove(t)
	require.Zero(t, w.stepMove(private.QueueMove, 1, 2, 3))
	assignment, err := w.v.growthAssignment(w.v.img.Topic("t"), &kmsg.CreatePartitionsRequestTopic{}, 1)
	require.NoError(t, err)
	require.Len(t, assignment[0], 3)
}

func TestQueuedMoveIsNotOvertakenByTheGrowthOfAnInternalTopic(t *testing.T) {
	const topic = model.GroupMetadataTopic
	w := newWorld(t, 4)
	w.create(topic, []int32{1}, []int32{1})
	w.apply(&metadata.QueuedMoveRecord{ID: model.PartitionID{Topic: w.v.img.Topic(topic).ID}, Target: []int32{2}})
	require.Equal(t, []int32{1}, w.v.planGrowth(topic).grow)
}
