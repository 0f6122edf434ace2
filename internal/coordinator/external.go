package coordinator

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Owner is the coordinator of an internal topic, as its Log sees it. Kafka lets repair tools produce to internal topics. The Log must
// report such appends, or the state in memory would differ from the log until the next load. Safe for concurrent use.
type Owner interface {
	// CheckExternal returns an error that wraps INVALID_RECORD if the batches could not be replayed. Appending them would make the
	// partition unavailable for good.
	CheckExternal(batches []byte) error
	// Reload drops the state of a partition and loads it again. It does not block.
	Reload(partition int32)
}

// scratchPartition is the partition of a shard that only tries out records.
const scratchPartition = -1

// checkedShard also refuses the records that a load would skip.
type checkedShard struct{ Shard }

func (s checkedShard) Replay(at Position, r Record) error {
	if err := s.Check(r); err != nil {
		return err
	}
	return s.Shard.Replay(at, r)
}

// CheckExternal implements Owner.
func (rt *engine) CheckExternal(batches []byte) error {
	scratch := rt.opts.NewShard(scratchPartition, &Timers{})
	defer scratch.Unloaded()
	if _, err := replayBatches(checkedShard{scratch}, batches, math.MinInt64); err != nil {
		return fmt.Errorf("the coordinator of %s could not load these records (%s): %w", rt.opts.Topic, err.Error(), kerr.InvalidRecord)
	}
	return nil
}

// Reload implements Owner.
func (rt *engine) Reload(partition int32) {
	if p := rt.part(partition); p != nil {
		p.update(func() { p.mu.stale, p.mu.changed = true, true })
	}
}
