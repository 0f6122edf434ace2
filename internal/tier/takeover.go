package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/continuity"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
	"github.com/kbroker/kbroker/partition"
)

// An operator can give a leader a tier that another cluster has, or that contradicts its log. Where both have used the same offsets,
// the operator chooses one side, and the records of the other are set aside.

// maxStableWait is how long a takeover waits for followers and open transactions.
const maxStableWait = 30 * time.Second

// takeover is one attempt. It holds the partition's turn.
type takeover struct {
	p      *Partition
	t      *term
	stored bucket.Stored
	// repair is set if stored is not what the store has, but what the objects imply.
	repair *rebuild.Result
	// conflicting are the objects from the first one on that contradicts the log.
	conflicting []manifest.Object
}

// TakeOver makes the tier this leader's, and returns how it has found it. With dryRun it changes nothing.
func (p *Partition) TakeOver(ctx context.Context, keep tierapi.Keep, dryRun bool) (found tierapi.Standing, err error) {
	t := p.term.Load()
	if t == nil {
		return found, fmt.Errorf("%w: %w", ErrNotLeader, kerr.NotLeaderForPartition)
	}
	if err := p.takeTurn(ctx); err != nil {
		return found, err
	}
	defer p.endTurn()
	for range swapAttempts {
		x := &takeover{p: p, t: t}
		if found, err = x.inspect(ctx); err != nil || dryRun || !found.Needed {
			return found, err
		}
		if err = found.Refusal(keep); err == nil {
			err = x.run(ctx, found.Conflict != "", keep)
		}
		if !errors.Is(err, bucket.ErrConflict) {
			break
		}
	}
	p.Refresh()
	return found, err
}

// load reads the manifest, and reports whether the tier has to be taken over. It rebuilds one that lacks objects,
// because after the next claim they would look like the uploads of a deposed leader.
func (x *takeover) load(ctx context.Context) (foreign bool, err error) {
	seen, cluster := x.p.beforeRequest().mark, x.p.m.cluster()
	remains, err := rebuild.Survey(ctx, x.p.m.o.Store, x.p.id)
	if err != nil {
		return false, err
	}
	x.stored = remains.Stored
	m := x.stored.Manifest
	// A copy also writes a manifest that does not exist, because the original may be about to.
	foreign = m.Exists() && m.Owner != cluster.Owner || x.t.claimedByCopy(m) || !m.Exists() && cluster.Access != metadata.TierOwned
	err = cmp.Or(x.p.outdated(m, seen), remains.Check(ctx))
	lacking := errors.Is(err, ErrRolledBack) || errors.Is(err, manifest.ErrInvalid) ||
		err == nil && remains.Continued() && (foreign || x.p.standing() == continuity.Behind)
	if nothingLeft := !m.Exists() && remains.Damage == nil; !lacking || nothingLeft {
		return foreign, err
	}
	return true, x.repairManifest(ctx, remains, foreign)
}

func (x *takeover) repairManifest(ctx context.Context, remains *rebuild.Remains, foreign bool) error {
	seen, cluster := x.p.beforeRequest().mark, x.p.m.cluster()
	start, _ := x.p.replica.ConfirmedLogStart()
	r, err := x.p.rebuildFrom(ctx, remains, min(start, seen.End), nil) // above that, the log may have had other records
	if err != nil {
		return err
	}
	if !foreign && (x.p.standing() == continuity.Fenced || x.t.claimedByCopy(r.Manifest)) { // nobody could look for its signs of life
		return fmt.Errorf("%w, and the manifest that names it is lost; run kbroker tier check %s --rewrite-manifests there", ErrTaken, x.p.name.Topic)
	}
	if r.Owner = cluster.Owner; foreign {
		r.Owner = cmp.Or(remains.Stored.Owner, cluster.Origin)
	}
	x.stored.Manifest, x.repair = r.Manifest, &r
	return nil
}

func (x *takeover) inspect(ctx context.Context) (s tierapi.Standing, err error) {
	foreign, err := x.load(ctx)
	if err != nil {
		return s, err
	}
	log, m := x.p.replica.Log(), x.stored.Manifest
	s = tierapi.Standing{Needed: foreign, TierEnd: m.End, LogEnd: log.LogEndOffset()}
	if !m.Owner.IsZero() && m.Owner != x.p.m.cluster().Owner {
		s.Owner = m.Owner.String()
	}
	s.ClaimedByCopy = s.Owner == "" && x.t.claimedByCopy(m)
	if x.repair != nil {
		s.Rebuilt, s.Holes = true, len(x.repair.Holes)
	}
	conflict := cmp.Or(x.p.local.verifiedConflict(), x.p.comparer.conflict(ctx, x.t, m))
	if conflict == nil && foreign {
		conflict = compareEpochs(log, m, m.End)
	}
	if mark, _ := log.TierMark(); conflict == nil && s.Needed && max(mark.End, log.LocalStart()) < s.LogEnd && s.LogEnd <= m.LogStart {
		conflict = fmt.Errorf("%w: it begins at offset %d, above the whole log", ErrConflict, m.LogStart)
	}
	if !errors.Is(conflict, ErrConflict) {
		return s, conflict
	}
	s.Needed, s.Conflict = true, conflict.Error()
	s.LogCannotStay, err = x.findConflicting(ctx)
	return s, err
}

