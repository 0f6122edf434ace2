package segment

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

// Checker reads a segment in order and divides it into good batches and holes. It verifies checksums, and what they do not cover:
// length, magic, base offset and leader epoch. It records nothing in the segment, holds no file between two runs, and is not safe
// for concurrent use.
type Checker struct {
	s    *Segment
	cuts uint32
	// pos is the position of the next batch, next the offset that is due there, and epoch that of the last good batch.
	pos, next int64
	epoch     int32
	holes     []Hole
	open      *Hole // the hole that ends at pos, until a good batch shows its last offset
	openKnown bool  // open is one of the segment's holes, and has not grown
	blameNext bool  // the batch at pos contradicts the one before, and either may be wrong
	openMixed bool  // open includes one of the segment's holes that is not Unreadable
	bad       badBlocks
	retried   *Hole // see Retry
	// EpochsDiffer is set if a good batch has another leader epoch than an uncertain answer of Expect.Epoch.
	EpochsDiffer bool

	// These are set during a run.
	x Expect
	w window
}

// Visitor receives what a Checker finds. An error of its functions ends the run, and the Checker cannot go on.
type Visitor struct {
	// Batch, if set, gets each good batch. The batch is only valid during the call.
	Batch func(b record.Batch, pos int64) error
	// Hole, if set, gets each hole before the batch that follows it. known is set for those of Segment.Holes.
	Hole func(h Hole, known bool) error
	// More, if set, is asked after each good batch whether the run goes on.
	More func() bool
	// Buf is scratch memory, whose capacity is the size of a read. It may be nil.
	Buf []byte
}

// NewChecker returns a Checker at the start of the segment. Call it before asking what to expect of the segment.
func (s *Segment) NewChecker() *Checker {
	return &Checker{s: s, cuts: s.cuts.Load(), next: s.base, epoch: model.NoEpoch}
}

// Seek makes a new Checker begin at a batch.
func (c *Checker) Seek(at Found) { c.pos, c.next = at.Pos, at.Header.BaseOffset }

// Retry makes a new Checker read one of the segment's Unreadable holes again. What is left of it is reported as not known.
func (c *Checker) Retry(h Hole) { c.retried = &h }

// Valid reports whether the segment is still the one that the Checker began with. Its findings are void otherwise.
func (c *Checker) Valid() bool { return c.cuts == c.s.cuts.Load() && !c.s.Retired() }

// Pos is the position that the Checker has reached.
func (c *Checker) Pos() int64 { return c.pos }

// Next is the offset after the last good batch or hole.
func (c *Checker) Next() int64 { return c.next }

// Holes returns the holes so far.
func (c *Checker) Holes() []Hole { return c.holes }

// Run goes on until the end of the segment, or until v.More stops it. It reads from f, or from the segment's own file if f is nil.
func (c *Checker) Run(f io.ReaderAt, x Expect, v Visitor) (done bool, err error) {
	if f == nil {
		if f, err = c.s.log.acquire(); err != nil {
			return false, err
		}
		defer c.s.log.release()
	}
	size := x.Size
	if size < 0 {
		size = c.s.Size()
	}
	if cap(v.Buf) < record.HeaderSize {
		v.Buf = make([]byte, min(ScanSize, max(record.HeaderSize, size-c.pos)))
	}
	c.x, c.w = x, window{f: filledReader{f, &c.bad}, size: size, buf: v.Buf[:0]}
	defer func() { c.x, c.w = Expect{}, window{} }()
	known := c.s.Holes()
	if c.retried != nil {
		known = slices.DeleteFunc(slices.Clone(known), func(h Hole) bool { return h == *c.retried })
	}
	for {
		known = c.skipKnown(known)
		if c.pos >= size {
			return true, c.finish(&v)
		}
		limit := size
		if len(known) > 0 {
			limit = min(size, known[0].Pos)
		}
		good, err := c.step(limit, &v)
		if err != nil {
			return false, err
		}
		if good && c.pos < size && v.More != nil && !v.More() {
			return false, nil
		}
	}
}

// skipKnown passes the known holes at the position and returns the later ones.
func (c *Checker) skipKnown(known []Hole) []Hole {
	for known = holesFrom(known, c.pos); len(known) > 0 && known[0].Pos <= c.pos; known = known[1:] {
		if c.open == nil {
			c.open, c.openKnown = new(known[0]), true
		}
		c.pos, c.blameNext = max(c.pos, known[0].End), false
		c.openMixed = c.openMixed || !known[0].Unreadable
	}
	return known
}

// step handles the bytes at the position. No batch reaches beyond limit.
func (c *Checker) step(limit int64, v *Visitor) (good bool, err error) {
	h, err := c.w.verify(c.pos)
	if errors.Is(err, record.ErrCorrupt) {
		c.damaged(err.Error())
		c.pos, err = c.w.nextBatch(c.pos, limit, c.next, c.s.base+math.MaxInt32)
		return false, err
	}
	if err != nil {
		return false, c.readFailed(err)
	}
	if cause := c.judge(&h); cause != "" { // mutant: trust-batch-offset
		c.damaged(cause)
		c.pos += h.Size()
		return false, nil
	}
	if c.open == nil && c.lost(h.BaseOffset) {
		c.damaged(c.missing(h.BaseOffset))
	}
	if err := c.closeHole(h.BaseOffset, v); err != nil {
		return false, err
	}
	if v.Batch != nil {
		b, err := c.w.at(c.pos, h.Size())
		if err != nil {
			return false, c.readFailed(err)
		}
		if err := v.Batch(b, c.pos); err != nil {
			return false, err
		}
	}
	c.pos, c.next, c.epoch = c.pos+h.Size(), h.LastOffset()+1, h.LeaderEpoch
	return true, nil
}

