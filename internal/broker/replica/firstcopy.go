package replica

import (
	"slices"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication"
)

// firstCopy makes a new replica sync once before it joins the ISR, while transactions are synced. It replaces a replica that had its
// records on the disk, and compaction may have removed the markers that would ask for a sync.
//
// One sync has to be enough. If a sync followed every response, the replica would never catch up with a busy leader that does not sync.
type firstCopy struct {
	// running is set from the creation of the replica until it is in the ISR.
	running atomic.Bool
	// end is where the log ended when it first had all committed records, or 0.
	end atomic.Int64
}

// noteRole takes each state of the partition. unfinished is set only with the first one; see copyIsUnfinished.
func (c *firstCopy) noteRole(p *metadata.Partition, self int32, unfinished bool) {
	isNew := unfinished || c.running.Load() || slices.Contains(p.Adding, self)
	c.running.Store(isNew && !slices.Contains(p.ISR, self))
}

// copyIsUnfinished reports whether a log is empty, or has only the beginning of a compacted one. That happens if a broker restarts while
// it fills a new disk.
func copyIsUnfinished(log *partition.Partition) bool {
	return log != nil && (log.LogEndOffset() == 0 || log.GapsBelow() > log.LogEndOffset())
}

// noteFetched follows each change that a fetcher makes to the log.
func (c *firstCopy) noteFetched(m replication.LogChange, logEnd int64) {
	if m.Truncated {
		c.end.Store(0)
	}
	if m.LogEnd && m.Bytes > 0 && !m.Behind && c.running.Load() { // A verification reports bytes too, but appends none.
		c.end.CompareAndSwap(0, logEnd)
	}
}

// AwaitsFirstSync implements replication.NewReplica.
func (r *Replica) AwaitsFirstSync() bool {
	c := &r.syncs.firstCopy
	return c.running.Load() && r.Log().Durability().End() < c.end.Load()
}
