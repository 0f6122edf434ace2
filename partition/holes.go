package partition

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/kbroker/kbroker/partition/segment"
)

// holeTracker tells holes from gaps. Both are offsets without records: compaction has made a gap, and damage has made a hole.
//
// Say that a log jumps from offset 99 to 200, and that compaction has touched only what lies below 50. Then 100 to 199 are a hole. A hole
// moves no bound and takes nothing offline (partition.P6). A read from 50 ends at 99, one from 150 gets a *DamageError, and one from 250
// works. If it counted as a gap, consumers would skip those records without an error, and no replica would be asked for them.
//
// Each segment keeps its own holes, and finds them in the middle of any read. So nothing here takes a lock.
type holeTracker struct {
	log *localLog
	// gapsEnd is Partition.GapsBelow, and copiedGapsEnd is the argument of Partition.LimitGaps.
	gapsEnd, copiedGapsEnd atomic.Int64
	// found counts discoveries of holes. healthyAt is its value when the log was last seen to have none.
	found, healthyAt atomic.Uint32
	// atOpen is nil once Open has returned.
	atOpen *knownAtOpen
}

// knownAtOpen is what the segments have to know in addition while Open checks them.
type knownAtOpen struct {
	// lost has the offsets that the manifest shows to be missing. A gap that overlaps them is a hole, even in a compacted segment.
	lost []segment.Hole
	// tornFrom is the base offset from which segments may have a torn tail that is not cut yet. That is no hole.
	tornFrom int64
}

func (h *holeTracker) init(log *localLog) {
	h.log = log
	h.setGapLimit(math.MaxInt64)
}

// expect returns what a segment must hold, against which a read or a scan compares its batches. ok is false if it is not in the log.
func (h *holeTracker) expect(s *segment.Segment) (x segment.Expect, ok bool) {
	b := h.log.bounds()
	if b == nil {
		return x, false
	}
	segs := h.log.From(s.Base())
	if segs[0] != s || s.Retired() {
		return x, false
	}
	x = segment.Expect{Start: h.log.localStartOf(b), End: b.LogEnd, Size: -1}
	switch {
	case len(segs) > 1:
		x.End, x.Size = segs[1].Base(), s.Size()
	case b.activeBase == s.Base():
		x.Size = b.endPos
	}
	// This is read after the size, because a follower raises it before it writes a gap.
	x.GapsBelow = h.gapsBelow()
	if known := h.atOpen; known != nil {
		x.Lost, x.Recovering = known.lost, s.Base() >= known.tornFrom
		if x.Recovering {
			x.Size = -1
		}
	}
	return x, true
}

// gapsBelow is the highest offset at which a gap may end. The manifest must have a higher value before such a gap exists.
func (h *holeTracker) gapsBelow() int64            { return h.gapsEnd.Load() }
func (h *holeTracker) setGapsBelow(offset int64)   { h.gapsEnd.Store(offset) }
func (h *holeTracker) raiseGapsBelow(offset int64) { h.gapsEnd.Store(max(offset, h.gapsBelow())) }

// gapLimit is the highest offset at which a gap in another replica's batches may end.
func (h *holeTracker) gapLimit() int64          { return h.copiedGapsEnd.Load() }
func (h *holeTracker) setGapLimit(offset int64) { h.copiedGapsEnd.Store(offset) }

// noteFound follows each change that may have added a hole. A reader compares foundCount to see whether its failure has revealed one.
func (h *holeTracker) noteFound()         { h.found.Add(1) }
func (h *holeTracker) foundCount() uint32 { return h.found.Load() }

// all returns the holes above the local start, in order.
func (h *holeTracker) all() (list []Damage) {
	found := h.found.Load()
	if found == h.healthyAt.Load() {
		return nil
	}
	start := h.log.localStart()
	for _, s := range h.log.From(start) {
		for _, hole := range s.Holes() {
			if hole.To > max(hole.From, start) {
				list = append(list, damageOf(s, hole, start))
			}
		}
	}
	if len(list) == 0 {
		h.healthyAt.Store(found)
	}
	return list
}

func (h *holeTracker) any() bool { return len(h.all()) > 0 }

func damageOf(s *segment.Segment, h segment.Hole, start int64) Damage {
	return Damage{From: max(h.From, start), To: h.To, File: s.LogPath(), Cause: h.Cause, Unreadable: h.Unreadable}
}

// in returns the holes that overlap the offsets from from up to to.
func (h *holeTracker) in(from, to int64) []Damage {
	return slices.DeleteFunc(h.all(), func(d Damage) bool { return d.To <= from || d.From >= to })
}

// errorIn returns a *DamageError for the first of those holes, or nil.
func (h *holeTracker) errorIn(from, to int64) error {
	if list := h.in(from, to); len(list) > 0 {
		return &DamageError{list[0]}
	}
	return nil
}

// errorJustBefore returns a *DamageError if no good record lies between a hole and an offset. Say that a search by time finds offset 200,
// and 100 to 199 are lost. The right answer may be any of those.
func (h *holeTracker) errorJustBefore(offset int64) error {
	list := h.in(0, offset)
	if len(list) == 0 {
		return nil
	}
	d := list[len(list)-1]
	next, ok, err := h.log.firstBatchFrom(d.To)
	for ok && next.IsControl() && next.BaseOffset < offset { // Markers have the broker's time, not the producers'.
		next, ok, err = h.log.firstBatchFrom(next.LastOffset() + 1)
	}
	if err != nil || (ok && next.BaseOffset < offset) {
		return err
	}
	return &DamageError{d}
}

// newestTime returns the largest time that the records of a segment may have, in ms. Say that offsets 0 to 49 are a month old, and that 50
// to 99 are lost. Those count as being as new as offset 100. Otherwise retention would move the log start to 100, and the other replicas
// would delete good copies of records that may be from yesterday.
func (h *holeTracker) newestTime(s *segment.Segment) (int64, error) {
	newest, _, err := s.MaxTime()
	holes := s.Holes()
	if err != nil || len(holes) == 0 || holes[len(holes)-1].End < s.Size() { // mutant: expire-hole
		return newest, err
	}
	next, ok, err := h.log.firstBatchFrom(holes[len(holes)-1].To)
	if !ok {
		return math.MaxInt64, err
	}
	return max(newest, next.MaxTimestamp), nil
}

func endsWithHole(s *segment.Segment) bool {
	holes := s.Holes()
	return len(holes) > 0 && holes[len(holes)-1].End >= s.Size()
}

// beginOpen accepts every gap, until a manifest or the log end gives a limit.
func (h *holeTracker) beginOpen() {
	h.atOpen = &knownAtOpen{}
	h.setGapsBelow(math.MaxInt64)
}

func (h *holeTracker) endOpen()        { h.atOpen = nil }
func (h *holeTracker) isOpening() bool { return h.atOpen != nil }

// These three are only for Open; see knownAtOpen.
func (h *holeTracker) expectLost(lost ...segment.Hole) {
	h.atOpen.lost = append(h.atOpen.lost, lost...)
}
func (h *holeTracker) expectedLost() []segment.Hole { return h.atOpen.lost }
func (h *holeTracker) expectTornFrom(base int64)    { h.atOpen.tornFrom = base }
