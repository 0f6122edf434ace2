package rebuild

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/protocol/record"
)

// The objects that a merge or a compaction has replaced stay in the store for a grace period. If the new object is lost meanwhile, they
// still have its records, along with those that compaction has removed since.

const (
	// maxClockSkew allows for the clocks of two leaders, one of which has replaced an object and the other has finished the pass.
	maxClockSkew = time.Minute
	// mapBytes and mapLoad bound the map of the keys that have been compacted since.
	mapBytes, mapLoad = 256 << 20, 0.9
)

// Predecessors are the replaced objects that may stand in for a lost one. One goroutine may use them at a time.
type Predecessors struct {
	store objectstore.Store
	m     *manifest.Manifest
	lost  *manifest.Object
	// sources has the newest first, and may include those of later objects.
	sources sources
	// dirtyFrom is the offset below which all sources are compacted. filter compacts them as far as the tier is (rebuild.RB5).
	dirtyFrom int64
	filter    *cleaner.Filter
}

// FindPredecessors returns nil if a live object of m has none. The tier must not have removed a tombstone from removedBelow on.
func FindPredecessors(
	ctx context.Context, store objectstore.Store, m *manifest.Manifest, lost *manifest.Object, removedBelow int64, cfg *config.Topic,
) (*Predecessors, error) {
	p := &Predecessors{store: store, m: m, lost: lost, dirtyFrom: m.Compaction.CleanUpTo}
	for i, d := range slices.Backward(m.Doomed) {
		clean := max(cleanWhenReplaced(m, d), d.Base)
		if d.Page || endsBy(m.Doomed[i:], lost.Base) || d.Base >= max(lost.End, m.Compaction.CleanUpTo) || clean < removedBelow {
			continue
		}
		if d.Base < m.WholeFrom && clean == d.Base { // A leader may have replaced it because it lacked records.
			continue
		}
		if s, err := p.open(ctx, d); err != nil {
			return nil, err
		} else if s != nil {
			p.sources, p.dirtyFrom = append(p.sources, s), min(p.dirtyFrom, clean)
		}
	}
	if !slices.ContainsFunc(p.sources, func(s *source) bool { return s.from < lost.End }) {
		return nil, nil
	}
	if lost.Base >= m.Compaction.CleanUpTo {
		return p, nil
	}
	return p, p.mapKeys(ctx, cfg)
}

// endsBy reports whether the first object is known to end at an offset or below, because one swap dooms consecutive objects.
func endsBy(doomed []manifest.Doomed, offset int64) bool {
	return len(doomed) > 1 && doomed[1].Since == doomed[0].Since && doomed[0].Base < doomed[1].Base && doomed[1].Base <= offset
}

// cleanWhenReplaced returns how far the tier was compacted while an object was still live.
func cleanWhenReplaced(m *manifest.Manifest, d manifest.Doomed) (clean int64) {
	for _, s := range m.Compaction.Sifts {
		if s.Last > d.Since-maxClockSkew.Milliseconds() {
			break
		}
		clean = s.CleanUpTo
	}
	return clean
}

// Disqualify ends the grace of the replaced objects that begin below an offset, so that none is used again. Call it if records
// below there are lost: a tombstone for their values may be among those, and after the next pass nothing shows the gap.
func Disqualify(m *manifest.Manifest, below int64) {
	for i := range m.Doomed {
		if d := &m.Doomed[i]; !d.Page && d.Base < below {
			d.Since = 0
		}
	}
	slices.SortStableFunc(m.Doomed, func(a, b manifest.Doomed) int { return cmp.Compare(min(a.Since, 1), min(b.Since, 1)) })
}

// open returns nil for an object that is disqualified or of no use. A restore or a takeover may have given its offsets to other records.
func (p *Predecessors) open(ctx context.Context, d manifest.Doomed) (*source, error) {
	f, err := Identify(ctx, p.store, p.m.Partition, d.ID, d.Bytes)
	switch {
	case bucket.Damaged(err):
		return nil, nil
	case err != nil:
		return nil, err
	case f.End <= p.lost.Base, d.Since <= p.m.Restored.Time, f.DataBytes > 0 && f.LastEpoch() != p.m.EpochAt(f.LastOffset):
		return nil, nil
	}
	if aside, err := bucket.IsSetAside(ctx, p.store, p.m.Partition, d.ID); err != nil || aside {
		return nil, err
	}
	s, err := openSource(ctx, p.store, p.m, &f.Object)
	if s != nil {
		s.replaced = true
	}
	return s, err
}

// mapKeys reads what has been compacted since. An unreadable part may have a tombstone, so no source is used below it.
func (p *Predecessors) mapKeys(ctx context.Context, cfg *config.Topic) error {
	from, end := max(p.dirtyFrom, p.lost.Base), p.m.Compaction.CleanUpTo
	p.filter = cleaner.NewFilter(cleaner.FilterOptions{
		Config: cfg, From: from, End: end, Keys: end - from, MapBytes: mapBytes, LoadFactor: mapLoad, LastBatchEnd: p.m.End, DeletedBelow: p.m.LogStart,
	})
	var live sources
	for _, o := range p.m.From(from) {
		if o.Base >= end {
			break
		}
		if s, err := openSource(ctx, p.store, p.m, &o); err != nil {
			return err
		} else if s != nil && o.Flags&manifest.GivenUp == 0 {
			live = append(live, s)
		}
	}
	var usableFrom int64
	more := true
	err := append(live, p.sources...).visit(ctx, p.store, from, end, func(_ int64, piece piece) (err error) {
		if piece.source == nil {
			usableFrom = piece.end
			return nil
		}
		p.filter.SetAborted(piece.source.IndexEntries())
		for i := 0; i < len(piece.batches) && more && err == nil; i++ {
			more, err = p.filter.Map(piece.batches[i])
		}
		return err
	})
	if p.filter.EndMap() < end {
		usableFrom = end
	}
	for _, s := range p.sources {
		s.from = max(s.from, usableFrom)
	}
	return err
}

// Complete reports whether they have all that the lost object lacks.
func (p *Predecessors) Complete(ctx context.Context) (complete bool, err error) {
	own, err := openSource(ctx, p.store, p.m, p.lost)
	if err != nil {
		return false, err
	}
	complete = true
	err = p.after(own).visit(ctx, p.store, max(p.lost.Base, p.m.LogStart), p.lost.End, func(_ int64, piece piece) error {
		complete = complete && piece.source != nil
		return nil
	})
	return complete && err == nil, err
}

// after returns the sources behind the lost object itself. Both may be nil.
func (p *Predecessors) after(own *source) (all sources) {
	if own != nil {
		all = sources{own}
	}
	if p != nil {
		all = append(all, p.sources...)
	}
	return all
}

// compact returns what compaction has left of the batches of a piece.
func (p *Predecessors) compact(piece piece) (left []record.Batch, err error) {
	if !piece.source.replaced || p.filter == nil {
		return piece.batches, nil
	}
	p.filter.SetAborted(piece.source.IndexEntries())
	for _, b := range piece.batches {
		if b, err = p.filter.Append(nil, b); err != nil {
			return nil, err
		} else if len(b) > 0 {
			left = append(left, b)
		}
	}
	return left, nil
}
