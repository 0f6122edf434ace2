package partition

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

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

// TailTimes describes the newest segment that holds data. All times are zero for an empty log.
type TailTimes struct {
	// Written is when this replica last wrote to the segment. It survives a restart.
	Written time.Time
	// First and Newest are record timestamps. Written replaces a timestamp that is missing or later than Written.
	First, Newest time.Time
}

// TailTimes returns the times by which a log without writes is rolled for an upload.
func (p *Partition) TailTimes() (TailTimes, error) {
	p.mu.Lock() // Files are renamed under this lock.
	defer p.mu.Unlock()
	for _, s := range slices.Backward(p.log.Segments()) {
		if s.Size() == 0 {
			continue
		}
		written, statErr := s.ModTime()
		first, firstErr := s.FirstTime()
		newest, _, newestErr := s.MaxTime()
		plausible := func(ms int64) time.Time {
			if ms < 0 || ms > written.UnixMilli() {
				return written
			}
			return time.UnixMilli(ms)
		}
		return TailTimes{written, plausible(first), plausible(newest)}, errors.Join(statErr, firstErr, newestErr)
	}
	return TailTimes{}, nil
}

// NewestTime returns the time that the age of a segment is counted from: its largest timestamp, or the time of its last
// write if that timestamp is missing or later.
func (p *Partition) NewestTime(s *segment.Segment) (time.Time, error) {
	written, err := p.writtenAt(s)
	if err != nil {
		return written, err
	}
	newest, err := p.holes.newestTime(s)
	if newest < 0 || newest > written.UnixMilli() {
		return written, err
	}
	return time.UnixMilli(newest), err
}

func (p *Partition) writtenAt(s *segment.Segment) (time.Time, error) {
	_, _, _ = s.MaxTime() // LastAppend needs it, and appends must not wait while it is read from the disk.
	p.mu.Lock()           // Files are renamed under this lock.
	defer p.mu.Unlock()
	if s.Retired() {
		return time.Time{}, seglog.ErrChanged
	}
	return s.LastAppend()
}
