package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/metadata"
)

// A log that ends below the progress of compaction that the metadata record for it comes from a snapshot or a backup (replica.R4).
// Fetching would not bring the tombstones and markers that it has missed. Once another replica leads, it is reported as lost
// (Host.Report), so it gets a new incarnation and becomes a stray. Until then it takes part in the comparison of logs, and if it wins,
// the controller reports the loss and lowers the recorded progress.

// wentBackLocked reports whether the log is outdated, and logs that once. The caller holds role exclusively.
func (r *Replica) wentBackLocked(p *metadata.Partition) bool {
	if r.Log() == nil || !p.WentBack(r.shared.NodeID, r.Log().LogEndOffset()) {
		return false
	}
	if r.Is(Following) {
		r.shared.Logger.Error("this log has gone back in time, as after the restore of a disk, and may hold deleted keys; "+
			"it is set aside and copied again once another replica leads", zap.Stringer("partition", r.Name),
			zap.Int64("log_end_offset", r.Log().LogEndOffset()), zap.Int64("compacted_below", p.Integrity.CompactedBelow))
	}
	return true
}

// SetProgress applies a state that differs only in the recorded progress of compaction, and reports whether Apply can be skipped.
// Such a state follows every pass. Waiting for the role's lock, which a deletion holds across syncs, would hold up appends.
func (r *Replica) SetProgress(p *metadata.Partition) bool {
	old := r.State()
	if old == Unassigned || r.Log() == nil || old.PartitionEpoch != p.PartitionEpoch || old.LeaderEpoch != p.LeaderEpoch ||
		old.Integrity.Equal(p.Integrity) {
		return false
	}
	r.role.setPartition(p) // before the log end is read, so that stopIfOutdated covers a concurrent truncation
	return !r.Is(Outdated) && !p.WentBack(r.shared.NodeID, r.Log().LogEndOffset())
}

// stopIfOutdated follows a truncation. An old log can look long enough until its uncommitted records are gone.
func (r *Replica) stopIfOutdated() {
	if !r.State().WentBack(r.shared.NodeID, r.Log().LogEndOffset()) {
		return
	}
	r.role.Lock()
	defer r.role.Unlock()
	if r.wentBackLocked(r.State()) {
		r.becomeOutdatedLocked()
	}
}

func (r *Replica) becomeOutdatedLocked() {
	if r.role.becomeOutdatedLocked() {
		r.host.Report()
	}
}

// CheckFollower refuses a fetch from a broker that has no replica, or an outdated one. That broker's metadata may be too old to tell.
func (r *Replica) CheckFollower(id int32, offset int64, lastFetchedEpoch int32) error {
	switch state := r.State(); {
	case !state.HasReplica(id):
		return fmt.Errorf("%s: node %d is none of its replicas: %w", r.Name, id, kerr.NotLeaderForPartition)
	case lastFetchedEpoch >= 0 && state.WentBack(id, offset): // A verification reads earlier offsets without an epoch.
		return fmt.Errorf("%s: the log of node %d has gone back to offset %d: %w", r.Name, id, offset, kerr.ReplicaNotAvailable)
	}
	return nil
}
