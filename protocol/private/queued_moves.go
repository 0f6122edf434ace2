package private

import "github.com/twmb/franz-go/pkg/kmsg"

// queueTag is a tagged field of one byte in AlterPartitionReassignments and ListPartitionReassignments.
const queueTag = 0x6b71

// MoveStep says what the controller does with the target of a reassignment.
type MoveStep int8

// The steps. A cluster without a queue treats them all as StartMove.
const (
	// StartMove is what Kafka does.
	StartMove MoveStep = iota
	// QueueMove only records the target. The reassignment is listed and can be cancelled, but nothing is copied.
	QueueMove
	// StartQueuedMove fails with NO_REASSIGNMENT_IN_PROGRESS unless the same target is still queued.
	StartQueuedMove
)

// SetMoveStep adds a step to a request.
func SetMoveStep(p *kmsg.AlterPartitionAssignmentsRequestTopicPartition, step MoveStep) {
	if step != StartMove {
		p.UnknownTags.Set(queueTag, []byte{byte(step)})
	}
}

// MoveStepOf returns what SetMoveStep has added.
func MoveStepOf(p *kmsg.AlterPartitionAssignmentsRequestTopicPartition) MoveStep {
	return MoveStep(tagReader(&p.UnknownTags, queueTag).Int8())
}

// SetQueueMark marks a part of ListPartitionReassignments. In the request it asks whether the cluster can queue moves, in the
// response it says yes, and in a partition it says that this move is queued.
func SetQueueMark(tags *kmsg.Tags) { tags.Set(queueTag, []byte{1}) }

// HasQueueMark reports whether SetQueueMark was called.
func HasQueueMark(tags *kmsg.Tags) bool { return tagReader(tags, queueTag).Bool() }
