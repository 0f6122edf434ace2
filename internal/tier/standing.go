package tier

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// The disks and the metadata can go back in time while the store does not, and another cluster can change the store. This file
// decides what a leader does when the tier is not as it has left it.

const (
	// A leader that may come from a backup takes no writes until it has seen the manifest. It waits maxHold for a store that is
	// slow, and maxHoldInOutage for one that fails.
	maxHold, maxHoldInOutage = 30 * time.Second, 5 * time.Second
	// foreignEpochs is half of what a recovery or a restore adds to leader epochs. Elections do not get so far ahead.
	foreignEpochs = 1 << 19
)

var (
	// ErrLevel is the error of Options.Reelect while the cluster may not send that request.
	ErrLevel = errors.New("that needs kbroker.version 4, which kbroker feature upgrade sets")

	errBorrowed = errors.New("the tier is only read until kbroker tier take-over")
	// errClaimedByCopy is left by a recovery of release 0.3.0, whose cluster kept the owner id.
	errClaimedByCopy = errors.New("a recovered or restored copy of this cluster has claimed the tier")
)

// Reelection asks the controller for a later leader epoch.
type Reelection struct {
	// Epoch is the leader's, and Wanted the next one.
	Epoch, Wanted int32
	// Recovering has the leader continue the tier before it serves. With RenewFollowers, the others set their logs aside.
	Recovering, RenewFollowers bool
}

// cluster returns what the metadata say about the store.
func (m *Manager) cluster() metadata.TierStore {
	if m.o.Cluster == nil {
		return metadata.TierStore{}
	}
	return m.o.Cluster()
}

// RefreshAll has every replica read its manifest again.
func (m *Manager) RefreshAll() {
	for _, p := range m.open() {
		p.Refresh()
	}
}

// Fenced returns an error for producers if another cluster has taken the partition over. It takes no lock.
func (p *Partition) Fenced() error {
	if !p.fenced.Load() {
		return nil
	}
	return fmt.Errorf("%s takes no writes, because another cluster has taken it over; use that cluster, or see kbroker health: %w",
		p.name, kerr.PolicyViolation)
}

// HoldsWrites reports whether an append could use offsets that the tier has already. It takes no lock once the store has answered.
func (p *Partition) HoldsWrites() bool {
	t := p.term.Load()
	return t != nil && (t.behind.Load() || t.held.Load() && time.Since(t.began) < maxHold || p.awaitsOwnEpoch(t))
}

// mayComeFromBackup is false once the log has been compared with the tier, or has grown under a leader that has done that.
func (p *Partition) mayComeFromBackup(l Leadership) bool {
	compared := p.compared.Load() && p.listed.Load()
	return p.m.o.Store != nil && !p.isNew(l.Epoch) && !p.hasOwnEpoch(l.Epoch) && !compared && p.replica.Log().LogEndOffset() <= p.endAtOpen
}

func (p *Partition) isNew(leaderEpoch int32) bool { return leaderEpoch == 0 && p.endAtOpen == 0 }

// borrows reports whether the tier is another cluster's, so that it may have other records than the disk from the local start on.
func (p *Partition) borrows() bool {
	l := p.loaded.Load()
	return l != nil && l.borrowed
}

// latestEpoch returns the leader epoch below which nobody may write the tier.
func latestEpoch(m *manifest.Manifest) int32 { return max(m.Claim.LeaderEpoch, m.EpochAt(m.End-1)) }

func (t *term) claimedByCopy(m *manifest.Manifest) bool {
	return m.Claim.LeaderEpoch-t.epoch >= foreignEpochs
}

// checkStanding returns nil if the leader's log and epoch continue the tier. If they are only behind, it has that corrected.
func (p *Partition) checkStanding(t *term, l *loaded) error {
	behind, deposed := l.End > p.replica.Log().LogEndOffset(), t.deposedBy(l.Manifest)
	switch {
	case l.borrowed:
		return errBorrowed
	case t.claimedByCopy(l.Manifest):
		return fmt.Errorf("%w: %w", errClaimedByCopy, deposed)
	case p.compared.Load() && !behind && deposed == nil:
		return nil
	}
	var lacking error
	if !behind {
		if lacks, err := p.lacksMarker(t, l.Manifest); err != nil {
			return errors.Join(err, deposed)
		} else if lacks {
			behind, lacking = true, errLacksMarker
		}
	}
	err := p.conflict(t.ctx, t, l.Manifest)
	p.compared.Store(err == nil && !behind)
	if err == nil || errors.Is(err, ErrConflict) {
		t.inConflict.Store(err != nil)
	}
	t.behind.Store(behind && !errors.Is(err, ErrConflict))
	if errors.Is(err, ErrConflict) { // the tier's epoch is then of another history, and says nothing about who leads
		return err
	}
	if err != nil || !behind && deposed == nil {
		return errors.Join(err, deposed)
	}
	return errors.Join(cmp.Or(deposed, divergence(p.replica.Log(), l.Manifest), lacking), p.reelect(t, l.Manifest, Reelection{Recovering: behind}))
}

// reelect ends the term, unless the controller knows a later one.
func (p *Partition) reelect(t *term, m *manifest.Manifest, e Reelection) error {
	if p.m.o.Reelect == nil {
		return nil
	}
	e.Epoch, e.Wanted = t.epoch, max(t.epoch+1, latestEpoch(m))+1 // a leader does not recover in the epoch that follows its own
	p.reelection.Store(&e)
	if err := p.m.o.Reelect(p.m.ctx, p.name, e); err != nil {
		return fmt.Errorf("the leader has not got an epoch above that of the tier: %w", err)
	}
	p.m.o.Logger.Warn("the tier is ahead of this cluster, as after a restore; the leader continues it in a later epoch",
		zap.Stringer("partition", p.name), zap.Int64("tier_end", m.End), zap.Int32("leader_epoch", e.Wanted))
	return nil
}

// reelectedBy returns the request that has led to a term, or nil.
func (p *Partition) reelectedBy(t *term) *Reelection {
	if e := p.reelection.Load(); e != nil && e.Wanted == t.epoch {
		return e
	}
	return nil
}

// readAlong is the round of a replica whose tier is another cluster's. The disk keeps all that it has, but what that cluster's
// retention has deleted below it is gone.
func (p *Partition) readAlong(l *loaded) error {
	if !p.m.cluster().ReadOnly() { // the partition is about to be taken over
		p.refresh.Store(true)
	}
	p.scheduleRepair()
	start := min(l.LogStart, p.replica.Log().LocalStart())
	return p.moveLogStart(start, removal.LeaderStart(start))
}

// overtaken returns an error if another cluster has compacted records that this one reads, in favor of some that it may lack.
func (p *Partition) overtaken() error {
	l, log := p.loaded.Load(), p.replica.Log()
	if mark, _ := log.TierMark(); l != nil && l.borrowed && log.LocalStart() > log.LogStartOffset() && l.Compaction.CleanUpTo > mark.End {
		return fmt.Errorf("the original has compacted the tier up to offset %d, and this copy was made at %d", l.Compaction.CleanUpTo, mark.End)
	}
	return nil
}
