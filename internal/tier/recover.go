package tier

import (
	"cmp"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/producer"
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

// planRecovery claims the tier, and returns the change that makes the log continue it.
func (p *Partition) planRecovery(t *term) (func(*partition.Partition) error, error) {
	l, err := p.claimForRecovery(t)
	if err != nil {
		return nil, err
	}
	log, reelection := p.replica.Log(), p.reelectedBy(t)
	// Up to WholeFrom the tier lacks values of the log, and skipped epochs show a restore. Then an operator chooses between two outcomes.
	outcomeWins := l.End > l.WholeFrom && log.EpochAt(log.LogEndOffset()-1)-l.EpochAt(l.End-1) < skippedEpochs/2
	if err = p.conflict(t.ctx, t, l.Manifest); outcomeWins && errors.Is(err, errOtherOutcome) {
		err = nil // The log starts over below.
	}
	differs, common := errors.Is(err, ErrConflict), min(l.End, log.LogEndOffset())
	switch {
	case reelection != nil && reelection.RenewFollowers: // an operator has chosen the tier
		differs = true
	case differs && (l.borrowed || errors.Is(err, errOtherOutcome) || log.EpochAt(common-1) == l.EpochAt(common-1)):
		p.compared.Store(false) // No election explains it, so an operator decides.
		return leaveLog, nil
	case err != nil && !differs:
		return nil, err
	}
	restart := differs || l.End > log.LogEndOffset()
	replaced := !differs
	if restart && replaced && !l.borrowed {
		if replaced, err = p.replacesDisk(t.ctx, l.Manifest); err != nil {
			return nil, err
		}
	}
	start := partition.StartPoint{Tier: p.id.Topic, LogStart: l.LogStart, Offset: l.End}
	for _, e := range l.Epochs {
		start.Epochs = append(start.Epochs, epoch.Entry(e))
	}
	var end tierEnd
	// After a restore no transaction is open, and this cluster may have given the same producer IDs to others.
	restored := l.Restored.Time != 0 && l.Restored.End == l.End
	if len(l.Objects) > 0 && !restored && (restart || log.LogEndOffset() > l.End || len(openBelow(log, l.End)) > 0) {
		if end, err = p.readEnd(t, l.Manifest); err != nil {
			return nil, err
		}
	}
	restart, start.Snapshot = restart || outcomeWins && contradicts(log, l.End, end.committed), end.snapshot
	if end.known && !restart {
		if err := p.addCompactedOutcomes(t.ctx, l.Manifest, end.committed); err != nil {
			return nil, err
		}
	}
	recoveredSince := t.epoch-l.EpochAt(l.End-1) >= foreignEpochs         // A takeover may have ended the borrowing during this election.
	if end.known && (l.borrowed || reelection != nil || recoveredSince) { // the metadata do not know the producers of the tier
		if start.Snapshot, err = producer.OnlyOpenTransactions(start.Snapshot); err != nil {
			return nil, err
		}
	}
	return func(log *partition.Partition) error {
		if restart && !replaced && l.End < l.WholeFrom && log.LogEndOffset() > log.LocalStart() {
			p.m.o.Logger.Warn("the tier's first upload is unfinished, so the records that are set aside may have the only values of some keys; "+
				"write those again", zap.Stringer("partition", p.name))
		}
		if restart { // mutant: leader-behind-tier
			if err := p.restartLeader(log, start, !replaced, restored || l.borrowed); err != nil {
				return err
			}
		}
		log.RaiseHighWatermark(l.End)
		if !end.known { // mutant: lose-tiered-outcome
			return nil
		}
		return endAsDecided(log, t, l.End, end.committed)
	}, nil
}

// tierEnd is what the last object says about the producers and their transactions.
type tierEnd struct {
	// known is false if that object is damaged or was not read.
	known    bool
	snapshot []byte
	// committed is the result of committedAtEnd.
	committed map[int64]bool
}

func (p *Partition) readEnd(t *term, m *manifest.Manifest) (end tierEnd, err error) {
	o := &m.Objects[len(m.Objects)-1]
	last, snapshot, err := p.readLastTail(t, o)
	if bucket.Damaged(err) { // waiting would not bring the producers back
		p.ReportDamage(o.ID, err)
		return end, nil
	}
	if err != nil {
		return end, err
	}
	return tierEnd{known: true, snapshot: snapshot, committed: committedAtEnd(last, snapshot)}, nil
}

// tailReads is how many downloads in a row must show the last object as damaged before a leader goes on without it.
const tailReads = 5

// readLastTail is bucket.ReadTail with repeats. Without the tail, the transactions that are open at the end of the tier may get
// another outcome for good, which one garbled download must not cause.
func (p *Partition) readLastTail(t *term, o *manifest.Object) (last *object.Footer, snapshot []byte, err error) {
	for range tailReads {
		last, snapshot, err = bucket.ReadTail(t.ctx, p.m.o.Store, p.id, o)
		if !bucket.Damaged(err) { // mutant: trust-one-download
			break
		}
	}
	return last, snapshot, err
}

func (p *Partition) restartLeader(log *partition.Partition, start partition.StartPoint, setAside, restored bool) error {
	end, by := log.LogEndOffset(), removal.TierCopy(start.Offset)
	if setAside { // the tier may have had other records at those offsets
		by = removal.None()
		log.RaiseHighWatermark(end) // Only committed records are set aside, and after a crash it lags behind the acknowledged ones.
	}
	if err := log.By(by).RestartAt(start); err != nil || restored { // a restored log is expected to be empty
		return err
	}
	p.m.o.Logger.Warn("the new leader lacks records that are in the tier; its log continues at the end of the tier",
		zap.Stringer("partition", p.name), zap.Int64("former_log_end", end), zap.Int64("tier_end", start.Offset))
	return nil
}
