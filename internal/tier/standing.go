package tier

import (
	"cmp"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/continuity"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// The disks and the metadata can go back in time while the store does not, and another cluster can change the store. This file
// decides what a leader does when the tier is not as it has left it.

var (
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

// borrows reports whether the tier is another cluster's, so that it may have other records than the disk from the local start on.
func (p *Partition) borrows() bool {
	l := p.loaded.Load()
	return l != nil && l.borrowed
}

func (t *term) claimedByCopy(m *manifest.Manifest) bool {
	return continuity.GapBetween(t.Epoch, m.Claim.LeaderEpoch) == continuity.Copy
}

// checkStanding returns nil if the leader's log and epoch continue the tier. If they are only behind, it has that corrected.
func (p *Partition) checkStanding(t *term, l *loaded) error {
	deposed := t.deposedBy(l.Manifest)
	switch {
	case l.borrowed:
		return errBorrowed
	case t.claimedByCopy(l.Manifest):
		return fmt.Errorf("%w: %w", errClaimedByCopy, deposed)
	case p.state.Load().compared() && l.End <= p.replica.Log().LogEndOffset() && deposed == nil:
		return nil
	}
	f := p.gatherFacts(t, l.Manifest)
	v := continuity.Decide(f)
	if v.Standing == continuity.Unknown { // A failure does not undo what an earlier comparison has found against the log.
		p.compareAgain()
	} else {
		p.noteStanding(t, v.Standing, true)
	}
	behindManifest := v.Standing == continuity.Behind && !errors.Is(v.Reason, continuity.ErrObjectsAhead)
	switch {
	case v.Standing == continuity.Conflict: // The tier's epoch is then of another history, and says nothing about who leads.
		return v.Reason
	case f.Failure != nil:
		return errors.Join(f.Failure, deposed)
	case behindManifest || deposed != nil:
		return errors.Join(cmp.Or(deposed, v.Reason), p.reelect(t, l.Manifest, Reelection{Recovering: behindManifest}))
	}
	return v.Reason
}

// gatherFacts asks the bucket for all that can still change the verdict on a leader's log.
func (p *Partition) gatherFacts(t *term, m *manifest.Manifest) *continuity.Facts {
	f := t.facts(p.replica.Log(), m)
	inOrderSoFar := func() bool { return continuity.Decide(f).Standing == continuity.Continues }
	if inOrderSoFar() {
		f.LacksMarker, f.Failure = p.comparer.lacksMarker(t, m)
	}
	p.comparer.addBatches(t.ctx, f)
	if inOrderSoFar() && t.deposedBy(m) == nil { // Otherwise the leader lists the objects in its next epoch.
		p.addListing(t, f)
	}
	return f
}

// reelect ends the term, unless the controller knows a later one.
func (p *Partition) reelect(t *term, m *manifest.Manifest, e Reelection) error {
	e.Epoch, e.Wanted = t.Epoch, max(t.Epoch+1, continuity.LatestEpoch(m))+1 // a leader does not recover in the epoch that follows its own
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
	if e := p.reelection.Load(); e != nil && e.Wanted == t.Epoch {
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
		return fmt.Errorf("the old cluster has compacted the tier up to offset %d, and this cluster was restored at %d", l.Compaction.CleanUpTo, mark.End)
	}
	return nil
}
