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

// Range has the offsets from Base up to End.
type Range struct{ Base, End int64 }

// Salvaged is the result of Salvage.
type Salvaged struct {
	Objects []manifest.Object
	// Unreadable has the offsets of the damaged blocks, or all if the footer is damaged too.
	Unreadable []Range
}

// salvage is one call of Salvage.
type salvage struct {
	store objectstore.Store
	m     *manifest.Manifest
	name  Namer
	// time is the timestamp of the batches that it makes up.
	time int64
	// next, builder and content describe the object that is being built, which has the offsets below at.
	next    object.Description
	builder object.Builder
	content []byte
	at      int64
	written []manifest.Object
}

// Salvage writes the objects that replace a damaged or missing one of m up to the offset end. They have its intact blocks, and for the
// others what spare has, which may be nil. They also have the abort markers that a footer places in the rest: without those, consumers would
// skip the producers' later records too.
func Salvage(
	ctx context.Context, store objectstore.Store, m *manifest.Manifest, lost *manifest.Object, end int64, spare Spare, name Namer,
) (result Salvaged, err error) {
	s := &salvage{store: store, m: m, name: name, time: lost.Newest(), at: lost.Base}
	s.next = object.Description{Partition: m.Partition, ID: lost.ID, Written: lost.Written}
	footer, snapshot, err := s.readTail(ctx, lost)
	if err != nil {
		return result, err
	}
	if s.next.Aborted = footer.Aborted; footer.End == 0 {
		result.Unreadable = []Range{{lost.Base, lost.End}}
	}
	if before := m.From(lost.Base - 1); footer.End == 0 && before[0].End == lost.Base {
		previous, _, err := s.readTail(ctx, &before[0])
		if err != nil {
			return result, err
		}
		s.next.Aborted = previous.Aborted
	}
	lists.SortFunc(s.next.Aborted, func(a, b object.Aborted) int { return cmp.Compare(a.LastOffset, b.LastOffset) })
	for i := 0; i < len(footer.Blocks) && footer.Blocks[i].Base < end; i++ {
		var block []byte
		err := Confirm(func() error {
			return bucket.ReadBlocks(ctx, store, footer, i, i+1, func(b []byte) error { block = slices.Clone(b); return nil })
		})
		at := footer.Blocks[i]
		if bucket.Damaged(err) {
			result.Unreadable = append(result.Unreadable, Range{at.Base, at.End})
		}
		switch {
		case err == nil:
			err = s.addBlock(ctx, block, end)
		case bucket.Damaged(err) && spare != nil:
			err = spare(at.Base, at.End, func(b record.Batch) error { return s.addBlock(ctx, b, end) })
		case bucket.Damaged(err):
			continue
		}
		if err != nil {
			return result, err
		}
	}
	if err := s.reach(end); err != nil {
		return result, err
	}
	if end == lost.End {
		s.next.Snapshot = snapshot
	}
	err = s.close(ctx)
	result.Objects = s.written
	return result, err
}

// readTail returns an empty footer, or a snapshot without producers, in the place of a damaged one.
func (s *salvage) readTail(ctx context.Context, o *manifest.Object) (footer *object.Footer, snapshot []byte, err error) {
	err = Confirm(func() (err error) {
		footer, snapshot, err = bucket.ReadTail(ctx, s.store, s.m.Partition, o)
		return err
	})
	if bucket.Damaged(err) {
		return cmp.Or(footer, &object.Footer{}), new(producer.State).AppendSnapshot(nil), nil
	}
	return footer, snapshot, err
}

func (s *salvage) addBlock(ctx context.Context, block []byte, end int64) error {
	first := true
	for b, err := range record.Split(block) {
		if err != nil || b.NextOffset() > end {
			return err
		}
		if len(s.content) >= salvageBytes {
			err = s.close(ctx)
		}
		if first && err == nil {
			first, err = false, s.addMarkers(b.BaseOffset())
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
	entry.Flags |= manifest.GivenUp
	s.written, s.builder, s.content, s.next.ID = append(s.written, entry), object.Builder{}, nil, manifest.ID{Base: s.at}
	return bucket.Verify(ctx, s.store, s.m.Partition, &entry)
}
