package cleaner

import (
	"context"
	"errors"
	"slices"

	"github.com/kbroker/kbroker/internal/storage/erasing"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// FollowerLog is a log that a Comparison can work on; *partition.Partition is one.
type FollowerLog interface {
	Log
	Roll() (base int64, err error)
}

// editor rewrites single segments of a follower's log. It borrows the writing and swapping of a sequential pass, but none of its rules.
type editor struct {
	log  FollowerLog
	pass *pass
}

// newEditor returns an editor that calls keepUp often. The caller must close it.
func newEditor(l FollowerLog, keepUp func(context.Context) error) editor {
	throttle := func(ctx context.Context, _ int) error { return errors.Join(ctx.Err(), keepUp(ctx)) }
	p := &pass{log: l, settings: Settings{Throttle: throttle}, rules: rules{config: l.Config}, generation: l.Generation(), pipeline: newPipeline(0)}
	return editor{log: l, pass: p}
}

func (e editor) close() { e.pass.close() }

// batchEdit appends what is left of a batch to dst.
type batchEdit func(dst []byte, b record.Batch, w *record.Rewriter) ([]byte, error)

func keepBatch(dst []byte, b record.Batch, _ *record.Rewriter) ([]byte, error) {
	return append(dst, b...), nil
}

// edit replaces a segment. aborted is its new index of aborted transactions.
func (e editor) edit(ctx context.Context, s *segment.Segment, aborted abortedTxns, change batchEdit) error {
	if segs := e.log.Segments(); s == segs[len(segs)-1] {
		if _, err := e.log.Roll(); err != nil {
			return err
		}
	}
	r, err := e.pass.rewrite(ctx, []*segment.Segment{s}, func(w *worker, x *piece) error {
		x.left.reset()
		x.left.changed = true
		_, err := x.input.Each(func(b record.Batch, _ int64) (err error) {
			if a, ok := aborted.endedBy(b.ProducerID(), b.BaseOffset()); ok {
				x.left.aborted = append(x.left.aborted, a)
			}
			x.left.out, err = change(x.left.out, b, w.records)
			return err
		})
		return err
	})
	if err != nil {
		return err
	}
	return e.pass.settle(swap{r}, e.pass.replace(ctx, swap{r}))
}

// prune carries out the changes that a comparison has decided, in offset order (cleaner.C7). Other segments are not touched.
func (r *rereading) prune(ctx context.Context) error {
	for len(r.state.Changes) > 0 {
		segs := r.log.Segments()
		i := firstReaching(segs, r.state.Changes[0].Base)
		aborted, err := loadAborted(segs[i : i+1])
		if err != nil {
			return err
		}
		end := nextBase(segs, i, r.state.Next)
		if err := r.editor.edit(ctx, segs[i], aborted, r.applyChange); err != nil {
			return err
		}
		changes, _ := slices.BinarySearchFunc(r.state.Changes, end, compareChange)
		records, _ := slices.BinarySearch(r.state.Removals, end)
		r.state.Changes, r.state.Removals = r.state.Changes[max(changes, 1):], r.state.Removals[records:]
		r.state.RecordsRemoved += int64(records)
	}
	r.state.Changes, r.state.Removals = nil, nil
	return nil
}

// applyChange appends what is left of a batch. After a crash it may meet a batch that it has already changed.
func (r *rereading) applyChange(dst []byte, b record.Batch, w *record.Rewriter) ([]byte, error) {
	i, listed := slices.BinarySearchFunc(r.state.Changes, b.BaseOffset(), compareChange)
	if !listed {
		return append(dst, b...), nil
	}
	change := r.state.Changes[i]
	if change.Drop {
		return dst, nil
	}
	if b.Count() == 0 {
		return record.AppendRemnant(dst, b, change.ClearTransactional), nil
	}
	err := w.Scan(b, func(records []record.Outline) {
		for i := range records {
			if _, removed := slices.BinarySearch(r.state.Removals, records[i].Offset); !removed {
				w.Keep(&records[i])
			}
		}
	})
	if err != nil {
		return dst, err
	}
	return w.Finish(dst, record.RewriteOptions{ClearTransactional: change.ClearTransactional, Level: erasing.Level(r.log.Config(), b.Codec())})
}

// CorrectAborted follows the last reading of a Comparison. Behind a gap, the index of aborted transactions may have taken an earlier
// transaction for a part of a later one. Nothing may append until the caller has reloaded the log's producers.
func CorrectAborted(ctx context.Context, l FollowerLog, firstGap int64) error {
	segs := l.Segments()
	behindGap, err := loadAborted(segs[firstReaching(segs, firstGap):])
	if err != nil || len(behindGap) == 0 {
		return err
	}
	e := newEditor(l, func(context.Context) error { return nil })
	defer e.close()
	open := map[int64]int64{}
	for _, s := range segs {
		aborted, changed, err := correctedIndex(s, open, firstGap)
		if err == nil && changed {
			err = e.edit(ctx, s, aborted, keepBatch)
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// correctedIndex returns the aborted transactions that end in a segment. open holds the first offset of each producer's open
// transaction, and is advanced to the end of the segment.
func correctedIndex(s *segment.Segment, open map[int64]int64, firstGap int64) (index abortedTxns, changed bool, err error) {
	listed, err := loadAborted([]*segment.Segment{s})
	if err != nil {
		return nil, false, err
	}
	index = abortedTxns{}
	err = s.Headers(0, func(f segment.Found) bool {
		h := &f.Header
		first, isOpen := open[h.ProducerID]
		if !h.IsControl() && h.IsTransactional() && !isOpen {
			open[h.ProducerID] = h.BaseOffset
		}
		if !h.IsControl() || h.Count == 0 {
			return true
		}
		delete(open, h.ProducerID)
		a, aborted := listed.endedBy(h.ProducerID, h.BaseOffset)
		if aborted && h.BaseOffset >= firstGap {
			changed = changed || !isOpen || a.FirstOffset != first
			a.FirstOffset, aborted = first, isOpen
		}
		if aborted {
			index[h.ProducerID] = append(index[h.ProducerID], a)
		}
		return true
	})
	return index, changed, err
}
