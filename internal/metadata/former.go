package metadata

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// kindFormerISRChange is a PartitionChangeRecord that sets FormerISR.
const kindFormerISRChange recordKind = 30

// FormerISR lists replicas that were in sync once, together with a bound on what they held then. An election after a crash
// of all in-sync replicas need not wait for them if one of those still has a log that reaches the bound.
type FormerISR struct {
	// Replicas are ordered by when they left the ISR, the most recent first.
	Replicas []int32
	// LogEnd and HighWatermark are those of the leader after it had learned that the replicas had left.
	LogEnd, HighWatermark int64
}

// Members returns the replicas. The receiver may be nil.
func (f *FormerISR) Members() []int32 {
	if f == nil {
		return nil
	}
	return f.Replicas
}

// Equal reports whether two values mean the same. Nil means the same as a value without replicas.
func (f *FormerISR) Equal(o *FormerISR) bool {
	if !slices.Equal(f.Members(), o.Members()) {
		return false
	}
	return len(f.Members()) == 0 || f.LogEnd == o.LogEnd && f.HighWatermark == o.HighWatermark
}

func (f *FormerISR) code(c *coder) {
	c.i32s(&f.Replicas)
	c.i64(&f.LogEnd)
	c.i64(&f.HighWatermark)
}

// NeedsLogEnd reports whether the controller wants to know where a broker's replica ends. It asks every replica of a partition
// without a leader, in order to elect the most complete one. It asks a leader when a replica has left the ISR, in order to move
// that replica from LastKnownELR to FormerISR.
func (p *Partition) NeedsLogEnd(broker int32) bool {
	if p.Leader == model.NoLeader {
		return len(p.Replicas) > 1 && p.HasReplica(broker)
	}
	return p.Leader == broker && slices.ContainsFunc(p.LastKnownELR, func(r int32) bool { return !slices.Contains(p.ELR, r) })
}
