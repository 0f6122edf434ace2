package partition

import (
	"context"
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/storage/segwriter"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// repair is the rewriting of one damaged segment. Say that segment 0 has a hole at offsets 40 to 49. Its good batches and those of another
// replica go into a new segment (repair_source.go). Then all that was derived without 40 to 49 is corrected (repair_producers.go), and only
// then does the swap close the hole. In the other order, a crash in between would leave a healthy log that shows aborted records.
//
// The damaged file leaves the log like any replaced segment, and is removed after file.delete.delay.ms. Its bad bytes are kept only if a part
// of their hole stays (keptbytes.go).
type repair struct {
	RepairOptions
	p          *Partition
	want       offsetRange
	generation uint64
	old        *segment.Segment
	end        int64 // of the old segment

	new *segwriter.Writer
	// fetched counts the source's bytes, and lastFetched those of its last answer.
	fetched, lastFetched int64
	producers            *producer.State
	snapshots            []snapshot // what the snapshots after the damage should be, in order
	epoch                int32      // of the last batch
	// imported are the epochs of the source's batches, and epochsDiffer is set if the log has others on record.
	imported     epoch.Cache
	epochsDiffer bool
	lastGap      int64 // the end of the last gap in the source's batches
	// repaired is set once the source has answered for some offsets, and holeStays once the new segments have a hole.
	repaired, holeStays bool
	lost                error // why the last hole in want stays
}

type snapshot struct {
	offset int64
	data   []byte
}

// Repair replaces the damage from d.From to d.To, which may be any part of one entry of Damage, by the batches of another replica.
// It verifies their checksums, offsets and leader epochs, writes a new segment beside the damaged one, brings transaction indexes and
// producers up to date, and swaps the segments as the cleaner does. Until then, and after any error or crash, the damaged file is
// untouched. Appends and reads go on, but no other rewriting may run, and a Flush should follow.
//
// Unreadable damage is first read again, and the source is asked only for what still fails.
//
// The source may be compacted less than this log. The caller must therefore lower the progress of compaction to d.From first. Otherwise
// the repair could bring k=old back at an offset that counts as clean, and k would have it again once its tombstone has gone.
//
// A *RefusedError is about the source's batches, and a *DamageError means that the source had none of the offsets. seglog.ErrChanged
// means that the log or its damage has changed.
func (p *Partition) Repair(ctx context.Context, d Damage, o RepairOptions) error {
	for want := (offsetRange{d.From, d.To}); ; {
		r := &repair{RepairOptions: o, p: p, want: want, generation: p.Generation(), epoch: model.NoEpoch, new: segwriter.New(p)}
		if o.Pace != nil {
			r.new.BeforeWrite = func(n int) error { return o.Pace(ctx, n) }
		}
		if err := r.run(ctx); err != nil {
			return fmt.Errorf("%s: repair of offsets %d to %d: %w", p.log.name(), want.from, want.to-1, errors.Join(err, r.new.Discard()))
		}
		if want.from = r.want.to; want.from >= want.to {
			return nil
		}
	}
}

// run repairs want, or lowers its end and repairs that much.
func (r *repair) run(ctx context.Context) error {
	p := r.p
	err := r.sealDamaged()
	if err == nil && r.Room != nil {
		err = r.Room(r.old.Size())
	}
	if err == nil {
		err = r.rewrite(ctx)
	}
	if err == nil {
		err = p.log.Finish(r.new.Segments())
	}
	if err == nil {
		err = r.correctFrom(ctx, r.end)
	}
	if err == nil {
		err = r.swap()
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, segment.ErrSync) {
		return p.log.fail(err)
	}
	if r.old != nil && (r.old.Retired() || p.Generation() != r.generation) && p.Err() == nil {
		err = seglog.ErrChanged
	}
	return err
}

// sealDamaged finds the damaged segment, and rolls it if it is the active one, because the copy would miss what is appended meanwhile.
func (r *repair) sealDamaged() error {
	p := r.p
	damage := p.holes.in(r.want.from, r.want.to)
	if len(damage) == 0 {
		return errors.Join(p.Err(), seglog.ErrChanged)
	}
	r.want.from = max(r.want.from, damage[0].From)
	if r.old = p.log.From(r.want.from)[0]; r.old == p.log.Active() {
		if _, err := p.Roll(); err != nil {
			return err
		}
	}
	return p.Flush() // The manifest of the swap lists only synced segments.
}

// rewrite copies the good batches of the old segment to new ones, with those of the source between them.
func (r *repair) rewrite(ctx context.Context) (err error) {
	p := r.p
	checker := r.old.NewChecker()
	x, ok := p.holes.expect(r.old)
	if !ok || r.old == p.log.Active() {
		return seglog.ErrChanged
	}
	p.withEpochs()(&x)
	r.end = x.End
	if r.producers, err = p.history.producersAt(r.old.Base()); err != nil {
		return err
	}
	if err := r.new.Begin(r.old.Base()); err != nil {
		return err
	}
	retried, retries := unreadableAt(r.old, r.want.from)
	if retries {
		checker.Retry(retried)
	}
	reread := false
	_, err = checker.Run(nil, x, segment.Visitor{
		Batch: func(b record.Batch, pos int64) error {
			reread = reread || (retries && retried.Pos <= pos && pos < retried.End)
			return errors.Join(ctx.Err(), r.add(b))
		},
		Hole: func(h segment.Hole, known bool) error {
			// Say that the copy finds offset 70 bad too. That is recorded first, so that the caller hears of it, and the next attempt knows it.
			if !known && (!retries || h.Pos < retried.Pos || h.End > retried.End) {
				return errors.Join(seglog.ErrChanged, r.old.Examine(nil, p.withEpochs()))
			}
			return r.fill(ctx, h, x.Start)
		},
	})
	if err != nil {
		return err
	}
	if !r.repaired && !reread { // The copy is no better than the old segment.
		return errors.Join(r.lost, ctx.Err())
	}
	return r.new.Finish(r.old)
}

// add appends a batch. Lost segments show as one hole, so it begins a new segment where an append would.
func (r *repair) add(b record.Batch) error {
	before := r.new.Current()
	err := r.new.Add(b)
	if err == nil && r.new.Current() != before {
		err = r.snapshotAtBase(b.BaseOffset())
	}
	if err != nil {
		return err
	}
	r.epoch = b.LeaderEpoch()
	r.producers.AdvanceTo(r.p.HighWatermark())
	return applyBatch(r.producers, b, r.new.Current())
}

// snapshotAtBase notes the snapshot for the base of a new segment, from which its transaction index follows. But say that 40 to 49 stay lost.
// The replay has then missed their markers, and a snapshot that was taken at 100 before the damage has not. So the replay goes on from that.
func (r *repair) snapshotAtBase(base int64) error {
	if !r.holeStays {
		r.snapshots = append(r.snapshots, snapshot{base, r.producers.AppendSnapshot(nil)})
		return nil
	}
	saved, err := r.p.snapshots.at(base)
	if saved != nil {
		r.producers = saved
	}
	return err
}

// fill appends what the source has for a hole, and keeps a hole for the rest. Offsets below the log start become a gap, because they are
// deleted, and no replica need have them.
func (r *repair) fill(ctx context.Context, h segment.Hole, start int64) error {
	if h.From < start {
		r.lastGap = max(r.lastGap, min(h.To, start))
	}
	at, whole := max(h.From, start), true
	for at < h.To {
		next, stays := h.To, true
		switch {
		case at < r.want.from:
			next = min(next, r.want.from)
		case at < r.want.to && r.hasEnough(h):
			r.want.to = at // The rest gets a segment of its own, so that the next step does not copy this one again.
			if err := errors.Join(r.new.Begin(at), r.snapshotAtBase(at)); err != nil {
				return err
			}
		case at < r.want.to:
			var err error
			if next, stays, err = r.fetch(ctx, at, h); err != nil {
				return err
			}
		}
		if stays {
			whole = false
			r.keepHole(segment.Hole{From: at, To: next, Cause: h.Cause})
		}
		at = next
	}
	if whole || h.Pos == h.End {
		return nil
	}
	return r.p.kept.save(r.old, h, &r.p.mu)
}

// hasEnough reports whether what was fetched for a hole should be committed before more is: it fills a segment, or the disk. Say that ten
// segments are lost, and that the disk has room for six. A repair that was all or nothing would fail every time.
func (r *repair) hasEnough(h segment.Hole) bool {
	if r.Room == nil || r.fetched == 0 {
		return false
	}
	unwritten := r.new.Pos() - r.new.Current().Size() + r.old.Size() - h.End
	return r.fetched+r.lastFetched > int64(r.p.Config().SegmentBytes) || r.Room(unwritten+r.lastFetched) != nil
}

// keepHole marks offsets that stay lost in the new segment. Unmarked, they would pass for a gap wherever the log is compacted.
func (r *repair) keepHole(h segment.Hole) {
	s := r.new.Current()
	h.Pos = r.new.Pos()
	h.End, r.holeStays = h.Pos, true
	holes := s.Holes()
	if n := len(holes); n > 0 && holes[n-1].Pos == h.Pos {
		h.From, holes = holes[n-1].From, holes[:n-1]
	}
	s.SetHoles(append(holes, h))
}

func (r *repair) swap() error {
	p := r.p
	err := p.commit(removal.None(), func(c *change) error {
		c.swap = &swap{generation: r.generation, old: []*segment.Segment{r.old}, new: r.new.Segments(), gapsBelow: r.lastGap, keepsRecords: true}
		c.swap.samples = p.manifest.samplesAfterRepair(c.swap.new, max(r.lastGap, p.GapsBelow()))
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.Generation() == r.generation && r.epochsDiffer {
			p.epochs.splice(r.imported, r.want.to)
		}
		return nil
	})
	if err != nil {
		return err
	}
	// A transaction that began in the hole was taken for open. Its batches show now whether compaction has removed its marker.
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.producers.correctOpenTxns(); err != nil {
		return p.log.fail(err) // The next Open derives the producers again.
	}
	p.log.publishLocked(func(b *bounds) { p.setWatermarkLocked(b, b.HighWatermark) })
	return nil
}
