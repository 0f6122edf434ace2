package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/storage/segwriter"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Retention deletes whole segments, and a small partition has only one. On a full disk that is too coarse, so the records
// that must stay are copied into a shorter segment, which replaces the first one.

const (
	// minCutBytes and minCutShare keep a segment from being copied for little gain: a cut frees at least that many bytes,
	// and a quarter of the segment.
	minCutBytes = 16 << 10
	minCutShare = 4
)

func (p editor) CutFirstSegment(now time.Time, room int64) (freed int64, err error) {
	keep := retentionOf(p, now)
	if err := p.Err(); err != nil || !keep.mayExpireTier() { // A cut moves the log start, which would delete the tier.
		return 0, err
	}
	generation, first := p.Generation(), p.log.Segments()[0]
	least := max(minCutBytes, first.Size()/minCutShare, first.Size()-room)
	at, err := keep.findCut(first, least)
	if err == nil && at.Pos >= least {
		freed, err = at.Pos, cutAt(p, generation, first, at)
	}
	switch {
	case err == nil:
		return freed, nil
	case first.Retired() || p.Generation() != generation || errors.Is(err, seglog.ErrChanged):
		return 0, p.Err()
	}
	return 0, fmt.Errorf("%s: the first segment cannot be shortened: %w", p.log.name(), err)
}

// findCut returns the first batch of s that must stay. The position is 0 if it certainly lies before least. The check of
// a segment with nothing to delete reads no file.
func (keep retention) findCut(s *segment.Segment, least int64) (at segment.Found, err error) {
	if s.Size() <= least {
		return at, nil
	}
	o := keep.p.Offsets()
	expired, err := keep.expiredBelow(s, least)
	// Data of an open transaction stays, because a replay of the shorter log must find where it begins.
	first := max(o.LogStart, min(expired, o.LastStable))
	if err != nil || first <= s.Base() {
		return at, err
	}
	if at, _, err = s.Find(first); err != nil {
		return at, err
	}
	if damaged := keep.p.holes.errorJustBefore(at.Header.BaseOffset) != nil; damaged { // Other replicas may have to keep the lost records.
		at = segment.Found{}
	}
	return at, nil
}

// expiredBelow returns the offset below which retention allows to delete the records of the first segment.
func (keep retention) expiredBelow(s *segment.Segment, least int64) (offset int64, err error) {
	p := keep.p
	if excess := p.log.Size() - keep.bytes; keep.bytes >= 0 && excess >= least {
		err = s.Headers(0, func(f segment.Found) bool {
			if f.End() <= excess {
				offset = f.Header.LastOffset() + 1
			}
			return f.End() < excess
		})
	}
	if err != nil || keep.age < 0 {
		return offset, err
	}
	if old, err := keep.tierHasExpired(s); !old {
		return offset, err
	}
	oldest := keep.now.Add(-keep.age).UnixMilli()
	if first, err := s.FirstTime(); err != nil || first < 0 || first >= oldest {
		return offset, err
	}
	young, found, err := s.FindTime(oldest)
	if !found { // Retain has left the segment because its end is not committed.
		return p.HighWatermark(), err
	}
	return max(offset, young.Header.BaseOffset), err
}

// cutAt replaces the first segment with one that begins at a batch of it.
func cutAt(p editor, generation uint64, first *segment.Segment, at segment.Found) error {
	// The log start moves first, or a reader would skip the missing records without an error.
	if err := p.SetLogStartOffset(at.Header.BaseOffset); err != nil {
		return err
	}
	if first == p.log.Active() {
		if _, err := p.Roll(); err != nil {
			return err
		}
	}
	w := segwriter.New(p)
	err := copyFrom(first, at.Header.BaseOffset, at.Pos, w, func(b record.Batch) (record.Batch, error) { return b, nil })
	if err == nil {
		err = p.By(removal.None()).replace(&swap{generation: generation, old: []*segment.Segment{first}, new: w.Segments(), keepsRecords: true})
	}
	return errors.Join(err, w.Discard())
}

// copyFrom writes a sealed segment from an offset and its position on, with each batch as edit returns it.
func copyFrom(from *segment.Segment, base, pos int64, w *segwriter.Writer, edit func(record.Batch) (record.Batch, error)) error {
	aborted, err := from.Aborted()
	if err = errors.Join(err, w.Begin(base)); err != nil {
		return err
	}
	left := from.Size() - pos
	_, err = from.Scan(pos, nil, func(b record.Batch, _ int64) error {
		left -= int64(len(b))
		edited, err := edit(b)
		if err == nil {
			err = w.Add(edited)
		}
		for ; len(aborted) > 0 && aborted[0].LastOffset <= b.LastOffset(); aborted = aborted[1:] {
			if aborted[0].LastOffset >= base {
				w.Current().AddAborted(aborted[0])
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, h := range from.Holes() { // Scan passes only those that hide no record of the log.
		left -= max(0, h.End-max(h.Pos, pos))
	}
	if left != 0 {
		return fmt.Errorf("%s: %d bytes cannot be read", from.LogPath(), left)
	}
	return w.Finish(from)
}
