package tier

import (
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/epoch"
)

// A leader that may come from a backup, and cannot reach the store, may write offsets that the tier has. Once the tier has compacted or
// expired those, no batch is left to show the conflict. So the leader first skips the epochs that the original may have used. Its
// records then show it by their epoch, on every replica and after any restart.

// skippedEpochs is the least number of epochs that it skips. The number varies, because the original may have skipped some too.
const skippedEpochs = 1 << 10

// awaitsOwnEpoch asks for the epoch at the first write, so that an idle partition costs nothing. It takes no lock after that.
func (p *Partition) awaitsOwnEpoch(t *term) bool {
	if !t.needsOwnEpoch.Load() {
		return false
	}
	if t.askedForEpoch.CompareAndSwap(false, true) {
		p.m.reelections.Add(p)
	}
	return true
}

// askForOwnEpoch has its own workers, because a store that hangs occupies those of the rounds.
func (p *Partition) askForOwnEpoch() {
	t := p.term.Load()
	if t == nil || !t.needsOwnEpoch.Load() || !t.askedForEpoch.Load() {
		return
	}
	e := Reelection{Epoch: t.epoch, Wanted: t.epoch + skippedEpochs + int32(t.began.UnixMilli()%skippedEpochs)}
	p.ownEpoch.Store(e.Wanted)
	switch err := p.m.o.Reelect(t.ctx, p.name, e); {
	case err == nil || t.ctx.Err() != nil:
	case errors.Is(err, ErrLevel):
		t.needsOwnEpoch.Store(false)
		p.m.rareLog.Warn("the leader takes writes without the store, in an epoch that may be in use if its disk comes from a backup",
			zap.Stringer("partition", p.name), zap.Error(err))
	default:
		if !errors.Is(err, ErrNotLeader) {
			p.m.rareLog.Warn("after its restart, the leader takes no writes until the store or the controller answers",
				zap.Stringer("partition", p.name), zap.Error(err))
		}
		p.m.reelections.AddAt(p, time.Now().Add(time.Second))
	}
}

// hasOwnEpoch reports whether a leader epoch lies behind those that this replica has skipped.
func (p *Partition) hasOwnEpoch(epoch int32) bool {
	own := p.ownEpoch.Load()
	return own > 0 && epoch >= own
}

// wroteWithoutStore reports whether the log has records of such an epoch below the end of the tier.
func (t *term) wroteWithoutStore(log *partition.Partition, m *manifest.Manifest) bool {
	end := min(m.End, log.LogEndOffset())
	tiered := m.EpochAt(end - 1)
	if tiered < 0 {
		tiered = latestEpoch(m)
	}
	return end > log.LogStartOffset() && wereSkipped(log.EpochAt(end-1)-tiered) || t.emptiedByAnother(log, m)
}

// claimHidesConflict reports whether only the manifest's claim shows a conflict, because the tier has expired where the two differ.
func (t *term) claimHidesConflict(log *partition.Partition, m *manifest.Manifest) bool {
	end := min(m.End, log.LogEndOffset())
	return end > log.LogStartOffset() && end <= m.LogStart && (end > t.ownFrom.Load() || t.wroteWithoutStore(log, m))
}

// wereSkipped reports whether so many epochs come from askForOwnEpoch, and neither from elections nor from a recovery.
func wereSkipped(epochs int32) bool { return epochs >= skippedEpochs/2 && epochs < foreignEpochs }

// emptiedByAnother covers an original that has skipped more epochs than this cluster. It reports whether the tier is empty, begins
// among records that may have been written without the store, and was claimed in an epoch that this log does not know.
func (t *term) emptiedByAnother(log *partition.Partition, m *manifest.Manifest) bool {
	claim, end := m.Claim.LeaderEpoch, log.LogEndOffset()
	if m.LogStart < m.End || m.End <= max(log.LogStartOffset(), log.LocalStart()) || m.End >= end || claim == t.epoch {
		return false
	}
	return log.EpochAt(m.End-1) >= skippedEpochs && !slices.ContainsFunc(log.EpochsBelow(end), func(e epoch.Entry) bool { return e.Epoch == claim })
}
