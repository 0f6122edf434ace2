package partition

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/kbroker/kbroker/internal/storage/segwriter"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// fetch asks the source once, and appends its answer. lost is set if it cannot supply the offsets from from to next.
func (r *repair) fetch(ctx context.Context, from int64, h segment.Hole) (next int64, lost bool, err error) {
	to := min(h.To, r.want.to)
	batches, next, err := r.Source(ctx, from, to)
	if damaged := (*DamageError)(nil); errors.As(err, &damaged) && damaged.From <= from && damaged.To > from {
		r.lost = err
		return min(damaged.To, to), true, nil
	}
	if err != nil {
		return 0, false, err
	}
	if next <= from {
		return 0, false, &RefusedError{Offset: from, End: to, Cause: errors.New("the answer covers no offset")}
	}
	check, err := r.newSourceCheck(from, h)
	if err != nil {
		return 0, false, err
	}
	for b, err := range record.Split(batches) {
		if err == nil && b.BaseOffset() >= to {
			err = fmt.Errorf("a batch at offset %d was not asked for", b.BaseOffset())
		}
		if err := check.batch(b, err); err != nil {
			return 0, false, err
		}
		if b.BaseOffset() < r.new.Current().Base() {
			if err := r.beginEarlier(b.BaseOffset()); err != nil {
				return 0, false, err
			}
		}
		if err := r.add(b); err != nil {
			return 0, false, err
		}
	}
	r.fetched, r.lastFetched = r.fetched+int64(len(batches)), int64(len(batches))
	r.repaired, next = true, max(check.next, min(next, to))
	return next, false, check.gap(next)
}

// beginEarlier replaces the new segment, which is still empty. A log that has lost its first segment gets an empty one at its start, and
// that may lie inside a batch.
func (r *repair) beginEarlier(base int64) error {
	if err := r.new.Discard(); err != nil {
		return err
	}
	pace := r.new.BeforeWrite
	r.new = segwriter.New(r.p)
	r.new.BeforeWrite = pace
	return r.new.Begin(base)
}

// sourceCheck verifies one answer of the source. That replica may be damaged too, or have diverged, and after the swap nothing would tell
// its batches from this log's own. So for a hole at 40 to 49, each batch must have the right checksum, lie within those offsets, follow the one
// before it, and have the leader epoch that this log knows there.
type sourceCheck struct {
	*repair
	// next is the offset that is due. A batch may begin below it, down to floor, only if it holds the log start.
	next, floor, limit int64
	onRecord           func(int64) (int32, bool)
	epochAfter         int32 // of the good batch after the hole
}

func (r *repair) newSourceCheck(from int64, h segment.Hole) (*sourceCheck, error) {
	c := &sourceCheck{repair: r, next: from, floor: from, limit: h.To, epochAfter: math.MaxInt32}
	// Say that the log starts at 45, inside the batch of 40 to 49. That comes whole, so it may begin where the hole does. If nothing precedes it
	// on the disk, it may begin anywhere; see beginEarlier.
	if from <= r.p.LocalStart() && !r.repaired {
		c.floor = h.From
		if r.old.Base() == r.p.FirstSegmentBase() && r.new.Pos() == 0 && len(r.new.Segments()) == 1 && !r.holeStays {
			c.floor = 0
		}
	}
	var x segment.Expect
	r.p.withEpochs()(&x)
	c.onRecord = x.Epoch
	if x.Epoch == nil {
		return nil, seglog.ErrChanged
	}
	after, ok, err := r.p.log.firstBatchFrom(h.To)
	if ok {
		c.epochAfter = after.LeaderEpoch
	}
	return c, err
}

func (c *sourceCheck) batch(b record.Batch, err error) error {
	if err == nil {
		err = b.VerifyCRC() // mutant: unverified-repair
	}
	if err == nil && (b.BaseOffset() < c.floor || b.LastOffset() < c.next || b.LastOffset() >= c.limit) {
		err = fmt.Errorf("a batch of offsets %d to %d does not fit between %d and %d", b.BaseOffset(), b.LastOffset(), c.next, c.limit)
	}
	if err == nil {
		err = c.checkEpoch(b) // mutant: foreign-history
	}
	if err != nil {
		return &RefusedError{Offset: c.next, End: c.limit, Cause: err}
	}
	if err := c.gap(b.BaseOffset()); err != nil {
		return err
	}
	c.next, c.floor = b.NextOffset(), b.NextOffset()
	return nil
}

// checkEpoch compares a batch with the epochs on record. If offset 40 was of epoch 5 here and is of epoch 4 there, the source has diverged,
// and has another record. But in a copy of a compacted log, an epoch may have begun earlier than the record says.
func (c *sourceCheck) checkEpoch(b record.Batch) error {
	got, at := b.LeaderEpoch(), max(b.BaseOffset(), c.next)
	want, certain := c.onRecord(at)
	contradictsRecord := got < want || (got > want && at >= c.p.GapsBelow())
	if (certain && contradictsRecord) || got < c.epoch || got > c.epochAfter {
		return fmt.Errorf("the batch at offset %d has leader epoch %d, this log has %d there", b.BaseOffset(), got, want)
	}
	c.imported.Assign(got, at)
	c.epochsDiffer = c.epochsDiffer || got != want
	return nil
}

// gap accepts that the source has no batch from the due offset to end, if compaction can explain it. Say that the topic was never
// compacted, and that the source jumps from 39 to 50. It has lost those records too, and the gap would hide that while a third replica has them.
func (c *sourceCheck) gap(end int64) error {
	if end <= c.next {
		return nil
	}
	if !c.AcceptGaps && !c.p.Config().CleanupCompact && end > c.p.GapsBelow() {
		return &RefusedError{Offset: c.next, End: end, Gap: true, Cause: fmt.Errorf("it lacks the offsets up to %d", end)}
	}
	c.lastGap = end
	return nil
}
