package compaction

import (
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A replica's word that it has compacted is good only as long as its disk does not go back in time.
//
// Say that all replicas report 200, and remove the tombstone at 150. Then broker 3 is restored from a snapshot whose log ends at 120,
// with k=old at 40. It would fetch from 120 on, find no tombstone, and keep k for ever. So the leader stores 200 in the metadata before the
// limits rise to it (R13). A log that ends below that offset is copied anew.

// recordedIn returns how far a partition's limits may rise. A single replica has no other that it could differ from.
func (c *Compactor) recordedIn(p *metadata.Partition) int64 {
	if len(p.Replicas) == 1 || !c.o.Image().Policy().Integrity {
		return coord.NoRecordNeeded
	}
	return p.Integrity.Value().CompactedBelow
}

// requestRecord must follow whatever may have raised the progress of all replicas. Replica.mu must not be held.
func (r *Replica) requestRecord() {
	r.mu.Lock()
	_, _, due := r.mu.machine.PendingRecord()
	r.mu.Unlock()
	if due {
		r.c.o.Record(r.id())
	}
}

// PendingRecord returns what a leader needs to have in the metadata, if anything. self is this replica. Once the controller has
// stored the progress, Replica.Update brings it back and raises the limits.
func (r *Replica) PendingRecord(self metadata.Replica) metadata.LogReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	report := metadata.LogReport{LeaderEpoch: r.mu.leaderEpoch, Rises: r.pendingRisesLocked(), Rebuild: r.pendingRebuildsLocked()}
	offset, followers, due := r.mu.machine.PendingRecord()
	if !due {
		return report
	}
	report.CompactedBelow, report.CompactedBy = offset, []metadata.Replica{self}
	for _, f := range followers {
		report.CompactedBy = append(report.CompactedBy, metadata.Replica{Broker: f.ID, Incarnation: f.Incarnation})
	}
	return report
}

// pendingRisesLocked returns the times at which the limits rose, if a leader has some that the metadata lack. Without that record, each
// restart would begin the readers' time anew, and a broker that restarts daily would never remove a tombstone. A log without
// tombstones and markers needs none.
func (r *Replica) pendingRisesLocked() (rises []metadata.LimitRise) {
	d := r.local.Load()
	if d == nil || !r.leadsLocked() || !r.c.o.Image().Policy().Integrity {
		return nil
	}
	if retained := &d.inventory.retained; retained.Tombstones+retained.Markers == 0 {
		return nil
	}
	if list, due := r.readerFactsLocked().ToStore(); due {
		for _, rise := range list {
			rises = append(rises, metadata.LimitRise(rise))
		}
	}
	return rises
}

// catchUpLocked covers the other snapshot: its log reaches 200, but is compacted only up to 100. It has both k=old and the tombstone, so
// it needs no new copy, only a pass at once. An old checkpoint looks the same.
func (r *Replica) catchUpLocked(p *metadata.Partition, logEnd int64) {
	self := r.c.o.NodeID
	if p.WentBack(self, r.mu.machine.Progress().CleanUpTo) && !p.WentBack(self, logEnd) {
		r.oweLocked(p.Integrity.CompactedBelow)
	}
}

// CatchingUp reports whether another replica should wait for that pass before it copies from an offset on. It could get k=old here, and
// then go on with a source that has removed the tombstone.
//
// It never waits for a pass that cannot run. That includes one which needs a higher last stable offset, because that may in turn need
// the replica that asks.
func (r *Replica) CatchingUp(p *metadata.Partition, from int64) bool {
	recorded, log := p.Integrity.Value().CompactedBelow, r.log.Partition()
	if from >= recorded || !r.compacted() || r.tier.Load() != nil {
		return false
	}
	if !r.c.o.Config().Cleaner.Enabled || len(log.Damage()) > 0 {
		return false
	}
	segmentEnd, sealed := log.NextSegment(recorded - 1)
	if !sealed {
		segmentEnd = log.LogEndOffset()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	isBehind := p.WentBack(r.c.o.NodeID, max(r.mu.machine.Progress().CleanUpTo, log.LogStartOffset()))
	isStable := log.LastStableOffset() >= max(recorded, segmentEnd)
	return isBehind && isStable && r.disk().driver.state.failures == 0
}
