package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
	"github.com/kbroker/kbroker/partition"
)

// A replica must not give up damaged records that the tier has, also if it can use the tier only after a takeover.

// Reach says which of a log's damaged offsets the tier has: those below its end, except for the intact parts.
type Reach struct {
	// TierEnd describes the objects before the first intact part.
	partition.TierEnd
	end         int64
	intactParts []*IntactPart
}

// IntactPartOf returns nil unless a damaged object keeps a hole on the disk.
func (r Reach) IntactPartOf(hole partition.Damage) *IntactPart {
	for _, intact := range r.intactParts {
		if intact.from == hole.From && intact.to == hole.To {
			return intact
		}
	}
	return nil
}

// Lacks returns the part of a hole that does not end when its segment is dropped, which may be empty. uploaded is the end of the tier as
// the log knows it.
func (r Reach) Lacks(hole partition.Damage, uploaded int64) partition.Damage {
	if r.IntactPartOf(hole) == nil {
		hole.From = max(hole.From, r.Offset, r.end, uploaded)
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
	if r.intactParts, err = p.intactParts(ctx, m); err != nil {
		return r, err
	}
	if r.end = m.End; len(r.intactParts) > 0 {
		rest := m.From(r.intactParts[0].from)
		m = &manifest.Manifest{LogStart: m.LogStart, Objects: m.Objects[:len(m.Objects)-len(rest)], End: rest[0].Base}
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

// intactParts returns one for each hole that a damaged object keeps on the disk.
func (p *Partition) intactParts(ctx context.Context, m *manifest.Manifest) (intactParts []*IntactPart, err error) {
	damaged := damagedObjects{}
	for _, hole := range p.replica.Log().Damage() {
		for _, o := range p.suspectsFor(m, hole) {
			if needs, err := p.needsWholeDisk(ctx, m, &o, hole, damaged); err != nil {
				return nil, err
			} else if needs {
				intact, err := p.newIntactPart(ctx, m, hole.From, hole.To)
				if err != nil {
					return nil, err
				}
				intactParts = append(intactParts, intact)
				break
			}
		}
	}
	return intactParts, nil
}

// suspectsFor returns the objects that may be damaged, and that have offsets of a hole or keep its segment on the disk.
func (p *Partition) suspectsFor(m *manifest.Manifest, hole partition.Damage) (suspects []manifest.Object) {
	if !p.hasSuspects() || hole.From >= m.End || hole.To <= m.LogStart {
		return nil
	}
	log := p.replica.Log()
	end, sealed := log.NextSegment(hole.To - 1)
	if !sealed {
		end = log.LogEndOffset()
	}
	for _, o := range objectsBetween(m, log.LocalStart(), end) {
		if (overlaps(&o, hole) || max(o.Base, log.LogStartOffset()) >= log.LocalStart()) && p.isSuspect(o.ID) {
			suspects = append(suspects, o)
		}
	}
	return suspects
}

func overlaps(o *manifest.Object, hole partition.Damage) bool {
	return o.Base < hole.To && hole.From < o.End
}

// damagedObjects keeps the results of verifications, so that many holes do not download one object again and again.
type damagedObjects map[manifest.ID]bool

// needsWholeDisk reports whether an object is damaged, and can be replaced only after the disk has closed a hole. The exception is an
// object that has offsets of the hole and a footer, for which GiveUp does, unless the hole keeps the disk from being compacted as far as
// the tier (T15).
func (p *Partition) needsWholeDisk(ctx context.Context, m *manifest.Manifest, o *manifest.Object, hole partition.Damage, known damagedObjects,
) (bool, error) {
	behind := hole.From < m.Compaction.CleanUpTo && !m.Compaction.MayReplaceFromDisk(o.Base, p.replica.CompactedOffset())
	if overlaps(o, hole) && !behind {
		return isDamaged(func() error { _, err := bucket.ReadFooter(ctx, p.m.o.Store, p.id, o); return err })
	}
	if damaged, ok := known[o.ID]; ok {
		return damaged, nil
	}
	damaged, err := isDamaged(func() error { return bucket.Verify(ctx, p.m.o.Store, p.id, o) })
	known[o.ID] = damaged
	return damaged, err
}

func isDamaged(read func() error) (bool, error) {
	if err := rebuild.Confirm(read); !bucket.Damaged(err) {
		return false, err
	}
	return true, nil
}

// SuspectsObjectFor reports whether an object that may be damaged keeps the tier from ending a hole.
func (p *Partition) SuspectsObjectFor(hole partition.Damage) bool {
	m := p.Current()
	return m != nil && len(p.suspectsFor(m, hole)) > 0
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
