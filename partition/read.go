package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Read returns a file range of one segment, starting with the batch that holds the offset. The last batch may be
// partial. An offset outside [log start, log end] is OFFSET_OUT_OF_RANGE. An offset at or above the bound gives an
// empty result. It ends before damage, and an offset in damage is a *DamageError. The caller must release the result.
// An offset below LocalStart is ErrBelowLocalStart, and the result has the bounds.
func (p *Partition) Read(r ReadRequest) (ReadResult, error) {
	if b := p.log.bounds(); p.isAtBound(b, &r) && b.endPos >= 0 && p.Err() == nil {
		return b.emptyResult(p, &r), nil // most reads of idle partitions end here, without an allocation
	}
	if err := p.Unverified().beforeRead(&r); err != nil {
		return ReadResult{}, err
	}
	var res ReadResult
	err := p.readConsistent(func(v *view) (err error) {
		res, err = p.read(v, &r)
		return err
	}, func() { res.Release() })
	return res, err
}

// isAtBound reports whether a reader has all that it may read, and its offset is on the disk.
func (p *Partition) isAtBound(b *bounds, r *ReadRequest) bool {
	return r.Offset == b.LogEnd || (r.Offset == b.bound(r.UpTo) && r.Offset >= p.log.localStartOf(b))
}

// view is the log as one reader sees it. If segments are replaced, dropped or truncated during the read, the view is stale
// and the read is retried.
type view struct {
	p          *Partition
	b          *bounds
	local      int64 // the local start
	generation uint64
	used       []*segment.Segment
	few        [4]*segment.Segment // backs used, to avoid an allocation
}

// lockFreeAttempts is how often a read is tried without the lock. Segments rarely change, so the second attempt nearly
// always succeeds.
const lockFreeAttempts = 3

// readConsistent repeats run until the log has not changed during it. undo releases the result of a stale or failed run.
// Errors are handled as ioFailed says.
func (p *Partition) readConsistent(run func(*view) error, undo func()) error {
	for rebuilds := 0; ; {
		found := p.holes.foundCount()
		err := p.readUnchanged(run, undo)
		switch {
		case err == nil || protocolError(err):
			return err
		case errors.Is(err, segment.ErrIndex) && rebuilds > len(p.log.Segments()):
			return fmt.Errorf("%s: %w: %w", p.log.name(), kerr.KafkaStorageError, err)
		case errors.Is(err, segment.ErrIndex):
			if _, err := p.rebuildIndexes(); err != nil {
				return err
			}
			rebuilds++
		case errors.Is(err, fs.ErrNotExist) && p.markLost():
		case p.holes.foundCount() == found:
			return p.log.ioFailed(err)
		}
	}
}

func (p *Partition) readUnchanged(run func(*view) error, undo func()) error {
	for range lockFreeAttempts {
		if done, err := p.tryRead(run, undo); done {
			return err
		}
	}
	p.mu.Lock() // waits for the running change and excludes the next
	defer p.mu.Unlock()
	if done, err := p.tryRead(run, undo); done {
		return err
	}
	return p.log.fail(errors.New("the log changed under its lock")) // unreachable
}

func (p *Partition) tryRead(run func(*view) error, undo func()) (done bool, err error) {
	if err := p.Err(); err != nil {
		return true, err
	}
	v := &view{p: p, generation: p.log.Generation()}
	v.b, v.used = p.log.bounds(), v.few[:0]
	v.local = p.log.localStartOf(v.b)
	if v.b.endPos < 0 {
		return false, nil // a truncation is running
	}
	err = run(v)
	switch {
	case v.stale():
		undo()
		return false, nil
	case err != nil && !protocolError(err):
		undo()
	}
	return true, err
}

func protocolError(err error) bool {
	var ke *kerr.Error
	return errors.As(err, &ke)
}

// from returns the segments that hold the offset and what follows.
func (v *view) from(offset int64) []*segment.Segment { return v.p.log.From(offset) }

// use records that the result depends on a segment.
func (v *view) use(s *segment.Segment) { v.used = append(v.used, s) }