func (c *Checker) readFailed(err error) error {
	return fmt.Errorf("%s at position %d: %w", c.s.log.path(), c.pos, err)
}

// damaged begins a hole at the position, or continues one.
func (c *Checker) damaged(cause string) {
	if c.open == nil {
		c.open = &Hole{From: c.next, Pos: c.pos, Cause: fmt.Sprintf("at position %d: %s", c.pos, cause)}
	}
	c.openKnown = false
}

// closeHole ends the open hole, if there is one, at the position and at an offset.
func (c *Checker) closeHole(to int64, v *Visitor) error {
	if c.open == nil {
		return nil
	}
	h := *c.open
	h.To, h.End = max(h.From, to), c.pos
	if !c.openKnown && c.bad.overlaps(h.Pos, h.End) {
		h.Unreadable, h.Cause = true, fmt.Sprintf("at position %d: the disk answers reads with an I/O error", h.Pos)
	}
	// In a compacted log, offsets that are known to be missing would pass for a gap once the bytes can be read.
	if c.openMixed || c.lost(h.To) {
		h.Unreadable = false
	}
	c.holes, c.open, c.next, c.openMixed = append(c.holes, h), nil, h.To, false
	if v.Hole == nil {
		return nil
	}
	return v.Hole(h, c.openKnown)
}

// finish compares the end of the batches with the end of the segment.
func (c *Checker) finish(v *Visitor) error {
	end := c.x.End
	if c.open == nil && end > c.next && c.x.Size >= 0 && (c.forbidden(end) || c.lost(end)) { // mutant: ignore-missing-segment
		c.damaged(c.missing(end))
	}
	if c.open != nil && c.x.Size < 0 {
		end = max(end, c.open.To)
	}
	return c.closeHole(end, v)
}

// forbidden reports whether no gap may end at an offset.
func (c *Checker) forbidden(end int64) bool { return end > max(c.x.GapsBelow, c.x.Start) }

// lost reports whether the offsets from the due one to end include some that are known to be missing.
func (c *Checker) lost(end int64) bool {
	return end > c.next && slices.ContainsFunc(c.x.Lost, func(h Hole) bool { return max(h.From, c.next) < min(h.To, end) })
}

func (c *Checker) missing(end int64) string {
	return fmt.Sprintf("offsets %d to %d are missing: a file was cut short or removed", c.next, end-1)
}

// judge returns what is wrong with the offsets or the epoch of the batch at the position, or nothing.
func (c *Checker) judge(h *record.Header) (cause string) {
	blamed := c.blameNext
	c.blameNext = false
	switch jumps := h.BaseOffset > c.next; {
	case blamed:
		return "the batch contradicts the one before it"
	case h.BaseOffset < c.next, jumps && c.open == nil && c.forbidden(h.BaseOffset) && !c.lost(h.BaseOffset):
		return fmt.Sprintf("the batch has offset %d where %d is due", h.BaseOffset, c.next)
	case !c.s.FitsOffset(h.LastOffset()), c.x.Size >= 0 && h.LastOffset() >= c.x.End:
		return fmt.Sprintf("the batch has offset %d, beyond the end of its segment", h.BaseOffset)
	case jumps:
		if n, ok := c.w.peek(c.pos + h.Size()); ok && n.BaseOffset >= c.next && n.BaseOffset <= h.LastOffset() {
			c.blameNext = h.BaseOffset <= c.x.GapsBelow || c.open != nil // otherwise this batch is out of place in any case
			return fmt.Sprintf("the batch has offset %d, and the next one %d", h.BaseOffset, n.BaseOffset)
		}
	}
	return c.judgeEpoch(h)
}

// judgeEpoch compares a batch with the epochs on record. Where those are in doubt, a batch is right if its neighbors allow it.
func (c *Checker) judgeEpoch(h *record.Header) (cause string) {
	if c.x.Epoch == nil || h.LastOffset() < c.x.Start { // mutant: trust-batch-epoch
		return ""
	}
	want, certain := c.x.Epoch(max(h.BaseOffset, c.x.Start))
	switch got := h.LeaderEpoch; {
	case got == want:
		return ""
	case certain:
		return fmt.Sprintf("the batch at offset %d has leader epoch %d instead of %d", h.BaseOffset, got, want)
	case got == model.NoEpoch: // written before Kafka had epochs
		return ""
	case want >= 0 && !c.EpochsDiffer && c.nextAgrees(h): // a wrong record would rarely concern a single batch
		return fmt.Sprintf("the batch at offset %d has leader epoch %d instead of %d", h.BaseOffset, got, want)
	case got < c.epoch:
		return fmt.Sprintf("the batch at offset %d has leader epoch %d after %d", h.BaseOffset, got, c.epoch)
	case got > c.epoch:
		if n, ok := c.w.peek(c.pos + h.Size()); ok && n.LeaderEpoch < got && n.LeaderEpoch >= max(0, c.epoch) {
			c.blameNext = true
			return fmt.Sprintf("the batch at offset %d has leader epoch %d, and the next one %d", h.BaseOffset, got, n.LeaderEpoch)
		}
	}
	c.EpochsDiffer = true
	return ""
}

// nextAgrees reports whether the batch after the one at the position has the epoch on record, or there is none.
func (c *Checker) nextAgrees(h *record.Header) bool {
	n, ok := c.w.peek(c.pos + h.Size())
	want, _ := c.x.Epoch(n.BaseOffset)
	return !ok || n.LeaderEpoch == want
}
