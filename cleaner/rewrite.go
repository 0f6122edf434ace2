package cleaner

import (
	"context"
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// rewriting is a run of segments on its way to being replaced.
type rewriting struct {
	*pass
	new     []*segment.Segment
	changed bool // something differs from the old segments
}

// rewrite writes what remains of a run of segments and starts their swap. swaps.wait waits for it. An unchanged segment is not replaced.
func (p *pass) rewrite(ctx context.Context, old []*segment.Segment, sift func(*worker, *piece) error) error {
	w := &rewriting{pass: p, changed: len(old) > 1}
	err := w.write(ctx, old, sift)
	if err == nil {
		err = p.swaps.wait()
	}
	if err != nil || !w.changed {
		return errors.Join(err, p.log.Discard(w.new))
	}
	return p.swaps.begin(old, w.new)
}

func (w *rewriting) write(ctx context.Context, old []*segment.Segment, sift func(*worker, *piece) error) error {
	if err := w.begin(old[0].Base()); err != nil {
		return err
	}
	if err := w.run(old, w.reads(ctx), sift, func(x *piece) error { return w.append(ctx, &x.remains) }); err != nil {
		return fmt.Errorf("compaction: %w", err)
	}
	newest, err := old[len(old)-1].ModTime() // retention uses it for segments without timestamps
	if err != nil {
		return err
	}
	for _, s := range w.new {
		if err := s.SetModTime(newest); err != nil {
			return err
		}
	}
	return nil
}

func (w *rewriting) begin(base int64) error {
	s, err := w.log.CreateCleaned(base)
	if err == nil {
		w.new = append(w.new, s)
	}
	return err
}

// append writes what remains of a piece, and starts another segment if the current one is full. That can happen after the topic's settings
// have changed, or if the data compresses worse than before.
func (w *rewriting) append(ctx context.Context, r *remains) error {
	w.changed = w.changed || r.changed
	w.result.add(&r.retained)
	if r.transactional {
		w.result.TxnFreeUpTo = min(w.result.TxnFreeUpTo, r.firstTransactional)
	}
	if len(r.out) == 0 {
		return nil
	}
	cfg, s := w.log.Config(), w.new[len(w.new)-1]
	first, err := record.ParseHeader(r.out)
	if err != nil {
		return err
	}
	if s.Size() > 0 && (s.Size()+int64(len(r.out)) > int64(cfg.SegmentBytes) || !s.FitsOffset(first.LastOffset()) || s.IndexFull(cfg.SegmentIndexBytes)) {
		if err := w.begin(first.BaseOffset); err != nil {
			return err
		}
		s = w.new[len(w.new)-1]
	}
	if err := s.Append(r.out, cfg.IndexIntervalBytes); err != nil {
		return err
	}
	for _, a := range r.aborted {
		s.AddAborted(a)
	}
	if w.changed && w.GivingWay != nil {
		if err := s.WriteBack(func(int) bool { return w.GivingWay() }); err != nil {
			return err
		}
	}
	w.result.BytesWritten += int64(len(r.out))
	return w.Throttle(ctx, len(r.out))
}