// stale reports whether a change of the log may have invalidated the result. That includes a roll: the formerly active
// segment may have been replaced since, and endPos does not apply to its replacement.
func (v *view) stale() bool {
	now := v.p.log.bounds()
	return v.p.log.Generation() != v.generation || v.p.log.localStartOf(now) > v.local || now.activeBase != v.b.activeBase ||
		slices.ContainsFunc(v.used, (*segment.Segment).Retired)
}

func (b *bounds) emptyResult(p *Partition, r *ReadRequest) ReadResult {
	res := ReadResult{HighWatermark: b.HighWatermark, LastStableOffset: b.LastStable, LogStartOffset: b.LogStart, LogEndOffset: b.LogEnd}
	res.ProducersExpiredBelow = min(p.producers.expiredBelow(), b.HighWatermark)
	if r.WithAborted {
		res.Aborted = []AbortedTxn{}
	}
	return res
}

func (p *Partition) read(v *view, r *ReadRequest) (ReadResult, error) {
	b, res := v.b, v.b.emptyResult(p, r)
	if r.Offset < v.local || r.Offset > b.LogEnd {
		if r.Offset >= b.LogStart && r.Offset < v.local {
			return res, ErrBelowLocalStart
		}
		return res, fmt.Errorf("offset %d is outside of the log, %d to %d: %w", r.Offset, b.LogStart, b.LogEnd, kerr.OffsetOutOfRange)
	}
	upper := b.bound(r.UpTo)
	if r.Offset >= upper || r.MaxBytes <= 0 && !r.MinOneBatch {
		return res, nil
	}
	if r.WithAborted { // mutant: expose-unsettled
		var err error
		if upper, err = p.history.committedEnd(r.Offset, upper); err != nil {
			return res, err
		}
	}
	segs := v.from(r.Offset)
	for i, s := range segs {
		if s.Base() >= b.LogEnd { // rolled after the view was taken
			break
		}
		v.use(s)
		first, ok, err := r.find(s, r.Offset)
		if err == nil {
			err = v.skippedDamage(s, r.Offset, first, ok)
		}
		if err == nil && !ok {
			continue // the offset lies in a gap at the end of this segment
		}
		if err == nil {
			err = v.readFrom(segs[i:], first, upper, r, &res)
		}
		return res, err
	}
	return res, nil
}

// skippedDamage returns the error for a hole between an offset and the batch that was found for it, or the end of the segment.
func (v *view) skippedDamage(s *segment.Segment, offset int64, found segment.Found, ok bool) error {
	for _, h := range s.Holes() {
		if h.To > max(h.From, offset) && (!ok || h.Pos <= found.Pos) { // mutant: skip-damage
			return &DamageError{damageOf(s, h, v.local)}
		}
	}
	return nil
}

