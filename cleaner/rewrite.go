package cleaner

import (
	"context"
	"errors"

	"github.com/kbroker/kbroker/internal/base/segwriter"
	"github.com/kbroker/kbroker/partition/segment"
)

// replacement is what remains of a group of segments, written to new ones that are not in the log yet.
type replacement struct {
	old, new []*segment.Segment
	// changed is set if something differs from the old segments.
	changed  bool
	retained Retained
}

// rewrite writes what remains of a group. It leaves no file behind if it fails.
func (p *pass) rewrite(ctx context.Context, old []*segment.Segment, sift func(*worker, *piece) error) (replacement, error) {
	r, w := replacement{old: old, changed: len(old) > 1}, segwriter.New(p.log)
	err := w.Begin(old[0].Base())
	if err == nil {
		err = p.run(old, p.reads(ctx), sift, func(x *piece) error { return p.write(ctx, &r, w, &x.remains) })
	}
	if err == nil {
		err = w.Finish(old[len(old)-1])
	}
	if err != nil {
		return replacement{}, errors.Join(err, w.Discard())
	}
	r.new = w.Segments()
	return r, nil
}

// write appends what remains of a piece.
func (p *pass) write(ctx context.Context, r *replacement, w *segwriter.Writer, x *remains) error {
	r.changed = r.changed || x.changed
	r.retained.add(&x.retained)
	if x.transactional {
		p.result.TxnFreeUpTo = min(p.result.TxnFreeUpTo, x.firstTransactional)
	}
	if err := w.Write(x.out); err != nil || len(x.out) == 0 {
		return err
	}
	for _, a := range x.aborted {
		w.Current().AddAborted(a)
	}
	if r.changed && p.GivingWay != nil {
		if err := w.Current().WriteBack(func(int) bool { return p.GivingWay() }); err != nil {
			return err
		}
	}
	p.result.BytesWritten += int64(len(x.out))
	return p.Throttle(ctx, len(x.out))
}
