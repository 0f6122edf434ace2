package metadata

import (
	"maps"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

const kindQueuedMove recordKind = 121

// QueuedMoveRecord stores the target of a reassignment that waits for its turn. An empty target removes it.
// Replicas do not act on it, so a Delta does not list the partition.
type QueuedMoveRecord struct {
	ID     model.PartitionID
	Target []int32
}

// QueuedMove returns the target of a partition's queued reassignment, or nil. The topic may be nil.
func (t *Topic) QueuedMove(index int32) []int32 {
	if t == nil {
		return nil
	}
	return t.queuedMoves[index]
}

// HasQueuedMoves reports whether any partition has a queued reassignment.
func (t *Topic) HasQueuedMoves() bool { return len(t.queuedMoves) > 0 }

func (*QueuedMoveRecord) kind() recordKind { return kindQueuedMove }

func (r *QueuedMoveRecord) code(c *coder) {
	c.uuid(&r.ID.Topic)
	c.i32(&r.ID.Partition)
	c.i32s(&r.Target)
}

func (r *QueuedMoveRecord) apply(b *Builder) error {
	e, err := b.edit(r.ID.Topic)
	if err != nil {
		return err
	}
	t := e.topic
	if t.Partition(r.ID.Partition) == nil {
		return mismatch("partition %s-%d does not exist", t.Name, r.ID.Partition)
	}
	if !e.ownsQueuedMoves {
		own := map[int32][]int32{}
		maps.Copy(own, t.queuedMoves)
		t.queuedMoves = own
		e.ownsQueuedMoves = true
	}
	if len(r.Target) == 0 {
		delete(t.queuedMoves, r.ID.Partition)
	} else {
		t.queuedMoves[r.ID.Partition] = r.Target
	}
	return nil
}

func (t *Topic) yieldQueuedMoves(yield func(Record) bool) bool {
	if !t.HasQueuedMoves() {
		return true
	}
	for _, i := range lists.SortedKeys(t.queuedMoves) {
		if !yield(&QueuedMoveRecord{ID: model.PartitionID{Topic: t.ID, Partition: i}, Target: t.queuedMoves[i]}) {
			return false
		}
	}
	return true
}