// readFrom fills in the readable range of segs[0], starting at the batch first.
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
	if n < first.Header.Size() { // a reader can do nothing with a part of a batch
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

// readEnd returns the position in the first segment where the read must stop.
func (r *ReadRequest) readEnd(segs []*segment.Segment, b *bounds, upper int64) (int64, error) {
	s := segs[0]
	end := s.Size()
	if s.Base() == b.activeBase {
		end = b.endPos
	}
	if upper == b.LogEnd || len(segs) > 1 && segs[1].Base() <= upper {
		return end, nil
	}
	behind, ok, err := r.find(s, upper)
	if err != nil || !ok {
		return end, err
	}
	return min(end, behind.Pos), nil
}

// OffsetForTime returns the first record below upper whose time is at least ms. If damage lies directly before it, or at
// the end of a log without such a record, the answer may be among the lost records, and the error is a *DamageError.
func (p *Partition) OffsetForTime(ms, upper int64) (found TimedOffset, ok bool, err error) {
	err = p.readConsistent(func(v *view) (err error) {
		if found, ok, err = v.offsetForTime(ms, upper); err != nil {
			return err
		}
		if ok {
			return p.holes.errorJustBefore(found.Offset)
		}
		return p.holes.errorJustBefore(min(upper, v.b.LogEnd))
	}, func() {})
	return found, ok, err
}

func (v *view) offsetForTime(ms, upper int64) (found TimedOffset, ok bool, err error) {
	start := v.local
	for _, s := range v.from(start) {
		v.use(s)
		at, hit, err := s.FindTime(ms)
		if err != nil {
			return TimedOffset{}, false, err
		}
		for hit {
			found, ok, err := recordIn(s, at, func(r *record.Outline) bool { return r.Offset >= start && r.Timestamp >= ms })
			if err != nil {
				return TimedOffset{}, false, err
			}
			if ok {
				return found, found.Offset < upper, nil
			}
			// The record with the batch's largest time may have been compacted away, or lie below the log start.
			if at, hit, err = s.NextTime(at, ms); err != nil {
				return TimedOffset{}, false, err
			}
		}
	}
	return TimedOffset{}, false, nil
}

// MaxTimestamp returns the record with the largest time; its offset is -1 when the log is empty.
func (p *Partition) MaxTimestamp() (found TimedOffset, err error) {
	err = p.readConsistent(func(v *view) error {
		found = TimedOffset{Offset: model.NoOffset, Timestamp: model.NoTimestamp, LeaderEpoch: model.NoEpoch}
		top := model.NoTimestamp
		for _, s := range v.from(v.local) {
			v.use(s)
			ms, err := newest(s, v.local)
			if err != nil {
				return err
			}
			top = max(top, ms)
		}
		if top < 0 {
			return nil
		}
		first, ok, err := v.offsetForTime(top, math.MaxInt64)
		if !ok && err == nil {
			first, ok, err = v.newestRemaining()
		}
		if ok {
			found = first
		}
		return err
	}, func() {})
	return found, err
}

// newestRemaining is for a log whose largest timestamp is left only in a header, because its record was erased.
func (v *view) newestRemaining() (found TimedOffset, ok bool, err error) {
	top := model.NoTimestamp
	raise := func(r *record.Outline) bool {
		if r.Offset >= v.local {
			top = max(top, r.Timestamp)
		}
		return false
	}
	for _, s := range slices.Backward(v.from(v.local)) {
		v.use(s)
		ms, _, err := s.MaxTime()
		if err == nil && ms > top {
			walkErr := s.Headers(0, func(f segment.Found) bool {
				switch h := &f.Header; {
				case h.MaxTimestamp <= top || h.Count == 0 || h.LastOffset() < v.local:
				case h.Count > h.LastOffsetDelta && h.BaseOffset >= v.local:
					top = h.MaxTimestamp
				default:
					_, _, err = recordIn(s, f, raise)
				}
				return err == nil
			})
			err = errors.Join(err, walkErr)
		}
		if err != nil {
			return found, false, err
		}
	}
	if top < 0 {
		return found, false, nil
	}
	return v.offsetForTime(top, math.MaxInt64)
}

// newest returns the largest time of a segment's records from an offset on, in ms. Deleted records before that offset do not count.
func newest(s *segment.Segment, from int64) (ms int64, err error) {
	if from <= s.Base() {
		ms, _, err = s.MaxTime()
		return ms, err
	}
	ms = model.NoTimestamp
	first, ok, err := s.Find(from)
	if err != nil || !ok {
		return ms, err
	}
	if first.Header.BaseOffset < from {
		_, _, err = recordIn(s, first, func(r *record.Outline) bool {
			if r.Offset >= from {
				ms = max(ms, r.Timestamp)
			}
			return false
		})
		if err != nil {
			return ms, err
		}
	}
	err = s.Headers(first.Pos, func(f segment.Found) bool {
		if f.Header.BaseOffset >= from {
			ms = max(ms, f.Header.MaxTimestamp)
		}
		return true
	})
	return ms, err
}

// recordIn returns the first record of a batch that is wanted.
func recordIn(s *segment.Segment, at segment.Found, want func(*record.Outline) bool) (found TimedOffset, ok bool, err error) {
	b, err := s.ReadBatch(at, nil)
	if err != nil {
		return TimedOffset{}, false, err
	}
	err = b.Outlines(math.MaxInt, func(records []record.Outline) bool {
		for i := range records {
			if r := &records[i]; want(r) {
				found, ok = TimedOffset{Offset: r.Offset, Timestamp: r.Timestamp, LeaderEpoch: b.LeaderEpoch()}, true
				break
			}
		}
		return !ok
	})
	if err != nil {
		return TimedOffset{}, false, fmt.Errorf("%s at position %d: %w", s.LogPath(), at.Pos, err)
	}
	return found, ok, nil
}
