package tier

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
	"github.com/kbroker/kbroker/internal/tier/rules"
)

// An object that is lost soon after a merge or a compaction has written it is written again from the objects that it has replaced.

// predecessors returns nil if the store has no usable object that o has replaced.
func (p *Partition) predecessors(ctx context.Context, m *manifest.Manifest, o *manifest.Object) (*rebuild.Predecessors, error) {
	log := p.replica.Log()
	expired, _ := m.Compaction.Expired(rules.Delays{Grace: p.m.o.Config().Grace, Retention: log.Config().DeleteRetention}, time.Now())
	return rebuild.FindPredecessors(ctx, p.m.o.Store, m, o, max(expired, p.replica.TierFloor(), log.FetchFloor()), log.Config())
}

// restoreFrom replaces a damaged object if that loses nothing. from may be nil.
func (p *Partition) restoreFrom(ctx context.Context, t *term, m *manifest.Manifest, o *manifest.Object, from *rebuild.Predecessors,
) (done bool, err error) {
	if from == nil {
		return false, nil
	}
	if complete, err := from.Complete(ctx); !complete {
		return false, err
	}
	whole, abandon, err := p.salvage(ctx, t, m, o, o.End, rebuild.Copies{Predecessors: from})
	defer abandon()
	if err == nil && len(whole.Unreadable) > 0 {
		err = errors.New("an object that it has replaced was lost during its repair")
	}
	if err == nil {
		err = p.swapSalvaged(ctx, t, m, o, whole.Objects)
	}
	if err != nil {
		return false, err
	}
	p.m.stats.replaced.Add(1)
	p.m.o.Logger.Warn("a damaged object in the tier was written again from the objects that it had replaced",
		zap.Stringer("partition", p.name), zap.Stringer("object", o.ID))
	return true, nil
}

// salvage writes the objects that replace o up to end. Call abandon once they are in the manifest, or will not get there.
func (p *Partition) salvage(ctx context.Context, t *term, m *manifest.Manifest, o *manifest.Object, end int64, copies rebuild.Copies,
) (_ rebuild.Salvaged, abandon func(), _ error) {
	var names []manifest.ID
	result, err := rebuild.Salvage(ctx, p.m.o.Store, m, o, end, copies, func(base int64) (manifest.ID, *object.Lineage, error) {
		id, err := p.newID(ctx, t, base)
		names = append(names, id)
		return id, p.Lineage(base), err
	})
	return result, func() { p.Abandon(names...) }, err
}

// swapSalvaged replaces an object by others that were made for the manifest before.
func (p *Partition) swapSalvaged(ctx context.Context, t *term, before *manifest.Manifest, o *manifest.Object, with []manifest.Object) error {
	return p.swap(ctx, t, func(m *manifest.Manifest) error {
		return errors.Join(requireNotCompactedSince(before, m, o), replaceDamaged(m, o, with, with[0].Flags&manifest.GivenUp != 0))
	})
}

func requireNotCompactedSince(before, m *manifest.Manifest, o *manifest.Object) error {
	if clean := m.Compaction.CleanUpTo; o.Base < clean && before.Compaction.CleanUpTo != clean {
		return fmt.Errorf("%w: %s was compacted during its repair", manifest.ErrStale, o.ID)
	}
	return nil
}

// replaceDamaged also has the tombstones and markers counted again, because the tier may have removed more than the copy.
// lossy is set if the new objects may lack records.
func replaceDamaged(m *manifest.Manifest, o *manifest.Object, with []manifest.Object, lossy bool) error {
	if c, first, last := &m.Compaction, max(o.Base, m.LogStart), min(o.End, m.Compaction.CleanUpTo)-1; first <= last {
		c.Tombstones, c.Markers = c.Tombstones.Covering(first, last), c.Markers.Covering(first, last)
	}
	if lossy && o.Base < m.Compaction.CleanUpTo {
		rebuild.Disqualify(m, o.End)
	}
	return m.Replace([]manifest.ID{o.ID}, with, time.Now().UnixMilli())
}

// mayStandInLocked reports whether a doomed object begins in a live one that may be damaged. An earlier leader may have known that, so what
// it has written is verified first.
func (p *Partition) mayStandInLocked(t *term, m *manifest.Manifest, d manifest.Doomed) bool {
	rest := m.From(d.Base)
	if d.Page || d.Since == 0 || len(rest) == 0 || d.Base < rest[0].Base {
		return false
	}
	successor := rest[0].ID
	if p.suspectIndexLocked(successor) >= 0 {
		return true
	}
	if d.Since >= t.began.UnixMilli() || t.verifiedSuccessors[successor] {
		return false
	}
	t.nextSuccessor = &successor
	return true
}

func (p *Partition) nextSuccessor(t *term) *manifest.ID {
	p.mu.Lock()
	defer p.mu.Unlock()
	return t.nextSuccessor
}

// verifySuccessor does the verification that mayStandInLocked has asked for.
func (p *Partition) verifySuccessor() {
	t, m := p.term.Load(), p.Current()
	if t == nil || m == nil {
		return
	}
	id := p.nextSuccessor(t)
	if id == nil {
		return
	}
	var err error
	if o, live := m.Find(*id); live {
		err = bucket.Verify(t.ctx, p.m.o.Store, p.id, &o)
	}
	if bucket.Damaged(err) {
		p.ReportDamage(*id, err)
		err = nil
	}
	p.mu.Lock()
	t.nextSuccessor, t.verifiedSuccessors[*id] = nil, err == nil
	p.mu.Unlock()
	if err != nil {
		p.m.rareLog.Warn("replaced objects stay until their successor can be verified", zap.Stringer("partition", p.name), zap.Error(err))
		p.m.rounds.AddAt(p, time.Now().Add(p.m.o.Config().TaskInterval))
		return
	}
	p.Wake()
}
