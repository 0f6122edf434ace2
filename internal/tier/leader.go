package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/tier/continuity"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// term is one leadership of a replica.
type term struct {
	Leadership
	ctx    context.Context // ends with the term
	cancel context.CancelFunc
	began  time.Time
	phase  atomic.Int32
	// ownFrom is the offset from which only this leader can have uploaded the log, until it claims the tier.
	ownFrom atomic.Int64
	// refilledTo is the offset from which the objects of an earlier leader have yet to be compared (refill.go).
	refilledTo atomic.Int64
	// startIsUrgent is set when DeleteRecords has moved the log start.
	startIsUrgent atomic.Bool
	// recordedStart is the log start that this term has stored outside the manifest.
	recordedStart atomic.Int64

	// The partition's turn guards these fields. claim is 0 until the tier is claimed.
	claim, sequence uint32
	// unsettled is set while a write of the manifest may still arrive (bucket.K3).
	unsettled bool

	// schedule belongs to the rounds, and so do the time of the last watchManifest and the survey.
	schedule schedule
	watched  time.Time
	survey   borrowedSurvey

	recovery recovery
	garbage  garbage

	// Partition.mu guards the following fields.
	// pending are the names that were handed out, and are neither in the manifest nor abandoned.
	pending map[manifest.ID]bool
	// running is the upload at the end of the tier, and unanswered the first one whose manifest may still arrive. Both may be nil.
	running, unanswered *appending
	// forceUpTo is the offset below which remote.copy.lag.* does not apply.
	forceUpTo int64
	// stalled is since when the same sealed segment has waited for its upload, not counting a configured lag. It may be zero.
	stalled time.Time
	// lastUpload is zero before the first upload of the term. cadence is the time between the last two.
	lastUpload time.Time
	cadence    time.Duration
	// copyAsked is when a new replica last made the leader upload everything, up to copyUpTo.
	copyAsked time.Time
	copyUpTo  int64
	// outdated says why the manifest of a borrowed tier lacks objects.
	outdated error
	// skipFailure is why the controller has not granted the epoch that writes wait for.
	skipFailure failure
}

// Leadership describes the election of a replica.
type Leadership struct {
	Epoch int32
	// Recovering is set if the replica may lack committed records. It takes no request until Replica.Recover.
	Recovering bool
	// Unclean is set if the election has given up the records of other replicas. A restore does not look like that.
	Unclean bool
	// Alone is set if the partition has no other replica.
	Alone bool
}

// Lead makes the replica the writer of the tier. A call for the present epoch changes nothing.
func (p *Partition) Lead(l Leadership) {
	if t := p.term.Load(); (t != nil && t.Epoch == l.Epoch) || p.closed.Load() {
		return
	}
	t := &term{Leadership: l, began: time.Now(), pending: map[manifest.ID]bool{}}
	t.schedule, t.recovery = schedule{p: p, t: t}, recovery{p: p, t: t}
	t.garbage = garbage{p: p, t: t, successors: p.repairs.NewSuccessors(t.began), deleted: map[manifest.ID]bool{}}
	t.ctx, t.cancel = context.WithCancel(p.m.ctx)
	if !l.Recovering {
		t.phase.Store(int32(p.firstPhase(l)))
	}
	end := p.replica.Log().LogEndOffset()
	t.ownFrom.Store(end)
	p.update(func(s *state) { s.endAtElection = cmp.Or(s.endAtElection, &end) })
	p.setTerm(t)
	p.follower.elected()
	p.Wake()
}

// Follow ends the replica's leadership, if it has one.
func (p *Partition) Follow() {
	p.setTerm(nil)
	p.Wake()
}

func (p *Partition) setTerm(t *term) {
	old := p.term.Swap(t)
	if old != nil {
		old.cancel()
		p.update(func(s *state) {
			s.forget(continuity.Behind)
			s.forget(continuity.Conflict)
		})
	}
	if old != t {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.upkeep, p.mu.upload = failure{}, failure{}
		p.repairs.RecheckSuspects()
		if m := p.Current(); m != nil && old != nil {
			p.local.noteLedUpTo(m.End)
		}
	}
}

