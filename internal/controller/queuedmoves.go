package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// A reassignment can be queued until its throttle has room for it. To clients it is a reassignment that has copied nothing yet, so
// every tool can list, replace and cancel it. The controller only keeps the queue; admin/moves decides whose turn it is.

// alterReassignment is reassign with the queue. It can return records together with an error: a move that is refused when its
// turn comes leaves the queue, because it would otherwise wait for good.
func (v *view) alterReassignment(
	topic string, asked *kmsg.AlterPartitionAssignmentsRequestTopicPartition, mayResize bool,
) (records []metadata.Record, err error) {
	t := v.img.Topic(topic)
	queued := t.QueuedMove(asked.Partition)
	step := private.StartMove
	if asked.Replicas != nil {
		step = private.MoveStepOf(asked)
	}
	if step == private.StartQueuedMove && !slices.Equal(queued, asked.Replicas) {
		return nil, kerr.NoReassignmentInProgress
	}
	setQueued := func(target []int32) []metadata.Record {
		id := model.PartitionID{Topic: t.ID, Partition: asked.Partition}
		return []metadata.Record{&metadata.QueuedMoveRecord{ID: id, Target: slices.Clone(target)}}
	}
	if asked.Replicas == nil && queued != nil && !isMoving(t.Partition(asked.Partition)) {
		return setQueued(nil), nil
	}
	change, err := v.reassign(topic, asked.Partition, asked.Replicas, mayResize)
	if err == nil && step == private.QueueMove && canWait(t.Partition(asked.Partition), asked.Replicas) {
		return setQueued(asked.Replicas), nil
	}
	if queued != nil && (err == nil || step == private.StartQueuedMove) {
		records = setQueued(nil)
	}
	if change != nil {
		records = append(records, change)
	}
	return records, err
}

func isMoving(p *metadata.Partition) bool { return len(p.Adding)+len(p.Removing) > 0 }

// canWait reports whether a move has something to copy, and has not begun.
func canWait(p *metadata.Partition, target []int32) bool {
	return !isMoving(p) && len(lists.Without(target, p.Replicas)) > 0
}

// listQueuedMove describes a queued move with the replicas that it will have once it starts.
func listQueuedMove(t *metadata.Topic, index int32) kmsg.ListPartitionReassignmentsResponseTopicPartition {
	target := t.QueuedMove(index)
	present := t.Partition(index).Replicas
	out := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
	out.Partition = index
	out.AddingReplicas = lists.Sorted(lists.Without(target, present))
	out.RemovingReplicas = lists.Sorted(lists.Without(present, target))
	out.Replicas = slices.Concat(target, out.RemovingReplicas)
	private.SetQueueMark(&out.UnknownTags)
	return out
}
