package rebuild

import (
	"context"
	"slices"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/protocol/record"
)

// source is an object whose footer can be read.
type source struct {
	*object.Footer
	// snapshot is valid if hasSnapshot is set.
	snapshot    []byte
	hasSnapshot bool
	// from is the offset at which its batches may be used.
	from int64
	// replaced is set unless the object is live.
	replaced bool
	// damaged has the indexes of the blocks that could not be read.
	damaged map[int]bool
}

// openSource returns nil if the object is missing or its footer is damaged.
func openSource(ctx context.Context, store objectstore.Store, m *manifest.Manifest, o *manifest.Object) (*source, error) {
	s := &source{from: o.Base, damaged: map[int]bool{}}
	err := Confirm(func() (err error) {
		s.Footer, s.snapshot, err = bucket.ReadTail(ctx, store, m.Partition, o)
		return err
	})
	if s.hasSnapshot = err == nil; bucket.Damaged(err) {
		err = nil
	}
	if s.Footer == nil {
		s = nil
	}
	return s, err
}

// sources may overlap. The first one that has an offset intact is read.
type sources []*source

// piece is what one source has of the offsets up to end. If source is nil, none can read them.
type piece struct {
	source  *source
	batches []record.Batch
	end     int64
}

// visit passes the pieces of a range to a function in order, each with the offset at which it begins.
func (all sources) visit(ctx context.Context, store objectstore.Store, from, to int64, visit func(from int64, p piece) error) error {
	for from < to {
		p, err := all.read(ctx, store, from, to)
		if err == nil {
			err = visit(from, p)
		}
		if err != nil {
			return err
		}
		from = p.end
	}
	return nil
}

// read returns the piece that begins at from, which has at most one block.
func (all sources) read(ctx context.Context, store objectstore.Store, from, to int64) (piece, error) {
	for _, s := range all {
		i := s.Find(from)
		switch {
		case s.End <= from:
			continue
		case s.from > from:
			to = min(to, s.from)
			continue
		case i == len(s.Blocks):
			return piece{source: s, end: min(to, s.End)}, nil
		case s.Blocks[i].Base > from:
			return piece{source: s, end: min(to, s.Blocks[i].Base)}, nil
		}
		to = min(to, s.Blocks[i].End)
		if batches, err := s.readBlock(ctx, store, i, from, to); !s.damaged[i] {
			return piece{s, batches, to}, err
		}
	}
	return piece{end: to}, nil
}

// readBlock returns the batches of a block that end in a range, or notes that it is damaged.
func (s *source) readBlock(ctx context.Context, store objectstore.Store, i int, from, to int64) (batches []record.Batch, err error) {
	if s.damaged[i] {
		return nil, nil
	}
	var block []byte
	err = Confirm(func() error {
		return bucket.ReadBlocks(ctx, store, s.Footer, i, i+1, func(b []byte) error { block = slices.Clone(b); return nil })
	})
	if s.damaged[i] = bucket.Damaged(err); err != nil {
		return nil, err
	}
	for b, err := range record.Split(block) {
		if err != nil {
			return nil, err
		}
		if from < b.NextOffset() && b.NextOffset() <= to {
			batches = append(batches, b)
		}
	}
	return batches, nil
}
