package partition

import (
	"errors"
	"io/fs"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/segment"
)

// checks is the state of the detection of damage. Segments use it in the middle of any read, so none of it needs the log's locks.
type checks struct {
	gapsBelow atomic.Int64 // see GapsBelow
	gapLimit  atomic.Int64 // see LimitGaps
	// found counts discoveries of holes. healthyAt is its value when the log was last seen to have none.
	found, healthyAt atomic.Uint32
	// indexesDue and manifestDue ask for work that a reader cannot do itself.
	indexesDue, manifestDue atomic.Bool
	// rebuilding is held while indexes are rebuilt. Lock order: rebuilding, then changing.
	rebuilding sync.Mutex
	opening    *opening // nil once Open has returned
	abortFree  atomic.Pointer[abortFree]
	unsettled  atomic.Pointer[unsettled]
	unverified atomic.Pointer[Unverified]
}

// Damage returns the known damage between local start and log end, in offset order. It takes no lock, and costs two atomic loads for
// a healthy log.
func (p *Partition) Damage() (list []Damage) {
	found := p.checks.found.Load()
	if found == p.checks.healthyAt.Load() {
		return nil
	}
	start := p.LocalStart()
	for _, s := range p.log.From(start) {
		for _, h := range s.Holes() {
			if h.To > max(h.From, start) {
				list = append(list, damageOf(s, h, start))
			}
		}
	}
	if len(list) == 0 {
		p.checks.healthyAt.Store(found)
	}
	return list
}

func damageOf(s *segment.Segment, h segment.Hole, start int64) Damage {
	return Damage{From: max(h.From, start), To: h.To, File: s.LogPath(), Cause: h.Cause, Unreadable: h.Unreadable}
}

// ReadableAgain reports whether the disk delivers the records of Unreadable damage now. Repair then needs no other replica.
func (p *Partition) ReadableAgain(d Damage) bool {
	s := p.log.From(d.From)[0]
	h, ok := unreadableAt(s, d.From)
	return ok && s.ReadableAgain(h)
}

// unreadableAt returns the Unreadable hole that includes an offset.
func unreadableAt(s *segment.Segment, offset int64) (h segment.Hole, ok bool) {
	for _, h := range s.Holes() {
		if h.Unreadable && h.From <= offset && offset < h.To {
			return h, true
		}
	}
	return h, false
}

// damageIn returns the damage that overlaps the offsets from from to to.
func (p *Partition) damageIn(from, to int64) []Damage {
	return slices.DeleteFunc(p.Damage(), func(d Damage) bool { return d.To <= from || d.From >= to })
}

// GapsBelow returns the highest offset at which a gap in this log may end. A later gap is damage. It is the end of what compaction
// may have touched, here or on the replica that the records came from. In a log that another program has written it is the end of
// those records, until a whole scrub has shown where their gaps are.
func (p *Partition) GapsBelow() int64 { return p.checks.gapsBelow.Load() }

// LimitGaps makes AppendAsFollower refuse a gap that ends above an offset. Only the caller can know how far the other replica may
// be compacted, so every gap is accepted until the first call.
func (p *Partition) LimitGaps(below int64) { p.checks.gapLimit.Store(below) }

// segmentOwner is a Partition as its segments see it.
type segmentOwner struct{ p *Partition }

// Expect implements segment.Owner.
func (o segmentOwner) Expect(s *segment.Segment) (x segment.Expect, ok bool) {
	p := o.p
	b := p.log.bounds()
	if b == nil { // Open is still listing the segments
		return x, false
	}
	segs := p.log.From(s.Base())
	if segs[0] != s || s.Retired() {
		return x, false
	}
	x = segment.Expect{Start: p.log.localStartOf(b), End: b.LogEnd, Size: -1}
	switch {
	case len(segs) > 1:
		x.End, x.Size = segs[1].Base(), s.Size()
	case b.activeBase == s.Base():
		x.Size = b.endPos
	}
	x.GapsBelow = p.GapsBelow() // after the size, because it is raised before a gap is written
	if opening := p.checks.opening; opening != nil {
		x.Lost = opening.lost
		if x.Recovering = s.Base() >= opening.unscanned; x.Recovering {
			x.Size = -1
		}
	}
	return x, true
}

// HolesChanged implements segment.Owner.
func (o segmentOwner) HolesChanged(*segment.Segment) {
	p := o.p
	p.checks.found.Add(1)
	p.checks.manifestDue.Store(true)
	o.wake()
	if p.damaged != nil && p.checks.opening == nil && len(p.Damage()) > 0 {
		p.damaged()
	}
}

// IndexSuspect implements segment.Owner.
func (o segmentOwner) IndexSuspect(*segment.Segment) {
	o.p.checks.indexesDue.Store(true)
	o.wake()
}

func (o segmentOwner) wake() {
	if o.p.needsUpkeep != nil && o.p.checks.opening == nil {
		o.p.needsUpkeep()
	}
}

// epochsOnRecordLocked returns a segment.Expect.Epoch for the records that the log has now.
func (p *Partition) epochsOnRecordLocked() func(int64) (int32, bool) {
	epochs, from, end := p.mu.epochs.Clone(), p.mu.epochsFrom, p.LogEndOffset()
	return func(offset int64) (int32, bool) {
		if offset >= end { // appended since
			return model.NoEpoch, false
		}
		e := epochs.At(offset)
		return e, e >= 0 && offset >= from
	}
}

// withEpochs adds the leader epochs to what a check expects. Reads leave them out, because they need the lock.
func (p *Partition) withEpochs() func(*segment.Expect) {
	p.mu.Lock()
	defer p.mu.Unlock()
	epochs, generation := p.epochsOnRecordLocked(), p.Generation()
	return func(x *segment.Expect) {
		if p.Generation() == generation { // otherwise they may describe other records
			x.Epoch = epochs
		}
	}
}

// markLost turns the segments whose log files have been removed into holes, and reports whether there were any.
func (p *Partition) markLost() (marked bool) {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Err() != nil {
		return false
	}
	for _, s := range p.log.Segments() {
		x, _ := (segmentOwner{p}).Expect(s)
		if _, err := p.log.fs().Stat(s.LogPath()); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if s.MarkLost(x.End) != nil { // the whole directory is gone
			return false
		}
		p.log.markDirtyLocked()
		marked = true
		(segmentOwner{p}).HolesChanged(s)
		if s == p.log.Active() && s.Size() > 0 && p.rollLocked(p.LogEndOffset()) != nil {
			return false
		}
	}
	return marked
}

// newestTime returns the largest time that the records of a segment may have, in ms. Those of a hole at its end are taken to be as
// new as the next good batch, so that retention never deletes from other replicas what this one has merely lost.
func (p *Partition) newestTime(s *segment.Segment) (int64, error) {
	newest, _, err := s.MaxTime()
	holes := s.Holes()
	if err != nil || len(holes) == 0 || holes[len(holes)-1].End < s.Size() { // mutant: expire-hole
		return newest, err
	}
	next, ok, err := p.log.firstBatchFrom(holes[len(holes)-1].To)
	if !ok {
		return math.MaxInt64, err
	}
	return max(newest, next.MaxTimestamp), nil
}
