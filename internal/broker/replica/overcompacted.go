package replica

import (
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// An election can lose committed records in whose favor a follower has already removed older values and tombstones. The leader still has
// those, and no fetch would bring them back. So the follower's log is replaced like an outdated one (replica.R4). It stays untouched
// until then, so a crash only repeats the finding, and the stray has the lost records too.

// ReplacesIfCompacted implements replication.LogOwner. Compaction relies only on committed records, but the high watermark may have gone
// back in a restart.
func (r *Replica) ReplacesIfCompacted(offset int64) (cleanUpTo int64, replaces bool) {
	cleanUpTo, replaces = r.replaceable()
	return cleanUpTo, replaces && (offset < max(r.Log().HighWatermark(), cleanUpTo) || r.Abandoned())
}

// replaceable is false for a log whose gaps have other causes, and under controllers that could elect the new copy while it is nearly empty.
func (r *Replica) replaceable() (cleanUpTo int64, ok bool) {
	cleanUpTo = r.host.CompactedBelow()
	return cleanUpTo, r.shared.Image().Policy().Integrity && (r.Log().Config().CleanupCompact || cleanUpTo > 0)
}

// Replace implements replication.LogOwner.
func (r *Replica) Replace(leaderEpoch int32) {
	r.role.Lock()
	defer r.role.Unlock()
	if r.role.viewLocked().Epoch == leaderEpoch {
		r.markOvercompacted(leaderEpoch)
		r.becomeOutdatedLocked()
	}
}

// overcompactedLocked reports whether the log is to be replaced in a state's leader epoch. One that was still copying a compacted log
// at an unclean election may have nothing to truncate, because it never got the lost records.
func (r *Replica) overcompactedLocked(p *metadata.Partition) bool {
	log, self := r.Log(), r.shared.NodeID
	if log != nil && p.Abandoned(self) && p.Leader != model.NoLeader && p.LeaderEpoch != r.role.viewLocked().Epoch {
		if _, ok := r.replaceable(); ok && log.GapsBelow() > log.LogEndOffset() {
			r.markOvercompacted(p.LeaderEpoch)
		}
	}
	return r.replacedIn.Load() == p.LeaderEpoch+1
}

func (r *Replica) markOvercompacted(leaderEpoch int32) {
	r.replacedIn.Store(leaderEpoch + 1)
	r.shared.Logger.Warn("this log may be compacted in favor of records that an election has lost; it becomes a stray and is copied again",
		zap.Stringer("partition", r.Name), zap.Int64("log_end_offset", r.Log().LogEndOffset()))
}
