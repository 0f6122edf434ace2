package tier

import (
	"cmp"
	"errors"
	"time"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/partition"
)

// After an unclean election the tier may hold records that the leader lacks. The tier wins: the leader claims it, which
// stops its predecessor, and makes its log continue it. Only then does it take requests.

// maxRecoveryRetry is the longest pause between two attempts, during which the partition is unavailable.
const maxRecoveryRetry = 2 * time.Second

// recover is the round of a leader that takes no requests yet.
func (p *Partition) recover(t *term) error {
	fit, err := p.planRecovery(t)
	if !storeIsAway(err) {
		t.needsOwnEpoch.Store(false)
	}
	gone := p.m.cluster().ReadOnly() && errors.Is(err, ErrDeleted) // the original has deleted the topic, and the disk is what is left
	gone = gone || errors.Is(err, ErrTaken)                        // A fenced leader takes no writes, and its disk may have the only copy of the last records.
	if err != nil && t.ctx.Err() == nil && (gone || errors.Is(err, errWroteWithoutStore) || p.hasAllItUploaded(t, err)) {
		fit, err = leaveLog, nil
	}
	if err != nil || !t.recovering.Load() { // a takeover may have ended it
		return err
	}
	return p.beginToLead(t, fit)
}

func leaveLog(*partition.Partition) error { return nil }

func (p *Partition) beginToLead(t *term, fit func(*partition.Partition) error) error {
	err := p.replica.Recover(t.epoch, func(log *partition.Partition) error {
		err := fit(log)
		t.ownFrom.Store(max(t.ownFrom.Load(), log.LogEndOffset()))
		t.behind.Store(false)
		return err
	})
	if err == nil {
		t.recovering.Store(false)
		p.Wake()
	}
	return err
}

func storeIsAway(err error) bool {
	return errors.Is(err, objectstore.ErrUnavailable) || errors.Is(err, objectstore.ErrOutcomeUnknown) ||
		errors.Is(err, objectstore.ErrDenied) || errors.Is(err, objectstore.ErrNoBucket)
}

// hasAllItUploaded reports whether a leader may go on although the store does not answer. The only replica of a partition
// has synced all that it uploaded, so a crash cannot have taken any of that. A backup can, so the store gets a moment first.
func (p *Partition) hasAllItUploaded(t *term, cause error) bool {
	log := p.replica.Log()
	mark, _ := log.TierMark()
	return storeIsAway(cause) && time.Since(t.began) >= maxHoldInOutage && t.alone &&
		log.LogEndOffset() > 0 && log.LogEndOffset() >= mark.End
}

// errWroteWithoutStore leaves the choice to an operator. A claim would raise the epoch of the tier, and so hide the conflict.
var errWroteWithoutStore = errors.New("the log has records that were written without the store")

// claimForRecovery returns the manifest with the claim of the term. A copy claims nothing. A leader whose log has lost a conflict
// claims only after it has set that aside, because a crash makes it forget the operator's choice.
func (p *Partition) claimForRecovery(t *term) (*loaded, error) {
	// A manifest of a later epoch or of the original is dealt with below.
	if err := p.compareWithObjects(t); err != nil && !errors.Is(err, errBorrowed) && !errors.Is(err, errDeposed) {
		return nil, err
	}
	switch l, e := p.loaded.Load(), p.reelectedBy(t); {
	case l == nil || l.borrowed:
	case e == nil && t.wroteWithoutStore(p.replica.Log(), l.Manifest):
		return nil, errWroteWithoutStore
	case e != nil && e.RenewFollowers && t.deposedBy(l.Manifest) == nil:
		return p.reload(t.ctx)
	}
	if err := p.takeTurn(t.ctx); err != nil {
		return nil, err
	}
	l, err := p.claimInTurn(t.ctx, t)
	found := p.loaded.Load()
	p.endTurn()
	switch {
	case errors.Is(err, errBorrowed) && t.deposedBy(found.Manifest) != nil:
		return nil, errors.Join(t.deposedBy(found.Manifest), p.reelect(t, found.Manifest, Reelection{}))
	case errors.Is(err, errBorrowed):
		return found, nil
	case errors.Is(err, ErrNotLeader) && found != nil && t.ctx.Err() == nil:
		return nil, cmp.Or(p.checkStanding(t, found), err)
	}
	return l, err
}