// leading returns the term of a leader that may write.
func (p *Partition) leading() (*term, error) {
	t := p.term.Load()
	if t == nil || t.is(recovering) {
		return nil, ErrNotLeader
	}
	return t, nil
}

// Writable returns the Current manifest if the replica leads, has read it in this epoch and continues it. Otherwise it
// returns nil. It takes no lock.
func (p *Partition) Writable() *manifest.Manifest {
	if t, err := p.leading(); err != nil || !t.is(uploading) {
		return nil
	}
	return p.Current()
}

// LogStartMoved tells a leader that DeleteRecords has moved the log start. The manifest follows at once, because a
// restore would bring the records back.
func (p *Partition) LogStartMoved() {
	if t := p.term.Load(); t != nil {
		t.startIsUrgent.Store(true)
	}
	p.Wake()
}

// lead is one round of a leader. A step that fails does not hold up the others.
func (p *Partition) lead(t *term) error {
	p.watchManifest(t)
	l, err := p.checkedManifest(t)
	if errors.Is(err, errBorrowed) {
		return errors.Join(p.readAlong(l), p.surveyBorrowed(t))
	}
	if err != nil {
		return err
	}
	if _, ok := p.clearableMark(p.m.o.Image()); ok {
		p.m.MarksChanged()
	}
	if err = p.applyRetention(t, l); p.keepsExpired(l) {
		return err
	}
	if _, due := p.nextToRefill(t, l.Manifest); due {
		p.m.transfers.Add(p)
		return err
	}
	err = errors.Join(err, p.endRefill(t, l.Manifest), t.schedule.startUpload(l))
	p.scheduleRepair()
	if l.End >= l.WholeFrom || t.Alone { // refill.go
		err = errors.Join(err, p.local.drop(t.ctx))
	}
	return errors.Join(err, t.garbage.deleteDoomed(), p.updateManifest(t), p.recordStart(t), t.garbage.sweepIfDue())
}

// checkedManifest returns the current manifest if the leader may act on it. It reads it once in each term, and again
// while it does not fit.
func (p *Partition) checkedManifest(t *term) (*loaded, error) {
	if (!t.is(uploading) && !p.borrows()) || p.loaded.Load() == nil {
		p.refresh.Store(true)
	}
	err := p.reloadIfAsked(t.ctx)
	if (unreadable(err) || errors.Is(err, ErrRolledBack)) && !p.m.cluster().ReadOnly() {
		err = p.holdWithoutManifest(t, err)
	}
	l := p.loaded.Load()
	if err == nil && l != nil {
		err = p.checkStanding(t, l)
	}
	if err == nil {
		err = p.mayWrite(t, l)
	}
	if !storeIsAway(err) {
		t.stopWaiting()
	}
	if err != nil {
		t.advance(uploading, serving)
	} else if t.advance(serving, uploading) {
		p.replica.ManifestChanged()
	}
	return l, err
}

var errStartInDoubt = errors.New("the log start has to be compared with all other replicas first; start or remove those that are offline")

func (p *Partition) mayWrite(t *term, l *loaded) error {
	if l == nil {
		return errors.New("the manifest was withdrawn")
	}
	if err := t.deposedBy(l.Manifest); err != nil {
		return err
	}
	if _, inDoubt := p.replica.ConfirmedLogStart(); inDoubt { // the other replicas would adopt it from the manifest
		return errStartInDoubt
	}
	f := factsUpTo(p.replica.Log(), l.Manifest, l.End)
	f.AgreedBefore = true
	return continuity.Decide(f).Reason
}

// errDeposed is the ErrNotLeader of a leader that finds a later epoch in the stored manifest.
var errDeposed = fmt.Errorf("%w", ErrNotLeader)

func (t *term) deposedBy(m *manifest.Manifest) error {
	if continuity.LatestEpoch(m) > t.Epoch { // mutant: deposed-uploader
		return fmt.Errorf("%w: broker %d has claimed the tier in leader epoch %d, and this is epoch %d",
			errDeposed, m.Claim.Broker, continuity.LatestEpoch(m), t.Epoch)
	}
	return nil
}
