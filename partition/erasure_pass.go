package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/storage/erasing"
	"github.com/kbroker/kbroker/internal/storage/segwriter"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// erasure is the progress of a log's erasure, together with the pass that raises it.
type erasure struct {
	*erasureState
	p *Partition
}

// Erasure returns the operations for erasing single records. Only Pass blocks.
func (p *Partition) Erasure() erasure { return erasure{&p.erasure, p} }

// erasurePass removes selected records from the segments of a log.
type erasurePass struct {
	erasing.Pass
	p          *Partition
	room       func(n int) error
	generation uint64
	// trusted is the progress below which the pass does not search.
	trusted erased.Progress
	result  erasing.Result
}

// Pass reads the selected batches that the progress does not cover, and replaces each segment that still has such a record. Appends and
// reads go on, but no other rewriting may run. The log start must be durable up to o.Below. room may refuse to write n more bytes.
//
// A segment that fails does not keep the records in the others, but the progress stays. seglog.ErrChanged means that the log has changed.
func (e erasure) Pass(ctx context.Context, o erasing.Pass, room func(n int) error) (erasing.Result, error) {
	p := e.p
	p.changing.Lock() // A change that has been counted is complete then.
	refills, done := e.Refills(), p.erasure.load()
	w := &erasurePass{Pass: o, p: p, room: room, generation: p.Generation(), trusted: o.Trusted(done.progress)}
	bounds := p.Offsets()
	segs := p.Segments() // These come after the bounds, because an append may roll.
	p.changing.Unlock()

	w.Below = min(w.Below, bounds.LogStart)
	var failure error
	for i, s := range segs {
		end := bounds.LogEnd
		if i+1 < len(segs) {
			end = segs[i+1].Base()
		}
		err := w.erase(ctx, s, end)
		if e.Refills() != refills {
			return w.result, fmt.Errorf("%s: %w", p.log.name(), seglog.ErrChanged)
		}
		if stopped := cmp.Or(p.Err(), ctx.Err()); stopped != nil {
			return w.result, stopped
		}
		if end > p.FirstSegmentBase() { // Otherwise retention has dropped it meanwhile.
			failure = cmp.Or(failure, err)
		}
	}
	if failure != nil && o.Reread { // It may have found a record that the progress denies.
		failure = errors.Join(failure, w.finish(refills, erasureDone{}))
	}
	if failure != nil {
		return w.result, failure
	}
	return w.result, w.finish(refills, erasureDone{o.List.After(done.progress, bounds.LogEnd), max(done.emptiedBelow, w.Below)})
}

// finish records the pass, unless a change has overtaken it. If the manifest cannot be written, the next start repeats the search.
func (w *erasurePass) finish(refills int64, done erasureDone) error {
	p := w.p
	p.changing.Lock()
	defer p.changing.Unlock()
	if p.erasure.Refills() != refills {
		return fmt.Errorf("%s: %w", p.log.name(), seglog.ErrChanged)
	}
	before := p.erasure.Progress()
	p.erasure.store(done)
	if done.progress != before {
		p.manifest.markDue()
		p.manifest.update()
	}
	return p.Err()
}

// erase handles one segment, which ends at an offset.
func (w *erasurePass) erase(ctx context.Context, s *segment.Segment, end int64) error {
	found, err := w.search(ctx, s, end)
	if !found && err == nil {
		return nil
	}
	if err == nil && len(w.p.holes.in(s.Base(), end)) == 0 {
		if err = w.rewrite(ctx, s); err == nil {
			return nil
		}
	}
	if damage := w.p.holes.in(s.Base(), end); len(damage) > 0 { // The reads may just have found it.
		return &DamageError{damage[0]}
	}
	return cmp.Or(err, seglog.ErrChanged)
}

// search reports whether a segment has a selected record, or a hole that may hide one.
func (w *erasurePass) search(ctx context.Context, s *segment.Segment, end int64) (found bool, err error) {
	var searchedTo int64
	for from, to := range w.Due(w.trusted, s.Base(), end) {
		if to > searchedTo {
			found, searchedTo, err = w.searchRange(ctx, s, max(from, searchedTo), to)
		}
		if found || slices.ContainsFunc(s.Holes(), func(h segment.Hole) bool { return h.From < to && from < h.To }) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// searchRange also returns the end of the last batch that it has seen.
func (w *erasurePass) searchRange(ctx context.Context, s *segment.Segment, from, to int64) (found bool, next int64, err error) {
	first, ok, err := s.Find(from)
	if err != nil || !ok {
		return false, to, err
	}
	var b record.Batch
	walkErr := s.Headers(first.Pos, func(f segment.Found) bool {
		next = f.Header.LastOffset() + 1
		if f.Header.Size() > record.HeaderSize {
			if b, err = s.ReadBatch(f, b[:0]); err == nil {
				found, err = w.FoundIn(b)
			}
		}
		w.result.BytesRead += f.Header.Size()
		err = cmp.Or(err, w.Throttle(ctx, int(f.Header.Size())))
		return next < to && !found && err == nil
	})
	return found, next, cmp.Or(err, walkErr)
}

func (w *erasurePass) rewrite(ctx context.Context, old *segment.Segment) error {
	p := w.p
	if err := w.room(int(old.Size())); err != nil {
		return fmt.Errorf("a copy of %s needs %d bytes: %w", old.LogPath(), old.Size(), err)
	}
	if old == p.log.Active() {
		if _, err := p.Roll(); err != nil {
			return err
		}
		_ = p.Flush() // Syncs of new records wait for a roll, so it must not last as long as the copy. replace tries again.
	}
	out, rewriter := segwriter.New(p), erasing.NewRewriter(p.Config())
	out.SegmentBytes = math.MaxInt32 // The segment keeps its bounds, so retention and uploads see no change.
	out.BeforeWrite = func(n int) error {
		w.result.BytesWritten += int64(n)
		return cmp.Or(w.Throttle(ctx, n), w.room(n))
	}
	err := copyFrom(old, old.Base(), 0, out, func(b record.Batch) (record.Batch, error) {
		w.result.BytesRead += int64(len(b))
		if err := w.Throttle(ctx, len(b)); err != nil {
			return nil, err
		}
		return rewriter.Strip(b, w.Selection)
	})
	if err == nil {
		err = p.By(removal.Erasure()).replace(&swap{generation: w.generation, old: []*segment.Segment{old}, new: out.Segments(), erases: true})
	}
	if err != nil {
		return errors.Join(err, out.Discard())
	}
	w.result.Rewritten++
	p.RemoveDropped() // The old file has the records, and a pass over many segments needs its space.
	return nil
}