// findConflicting returns why the log cannot replace the conflicting objects, or an empty string.
func (x *takeover) findConflicting(ctx context.Context) (obstacle string, err error) {
	log, m := x.p.replica.Log(), x.stored.Manifest
	if log.LogEndOffset() < m.End { // replicas and readers rely on an end that never falls
		return "the tier is longer than the log", nil
	}
	// Gaps may hide where such a log has left the tier, if it has at all. So it replaces everything.
	hasAll := log.LocalStart() == m.LogStart && log.LogStartOffset() == m.LogStart
	if hasAll && len(m.Objects) > 0 && m.Compaction.CleanUpTo == 0 && (m.End < m.WholeFrom || x.p.comparer.compactedBeyond(m)) {
		x.conflicting = m.Objects
		return "", nil
	}
	for rest := m.From(log.LocalStart()); len(rest) > 0 && x.conflicting == nil; rest = rest[1:] {
		switch err := x.p.comparer.compareObject(ctx, m, &rest[0]); {
		case errors.Is(err, ErrConflict):
			x.conflicting = rest
		case bucket.Damaged(err):
			return fmt.Sprintf("the object %s is missing or damaged", rest[0].ID), nil
		case err != nil:
			return "", err
		}
	}
	switch {
	case x.conflicting == nil, x.compactedAcrossConflict(), x.conflicting[0].Base <= m.LogStart && m.LogStart > log.LogStartOffset():
		return "the tier has been compacted or has expired beyond the last common record", nil
	case max(x.conflicting[0].Base, log.LogStartOffset()) < log.LocalStart():
		return "the leader's disk has only a part of the first object that differs", nil
	}
	return "", nil
}

// compactedAcrossConflict reports whether the objects that would stay may have been compacted by other records than the log. The manifest
// does not know of a pass that was interrupted, and a rebuilt one may not know of the last. Then the objects' sizes and names show it.
func (x *takeover) compactedAcrossConflict() bool {
	m, first := x.stored.Manifest, &x.conflicting[0]
	if first.Base < m.Compaction.CleanUpTo {
		return true
	}
	if len(x.conflicting) == len(m.Objects) {
		return false
	}
	return first.Base < max(m.WholeFrom, x.p.replica.CompactedOffset()) || slices.ContainsFunc(m.Objects, func(o manifest.Object) bool {
		thinned := o.Records < o.End-max(o.Base, m.LogStart) && o.Flags&(manifest.GivenUp|manifest.Placeholder) == 0
		return thinned && (o.End > max(m.Compaction.CleanUpTo, m.WholeFrom) || o.Serial() > first.Serial())
	})
}

func (x *takeover) run(ctx context.Context, conflict bool, keep tierapi.Keep) error {
	next, yields := x.claimed(), conflict && keep == tierapi.KeepTier
	if conflict && !yields {
		// The new objects need a claim. The owner changes only together with them, so an interruption leaves the leader fenced.
		if err := x.write(ctx, next); err != nil {
			return err
		}
		next = x.stored.Clone()
		if err := x.replaceConflicting(ctx, next); err != nil {
			return err
		}
	}
	next.Owner, next.Topic, next.Claim.Broker = x.p.m.cluster().Owner, x.p.name.Topic, x.p.m.o.NodeID
	if !yields { // Otherwise the old epoch must show the conflict until the log is set aside.
		next.Claim.LeaderEpoch = x.t.Epoch
	}
	if !yields && next.End <= x.p.replica.Log().LogEndOffset() { // the producers at the end are this cluster's
		next.Restored = manifest.Restore{}
	}
	if next.Restored.From == next.Owner { // It would look like a deletion that this cluster has undone (erase.E5).
		next.Restored.From = model.UUID{}
	}
	before := x.p.beforeRequest()
	x.p.compareAgain()
	x.t.advance(uploading, serving)
	if err := x.write(ctx, next); err != nil {
		return err
	}
	x.p.m.o.Logger.Warn("an operator has given this cluster the tier of a partition", zap.Stringer("partition", x.p.name),
		zap.Bool("conflict", conflict), zap.String("kept", string(keep)))
	x.p.local.forgetVerification()
	if yields {
		return x.p.reelect(x.t, next, Reelection{Recovering: true, RenewFollowers: true})
	}
	if conflict {
		x.t.ownFrom.Store(math.MaxInt64)
	}
	x.p.update(func(s *state) { // The fencing ends in the same step, so that no write gets in between.
		if s.forget(continuity.Behind); next.End > x.p.replica.Log().LogEndOffset() && x.p.term.Load() == x.t {
			s.standing = continuity.Behind
		}
	})
	_, err := x.p.adoptInTurn(x.stored, before)
	if x.repair != nil {
		x.p.reportRebuilt(x.repair)
	}
	return err
}

