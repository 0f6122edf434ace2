package rebuild

import (
	"cmp"
	"context"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/protocol/record"
)

// salvageBytes is the size at which a new object is closed, because it is built in memory.
const salvageBytes = 64 << 20

// Namer returns an unused name for an object that begins at base, and its lineage.
type Namer func(base int64) (manifest.ID, *object.Lineage, error)

// Spare passes the batches that another copy has of a range of offsets to add.
type Spare func(from, to int64, add func(record.Batch) error) error

// Copies stand in for what an object lacks, in this order. Each may be nil.
type Copies struct {
	Predecessors *Predecessors
	Spare        Spare
}

// Range has the offsets from Base up to End.
type Range struct{ Base, End int64 }

// Salvaged is the result of Salvage.
type Salvaged struct {
	Objects []manifest.Object
	// Unreadable has the offsets that neither the object nor a predecessor has, except for ranges below the log start.
	Unreadable []Range
}

// salvage is one call of Salvage.
type salvage struct {
	store objectstore.Store
	m     *manifest.Manifest
	name  Namer
	Copies
	Salvaged
	// own is the lost object, and current the source that was read last. Both may be nil.
	own, current *source
	// time is the timestamp of the batches that it makes up.
	time int64
	// next, builder and content describe the object that is being built, which has the offsets below at.
	next    object.Description
	builder object.Builder
	content []byte
	at      int64
}

// Salvage writes the objects that replace a damaged or missing one of m up to the offset end. They have its intact blocks, and for the
// others what the copies have. They also have the abort markers that a footer places in the rest: without those, consumers would
// skip the producers' later records too.
func Salvage(
	ctx context.Context, store objectstore.Store, m *manifest.Manifest, lost *manifest.Object, end int64, copies Copies, name Namer,
) (_ Salvaged, err error) {
	s := &salvage{store: store, m: m, name: name, Copies: copies, time: lost.Newest(), at: lost.Base}
	s.next = object.Description{Partition: m.Partition, ID: lost.ID, Written: lost.Written}
	if s.own, err = openSource(ctx, store, m, lost); err != nil {
		return Salvaged{}, err
	}
	if before := m.From(lost.Base - 1); s.own == nil && before[0].End == lost.Base {
		previous, err := openSource(ctx, store, m, &before[0])
		if err == nil {
			err = s.use(ctx, previous, lost.Base)
		}
		if err != nil {
			return Salvaged{}, err
		}
	}
	err = copies.Predecessors.after(s.own).visit(ctx, store, lost.Base, end, func(from int64, p piece) error { return s.addPiece(ctx, from, p) })
	if err == nil {
		err = s.finish(ctx, lost, end)
	}
	return s.Salvaged, err
}

func (s *salvage) addPiece(ctx context.Context, from int64, p piece) error {
	if err := s.use(ctx, cmp.Or(p.source, s.own), from); err != nil {
		return err
	}
	if p.source != nil {
		batches, err := s.Predecessors.compact(p)
		return cmp.Or(err, s.addBatches(ctx, batches))
	}
	if p.end > s.m.LogStart {
		s.Unreadable = append(s.Unreadable, Range{from, p.end})
	}
	if s.Spare == nil {
		return nil
	}
	return s.Spare(from, p.end, func(b record.Batch) error {
		if b.NextOffset() > p.end {
			return nil
		}
		return s.addBatches(ctx, []record.Batch{b})
	})
}

// use begins another object if the source changes at an offset, because the aborted transactions of a footer hold only for its own
// batches. It ignores nil.
func (s *salvage) use(ctx context.Context, next *source, at int64) error {
	if next == nil || next == s.current {
		return nil
	}
	if at > s.next.ID.Base {
		if err := s.addMarkers(at); err != nil {
			return err
		}
		s.at = at
		s.next.Snapshot, _ = s.snapshotAt(at)
		if err := s.close(ctx); err != nil {
			return err
		}
	}
	s.current, s.next.Aborted = next, slices.Clone(next.Aborted)
	lists.SortFunc(s.next.Aborted, func(a, b object.Aborted) int { return cmp.Compare(a.LastOffset, b.LastOffset) })
	return nil
}

// snapshotAt returns the producer snapshot of a source that ends at an offset.
func (s *salvage) snapshotAt(end int64) (snapshot []byte, found bool) {
	for _, from := range s.Predecessors.after(s.own) {
		if from.End == end && from.hasSnapshot {
			return from.snapshot, true
		}
	}
	return nil, false
}

// finish closes the last object. Unless predecessors have made up for all that was lost, the objects are marked as given up.
func (s *salvage) finish(ctx context.Context, lost *manifest.Object, end int64) error {
	snapshot, found := s.snapshotAt(end)
	if !found && end == lost.End {
		snapshot = new(producer.State).AppendSnapshot(nil)
	}
	whole := s.Predecessors != nil && len(s.Unreadable) == 0 && (found || end < lost.End)
	if !whole {
		if err := s.reach(end); err != nil {
			return err
		}
	}
	s.at, s.next.Snapshot = end, snapshot
	err := s.close(ctx)
	for i := 0; i < len(s.Objects) && !whole; i++ {
		s.Objects[i].Flags |= manifest.GivenUp
	}
	return err
}

func (s *salvage) addBatches(ctx context.Context, batches []record.Batch) (err error) {
	for i, b := range batches {
		if len(s.content) >= salvageBytes {
			err = s.close(ctx)
		}
		if i == 0 && err == nil {
			err = s.addMarkers(b.BaseOffset())
		}
		if err := cmp.Or(err, s.add(b)); err != nil {
			return err
		}
	}
	return nil
}

func (s *salvage) add(b record.Batch) error {
	s.content, s.at = append(s.content, b...), b.NextOffset()
	return s.builder.Add(b)
}

func (s *salvage) addAt(offset int64, b record.Batch) error {
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(s.m.EpochAt(offset))
	return s.add(b)
}

func (s *salvage) addMarkers(below int64) error {
	for _, a := range s.next.Aborted {
		if a.LastOffset >= s.at && a.LastOffset < below {
			if err := s.addAt(a.LastOffset, record.EndTxnMarker(a.ProducerID, 0, 0, false, s.time)); err != nil {
				return err
			}
		}
	}
	return nil
}

// reach ends the range with an empty batch, so that the position of a consumer passes the hole even if no record follows.
func (s *salvage) reach(end int64) error {
	if err := s.addMarkers(end); err != nil || s.at == end {
		return err
	}
	b, err := object.EmptyBatch(end-1, s.m.EpochAt(end-1), s.time)
	if err != nil {
		return err
	}
	return s.add(b)
}

func (s *salvage) close(ctx context.Context) (err error) {
	if s.next.ID, s.next.Lineage, err = s.name(s.next.ID.Base); err != nil {
		return err
	}
	s.next.End = s.at
	entry, tail, err := s.builder.Finish(s.next)
	if err != nil {
		return err
	}
	if err := bucket.Put(ctx, s.store, s.m.Partition, entry.ID, objectstore.Bytes(append(s.content, tail...))); err != nil {
		return err
	}
	s.Objects, s.builder, s.content = append(s.Objects, entry), object.Builder{}, nil
	s.next.ID, s.next.Snapshot = manifest.ID{Base: s.at}, nil
	return bucket.Verify(ctx, s.store, s.m.Partition, &entry)
}
