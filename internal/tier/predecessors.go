package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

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
		return errors.Join(requireNotCompactedSince(before, m, o), replaceDamaged(m, o, with))
	})
}

func requireNotCompactedSince(before, m *manifest.Manifest, o *manifest.Object) error {
	if clean := m.Compaction.CleanUpTo; o.Base < clean && before.Compaction.CleanUpTo != clean {
		return fmt.Errorf("%w: %s was compacted during its repair", manifest.ErrStale, o.ID)
	}
	return nil
}

// replaceDamaged also has the tombstones and markers counted again, because the tier may have removed more than the copy.
func replaceDamaged(m *manifest.Manifest, o *manifest.Object, with []manifest.Object) error {
	if c, first, last := &m.Compaction, max(o.Base, m.LogStart), min(o.End, m.Compaction.CleanUpTo)-1; first <= last {
		c.Tombstones, c.Markers = c.Tombstones.Covering(first, last), c.Markers.Covering(first, last)
	}
	return m.Replace([]manifest.ID{o.ID}, with, time.Now().UnixMilli())
}

// mayStandInLocked reports whether a doomed object begins in a live one that may be damaged.
func (p *Partition) mayStandInLocked(m *manifest.Manifest, d manifest.Doomed) bool {
	return !d.Page && slices.ContainsFunc(p.mu.suspects, func(s suspect) bool {
		o, live := m.Find(s.id)
		return live && o.Base <= d.Base && d.Base < o.End
	})
}
