package broker

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A log that ends below the progress of compaction that the metadata record for it comes from a snapshot or a backup (broker.B6).
// Fetching would not bring the tombstones and markers that it has missed. Once another replica leads, it is reported as lost
// (location.go), so it gets a new incarnation and becomes a stray. Until then it takes part in the comparison of logs, and if it wins,
// the controller reports the loss and lowers the recorded progress.

// wentBackLocked reports whether the log is outdated, and logs that once. The caller holds role exclusively.
func (r *replica) wentBackLocked(p *metadata.Partition) bool {
	if r.log() == nil || !p.WentBack(r.b.o.NodeID, r.log().LogEndOffset()) {
		return false
	}
	if r.role.is(following) {
		r.b.log.Error("this log has gone back in time, as after the restore of a disk, and may hold deleted keys; "+
			"it is set aside and copied again once another replica leads", zap.Stringer("partition", r.tp),
			zap.Int64("log_end_offset", r.log().LogEndOffset()), zap.Int64("compacted_below", p.Integrity.CompactedBelow))
	}
	return true
}

// setProgress applies a state that differs only in the recorded progress of compaction, and reports whether setRole can be skipped.
// Such a state follows every pass. Waiting for the role's lock, which a deletion holds across syncs, would hold up appends.
func (r *replica) setProgress(p *metadata.Partition) bool {
	old := r.partitionState()
	if old == unassigned || r.log() == nil || old.PartitionEpoch != p.PartitionEpoch || old.LeaderEpoch != p.LeaderEpoch ||
		old.Integrity.Equal(p.Integrity) {
		return false
	}
	r.role.state.Store(p) // before the log end is read, so that stopIfOutdated covers a concurrent truncation
	return !r.role.is(outdated) && !p.WentBack(r.b.o.NodeID, r.log().LogEndOffset())
}

// stopIfOutdated follows a truncation. An old log can look long enough until its uncommitted records are gone.
func (r *replica) stopIfOutdated() {
	if !r.partitionState().WentBack(r.b.o.NodeID, r.log().LogEndOffset()) {
		return
	}
	r.role.Lock()
	defer r.role.Unlock()
	if r.wentBackLocked(r.partitionState()) {
		r.becomeOutdatedLocked()
	}
}

func (r *replica) becomeOutdatedLocked() {
	if r.role.change(following, outdated) {
		r.role.leader = model.NoLeader
		r.b.registration.ReportDirs(r)
	}
}

// checkFollower refuses a fetch from a broker that has no replica, or an outdated one. That broker's metadata may be too old to tell.
func (r *replica) checkFollower(id int32, p *FetchPartition) error {
	switch state := r.partitionState(); {
	case !state.HasReplica(id):
		return fmt.Errorf("%s: node %d is none of its replicas: %w", r.tp, id, kerr.NotLeaderForPartition)
	case p.LastFetchedEpoch >= 0 && state.WentBack(id, p.Offset): // a verification reads earlier offsets without an epoch
		return fmt.Errorf("%s: the log of node %d has gone back to offset %d: %w", r.tp, id, p.Offset, kerr.ReplicaNotAvailable)
	case r.compaction.CatchingUp(state, p.Offset):
		return fmt.Errorf("%s must be compacted before it is copied: %w", r.tp, kerr.ReplicaNotAvailable)
	}
	return nil
}
