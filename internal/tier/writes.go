package tier

import (
	"time"

	"github.com/kbroker/kbroker/internal/tier/continuity"
)

// This file decides whether writes wait for the comparison with the tier. They do only while the log may come from a backup, which
// the metadata say for the whole cluster. Uploads and deletions always wait for it.
//
// If the bucket does not answer, the writes go on, and may get offsets that the tier has. Once the tier has compacted or expired those,
// no batch is left to show the conflict. So the leader first skips the epochs that may have been used after the backup: its records
// then have epoch 1,500 where the tier has epoch 5, on every replica and after any restart.

const (
	// maxHold is how long writes wait for a bucket that answers, but has many partitions to answer for.
	maxHold = 30 * time.Second
	// maxHoldInOutage is how long they wait for one that fails or hangs.
	maxHoldInOutage = 5 * time.Second
)

// HoldsWrites reports whether an append could use offsets that the tier has already. It takes no lock once it has returned false.
func (p *Partition) HoldsWrites() bool { return p.holdsWrites(true) }

// AwaitsComparison is HoldsWrites for a writer that waits for the bucket however long it takes, so that no epochs are skipped.
func (p *Partition) AwaitsComparison() bool { return p.holdsWrites(false) }

func (p *Partition) holdsWrites(maySkipEpochs bool) bool {
	switch t := p.term.Load(); {
	case t == nil:
		return false
	case t.is(recovering): // The replica begins to lead a moment before the next phase.
		return true
	case !t.is(awaitingBucket, awaitingEpoch):
	case !t.Recovering && p.restoreRuledOut():
		t.stopWaiting()
	default:
		// The first write asks for the epoch, so that an idle partition costs nothing.
		if maySkipEpochs && !time.Now().Before(p.bucketDeadline(t)) && t.advance(awaitingBucket, awaitingEpoch) {
			p.m.reelections.Add(p)
		}
		return true
	}
	return p.standing() == continuity.Behind
}

// restoreRuledOut reports whether the metadata vouch for a leader that was elected cleanly.
func (p *Partition) restoreRuledOut() bool {
	return !p.origin.TierExisted && p.m.o.Image().RestoreRuledOut(p.name)
}

// firstPhase returns the phase in which a leader begins to serve without having seen the manifest.
func (p *Partition) firstPhase(l Leadership) phase {
	s := p.state.Load()
	hasSkipped := s.skippedTo > 0 && l.Epoch >= s.skippedTo
	if p.m.o.Store == nil || p.isNew(l.Epoch) || hasSkipped {
		return serving
	}
	// While the cluster tracks no runs, each replica has to guess. A log that has grown has usually followed a leader that has compared.
	hasGrown := !p.m.o.Image().TierRuns().Tracked() && p.replica.Log().LogEndOffset() > p.endAtOpen
	if !l.Recovering && (s.compared() || hasGrown || p.restoreRuledOut()) {
		return serving
	}
	return awaitingBucket
}

func (p *Partition) isNew(leaderEpoch int32) bool { return leaderEpoch == 0 && p.endAtOpen == 0 }

// bucketDeadline returns when a leader goes on without the bucket. The time that the broker has already waited for it counts, so
// elections during an outage do not wait again.
func (p *Partition) bucketDeadline(t *term) time.Time {
	if t.Epoch == p.state.Load().skippedTo && t.Epoch > 0 { // It has waited in its previous epoch.
		return t.began
	}
	silentSince := t.began
	if asked := p.m.o.Stamps.UnansweredSince(); !asked.IsZero() && asked.Before(silentSince) {
		silentSince = asked
	}
	if answered := p.m.lastAnswer.Load(); answered != nil && answered.After(silentSince) {
		silentSince = *answered
	}
	return t.began.Add(min(maxHold, silentSince.Sub(t.began)+maxHoldInOutage))
}

// skipEpochs has its own workers, because a bucket that hangs occupies those of the rounds.
func (p *Partition) skipEpochs() {
	t := p.term.Load()
	if t == nil || !t.is(awaitingEpoch) {
		return
	}
	e := Reelection{Epoch: t.Epoch, Wanted: continuity.EpochAfterSkip(t.Epoch, t.began.UnixMilli())}
	p.update(func(s *state) { s.skippedTo = e.Wanted })
	asked := time.Now()
	if err := p.m.o.Reelect(t.ctx, p.name, e); err != nil && t.ctx.Err() == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		t.skipFailure.note(err, asked, time.Second)
		p.m.reelections.AddAt(p, t.skipFailure.retryAt)
	}
}
