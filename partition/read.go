package partition

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/partition/segment"
)

// Read returns a file range of one segment, starting with the batch that holds the offset. The last batch may be
// partial. An offset outside [log start, log end] is OFFSET_OUT_OF_RANGE. An offset at or above the bound gives an
// empty result. It ends before damage, and an offset in damage is a *DamageError. The caller must release the result.
// An offset below LocalStart is ErrBelowLocalStart, and the result has the bounds.
func (p *Partition) Read(r ReadRequest) (ReadResult, error) {
	// Most reads of idle partitions end here, without an allocation.
	b := p.log.bounds()
	hasAll := r.Offset == b.LogEnd || (r.Offset == b.bound(r.UpTo) && r.Offset >= p.log.localStartOf(b))
	if hasAll && b.endPos >= 0 && !p.log.isOffline() {
		return b.emptyResult(p, &r), nil
	}
	// A read sends file ranges, and compares no checksum. But the batches that a recovery has skipped are verified once (unverified.go).
	if err := p.Unverified().beforeRead(&r); err != nil {
		return ReadResult{}, err
	}
	var res ReadResult
	err := p.readConsistent(func(v *view) (err error) {
		res, err = v.read(&r)
		return err
	}, func() { res.Release() })
	return res, err
}

func (v *view) read(r *ReadRequest) (ReadResult, error) {
	b, res := v.b, v.b.emptyResult(v.p, r)
	if r.Offset >= b.LogStart && r.Offset < v.local {
		return res, ErrBelowLocalStart
	}
	if r.Offset < v.local || r.Offset > b.LogEnd {
		return res, fmt.Errorf("offset %d is outside of the log, %d to %d: %w", r.Offset, b.LogStart, b.LogEnd, kerr.OffsetOutOfRange)
	}
	upper := b.bound(r.UpTo)
	if r.Offset >= upper || (r.MaxBytes <= 0 && !r.MinOneBatch) {
		return res, nil
	}
	// A reader of committed data also stops before a transaction whose marker may be in a hole.
	if r.WithAborted { // mutant: expose-unsettled
		var err error
		if upper, err = v.p.history.committedEnd(r.Offset, upper); err != nil {
			return res, err
		}
	}
	segs := v.from(r.Offset)
	for i, s := range segs {
		if s.Base() >= b.LogEnd { // It was rolled after the view was taken.
			break
		}
		v.use(s)
		first, ok, err := r.find(s, r.Offset)
		if err == nil {
			err = v.skippedDamage(s, r.Offset, first, ok)
		}
		if err == nil && !ok { // The offset lies in a gap at the end of this segment.
			continue
		}
		if err == nil {
			err = v.readFrom(segs[i:], first, upper, r, &res)
		}
		return res, err
	}
	return res, nil
}

// skippedDamage tells a hole from a gap. A search for offset 150 finds batch 200 in both cases. After a gap the reader gets that batch, and
// after a hole a *DamageError, so that it skips no record unknowingly.
func (v *view) skippedDamage(s *segment.Segment, offset int64, found segment.Found, ok bool) error {
	for _, h := range s.Holes() {
		if h.To > max(h.From, offset) && (!ok || h.Pos <= found.Pos) { // mutant: skip-damage
			return &DamageError{damageOf(s, h, v.local)}
		}
	}
	return nil
}

// readFrom fills in the readable range of segs[0], starting at the batch first. It ends before the next hole.
func (v *view) readFrom(segs []*segment.Segment, first segment.Found, upper int64, r *ReadRequest, res *ReadResult) error {
	s := segs[0]
	end, err := r.readEnd(segs, v.b, upper)
	if err != nil {
		return err
	}
	for _, h := range s.Holes() {
		if h.Pos > first.Pos {
			end = min(end, h.Pos)
		}
	}
	n := int64(r.MaxBytes)
	if r.MinOneBatch {
		n = max(n, first.Header.Size())
	}
	n = min(n, end-first.Pos, math.MaxInt32)
	if n < first.Header.Size() { // A reader can do nothing with a part of a batch.
		return nil
	}
	if r.WithAborted {
		if err := v.aborted(segs, first.Pos+n, end, upper, r.Offset, res); err != nil {
			return err
		}
	}
	res.MayBeginEmpty, res.MayHaveEmpty = segment.MayBeEmptyFrom(&first.Header, r.Offset), s.MayHaveEmptyBatch(first.Pos)
	res.Records, err = r.slice(s, first.Pos, n)
	return err
}

// readEnd returns the position in the first segment where the read must stop.
func (r *ReadRequest) readEnd(segs []*segment.Segment, b *bounds, upper int64) (int64, error) {
	s := segs[0]
	end := s.Size()
	if s.Base() == b.activeBase {
		end = b.endPos
	}
	if upper == b.LogEnd || (len(segs) > 1 && segs[1].Base() <= upper) {
		return end, nil
	}
	behind, ok, err := r.find(s, upper)
	if err != nil || !ok {
		return end, err
	}
	return min(end, behind.Pos), nil
}

// find returns the first batch of a segment that ends at or after an offset.
func (r *ReadRequest) find(s *segment.Segment, offset int64) (segment.Found, bool, error) {
	if r.Cached {
		return s.FindCached(offset)
	}
	return s.Find(offset)
}

// slice returns n bytes of a segment.
func (r *ReadRequest) slice(s *segment.Segment, pos, n int64) (*segment.Slice, error) {
	records, err := s.Slice(pos, int(n))
	if r.Cached {
		records.AllowCached()
	}
	return records, err
}

func (b *bounds) emptyResult(p *Partition, r *ReadRequest) ReadResult {
	res := ReadResult{HighWatermark: b.HighWatermark, LastStableOffset: b.LastStable, LogStartOffset: b.LogStart, LogEndOffset: b.LogEnd}
	res.ProducersExpiredBelow = min(p.producers.expiredBelow(), b.HighWatermark)
	if r.WithAborted {
		res.Aborted = []AbortedTxn{}
	}
	return res
}
