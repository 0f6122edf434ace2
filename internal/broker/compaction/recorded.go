package compaction

import (
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/metadata"
)

// recordedIn returns how far a partition's limits may rise (R13). A single replica has no other that it could differ from.
func (c *Compactor) recordedIn(p *metadata.Partition) int64 {
	if len(p.Replicas) == 1 || !c.o.Image().TracksIntegrity() {
		return coord.NoRecordNeeded
	}
	return p.Integrity.Value().CompactedBelow
}

// PendingRecord returns the progress that a leader needs to have in the metadata, or the zero value. self is this replica.
func (r *Replica) PendingRecord(self metadata.Replica) (report metadata.LogReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	offset, followers, due := r.mu.machine.PendingRecord()
	if !due {
		return report
	}
	report = metadata.LogReport{LeaderEpoch: r.mu.leaderEpoch, CompactedBelow: offset, CompactedBy: []metadata.Replica{self}}
	for _, f := range followers {
		report.CompactedBy = append(report.CompactedBy, metadata.Replica{Broker: f.ID, Incarnation: f.Incarnation})
	}
	return report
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