// claimed returns the manifest with the next claim number.
func (x *takeover) claimed() *manifest.Manifest {
	next := x.stored.Clone()
	if next.Claim.Number++; !next.Exists() {
		start, _ := x.p.replica.ConfirmedLogStart()
		next.StartAt(start, 0)
	}
	return next
}

func (x *takeover) write(ctx context.Context, next *manifest.Manifest) error {
	if err := x.p.m.o.Stamps.BeforeChange(ctx); err != nil {
		return err
	}
	newID := func(base int64) manifest.ID { return x.t.nextIDOf(next.Claim, base) }
	stored, err := bucket.Swap(ctx, x.p.m.o.Store, x.stored, next, bucket.SwapOptions{NewID: newID, Paging: x.p.m.o.Paging})
	if err == nil {
		x.stored = stored
	}
	return err
}

// replaceConflicting sets the conflicting objects aside, and uploads the log at least as far as they went.
func (x *takeover) replaceConflicting(ctx context.Context, next *manifest.Manifest) error {
	end, err := x.awaitStable(ctx, next.End)
	if err != nil {
		return err
	}
	for _, o := range x.conflicting {
		if err := x.p.setAside(ctx, &o); errors.Is(err, objectstore.ErrNotFound) {
			x.p.m.o.Logger.Warn("an object that the log replaces is missing, so it is not set aside", zap.Stringer("partition", x.p.name), zap.Error(err))
		} else if err != nil {
			return err
		}
		next.Doomed = append(next.Doomed, manifest.Doomed{ID: o.ID, Since: time.Now().UnixMilli(), Bytes: o.Size()})
	}
	next.Objects, next.End = next.Objects[:len(next.Objects)-len(x.conflicting)], x.conflicting[0].Base
	next.Epochs = slices.DeleteFunc(next.Epochs, func(e manifest.Epoch) bool { return e.Start >= next.End })
	for log := x.p.replica.Log(); next.End < end; {
		from, to := max(next.End, log.LogStartOffset()), end
		if base, sealed := log.NextSegment(from); sealed {
			to = min(to, base)
		}
		entry, err := x.p.putRange(x.t, x.t.nextIDOf(next.Claim, next.End), from, to)
		if errors.As(err, new(*partition.DamageError)) {
			return fmt.Errorf("%w; choose --keep tier, or run kbroker scrub %s and follow its advice first", err, x.p.name.Topic)
		}
		if err != nil {
			return err
		}
		noteGaps(next, &entry, from, x.p.replica)
		if err := next.Append(entry, epochsBelow(log, to)); err != nil {
			return err
		}
	}
	return nil
}

// awaitStable returns the first possible end of an object from an offset on, once the log may be uploaded up to there (tier.I2).
func (x *takeover) awaitStable(ctx context.Context, offset int64) (end int64, err error) {
	if x.t.is(recovering) { // the followers cannot fetch until then
		if err := x.t.recovery.beginToLead(leaveLog, serving); err != nil {
			return 0, err
		}
	}
	log := x.p.replica.Log()
	end, err = batchEndAt(log, offset)
	holes := segmentAt(log, end-1).Holes()
	if next, sealed := log.NextSegment(end - 1); sealed && len(holes) > 0 && holes[0].From < end {
		end = next // Behind damage, the producers are known again only at the next segment.
	}
	for began := time.Now(); err == nil && log.Offsets().LastStable < end; {
		if time.Since(began) > maxStableWait || !x.p.m.loops.Sleep(ctx, minRetry, nil) {
			err = x.whyUnstable()
		}
	}
	return end, cmp.Or(err, log.Flush())
}

func (x *takeover) whyUnstable() error {
	o := x.p.replica.Log().Offsets()
	if o.LastStable < o.HighWatermark {
		return fmt.Errorf("a transaction is open at offset %d: repeat the command when it has ended; kbroker transaction list shows it, "+
			"and kbroker transaction abort ID discards its records", o.LastStable)
	}
	return fmt.Errorf("offset %d is not replicated yet", o.LastStable)
}
