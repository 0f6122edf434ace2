package tier

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
	"github.com/kbroker/kbroker/partition"
)

// A replica must not give up damaged records that the tier has, also if it can use the tier only after a takeover.

// Reach says which of a log's damaged offsets the tier has: those below Offset, with the transactions that are open there.
type Reach struct {
	partition.TierEnd
	// LostBelow is the end of a lost object that begins at Offset, or 0. The tier has the offsets from there on too.
	LostBelow int64
}

// Lacks returns the part of a hole that the tier cannot bring back, which may be empty. uploaded is the end of the tier as the log knows it.
func (r Reach) Lacks(hole partition.Damage, uploaded int64) partition.Damage {
	switch {
	case r.LostBelow == 0:
		hole.From = max(hole.From, r.Offset, uploaded)
	case hole.To <= r.LostBelow:
		hole.From = max(hole.From, r.Offset)
	default:
		hole.From = hole.To
	}
	return hole
}

// Reach asks the store. In a conflict, or if another cluster has taken the tier, only the common objects count.
func (p *Partition) Reach(ctx context.Context) (r Reach, err error) {
	if slices.ContainsFunc(p.replica.Log().Damage(), p.MayYetGet) {
		return r, errors.New("an upload that began before the damage has not ended")
	}
	l, err := p.reload(ctx)
	switch {
	case errors.Is(err, ErrTaken):
		var taken bucket.Stored
		if taken, err = bucket.Load(ctx, p.m.o.Store, p.id, nil); err == nil {
			r.TierEnd, err = p.commonEnd(ctx, taken.Manifest)
		}
	case err != nil:
	case len(l.Objects) == 0 && (l.borrowed || p.m.cluster().ReadOnly()):
	case len(l.Objects) > 0 && p.InConflict():
		r.TierEnd, err = p.commonEnd(ctx, l.Manifest)
	case l.borrowed:
		err = p.awaitsTakeOver(l)
	default:
		return p.ownReach(ctx, l.Manifest)
	}
	return r, err
}

func (p *Partition) ownReach(ctx context.Context, m *manifest.Manifest) (r Reach, err error) {
	if err := p.requireAllObjectsListed(ctx); err != nil {
		return r, err
	}
	switch lost, err := p.firstLostWithDamage(ctx, m); {
	case err != nil:
		return r, err
	case lost >= 0:
		o := &m.Objects[lost]
		if r.LostBelow = o.End; o.End == m.End {
			r.LostBelow = math.MaxInt64
		}
		m = &manifest.Manifest{LogStart: m.LogStart, Objects: m.Objects[:lost], End: o.Base}
	}
	var end tierEnd
	if len(m.Objects) > 0 {
		end, err = p.readEnd(ctx, m)
	}
	if err == nil {
		end.committed, err = p.dropUndecided(ctx, m, end)
	}
	r.TierEnd = partition.TierEnd{Offset: m.End, Snapshot: end.snapshot, Committed: end.committed}
	return r, err
}

// requireAllObjectsListed fails if the manifest may lack objects, which a replica that has not read it before cannot know. Only the
// leader can tell a last object that it has given up from one whose manifest was lost.
func (p *Partition) requireAllObjectsListed(ctx context.Context) error {
	remains, err := rebuild.Survey(ctx, p.m.o.Store, p.id)
	if err != nil {
		return err
	}
	remedy := fmt.Sprintf("kbroker tier check %s --rewrite-manifests", p.name.Topic)
	switch err = remains.Check(ctx); {
	case errors.Is(err, manifest.ErrInvalid):
		return fmt.Errorf("%w; run %s", err, remedy)
	case err == nil && remains.Continued() && p.term.Load() == nil:
		return fmt.Errorf("the store has an object that its manifest lacks, so the leader has to give records up first; "+
			"if an older manifest was put back, run %s", remedy)
	}
	return err
}

// firstLostWithDamage returns the index of the first object in which a hole of the disk ends, and which needsWholeDisk. It is -1 if
// there is none.
func (p *Partition) firstLostWithDamage(ctx context.Context, m *manifest.Manifest) (int, error) {
	for _, d := range p.replica.Log().Damage() {
		rest := m.From(min(d.To, m.End) - 1)
		if len(rest) == 0 || d.From >= m.End || d.To <= m.LogStart || !p.isSuspect(rest[0].ID) {
			continue
		}
		if lost, err := p.needsWholeDisk(ctx, m, &rest[0], d); lost || err != nil {
			return len(m.Objects) - len(rest), err
		}
	}
	return -1, nil
}

// needsWholeDisk reports whether an object is damaged, and can be replaced only after the disk has given up a hole. That is so without
// its footer, and if the hole keeps the disk from being compacted as far as the tier.
func (p *Partition) needsWholeDisk(ctx context.Context, m *manifest.Manifest, o *manifest.Object, hole partition.Damage) (bool, error) {
	behind := hole.From < m.Compaction.CleanUpTo && !m.Compaction.MayReplaceFromDisk(o.Base, p.replica.CompactedOffset())
	err := rebuild.Confirm(func() error {
		if behind {
			return bucket.Verify(ctx, p.m.o.Store, p.id, o)
		}
		_, err := bucket.ReadFooter(ctx, p.m.o.Store, p.id, o)
		return err
	})
	if bucket.Damaged(err) {
		return true, nil
	}
	return false, err
}

// SuspectsObjectWith reports whether an object with offsets of a hole may be damaged too.
func (p *Partition) SuspectsObjectWith(hole partition.Damage) bool {
	m := p.Current()
	return m != nil && slices.ContainsFunc(objectsBetween(m, hole.From, hole.To), func(o manifest.Object) bool { return p.isSuspect(o.ID) })
}

// commonEnd returns the end of the objects that stay whichever side of a conflict is kept, as far as they reach into the damage. The
// others are set aside if the log is kept, which needs it without holes there. The outcomes of open transactions may differ.
func (p *Partition) commonEnd(ctx context.Context, m *manifest.Manifest) (partition.TierEnd, error) {
	log := p.replica.Log()
	damage, common := log.Damage(), &manifest.Manifest{}
	for _, o := range m.From(log.LocalStart()) {
		if len(damage) == 0 || o.Base >= damage[len(damage)-1].To {
			break
		}
		if err := p.compareObject(ctx, m, &o); errors.Is(err, ErrConflict) || bucket.Damaged(err) {
			break
		} else if err != nil {
			return partition.TierEnd{}, err
		}
		common.Objects, common.End = []manifest.Object{o}, o.End
	}
	if len(common.Objects) == 0 {
		return partition.TierEnd{}, nil
	}
	end, err := p.readEnd(ctx, common)
	return partition.TierEnd{Offset: common.End, Snapshot: end.snapshot}, err
}

// AwaitsTakeOver returns an error if the log has damaged records that a borrowed tier had when it was last read. No segment is dropped
// for such a tier, so it cannot end the damage yet.
func (p *Partition) AwaitsTakeOver() error {
	if l := p.loaded.Load(); l != nil && l.borrowed && !p.InConflict() {
		return p.awaitsTakeOver(l)
	}
	return nil
}

func (p *Partition) awaitsTakeOver(l *loaded) error {
	if !slices.ContainsFunc(p.replica.Log().Damage(), func(d partition.Damage) bool { return d.From < l.End && l.LogStart < d.To }) {
		return nil
	}
	return errors.New("the original's tier has records that are damaged in this copy; if the original is gone for good, " +
		"kbroker tier take-over brings them back")
}
