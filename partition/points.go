package partition

import (
	"errors"
	"slices"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
)

// These sizes are in bytes.
const (
	// pointSpacing is the distance between the points that appends take. A truncation replays up to about that much.
	pointSpacing = 1 << 20
	// A scan of minPointGain costs about as much as reading a point and its indexes. With a dense index, minPointEntries index
	// entries are reason enough, because an advance frees their memory.
	minPointGain    = 64 << 10
	minPointEntries = 16
	// producerBytes is about what one producer adds to a point.
	producerBytes = 128
)

// spacingPerState keeps the work of taking points to about a hundredth of that of the appends, however many producers there are.
const spacingPerState = 16

// points is a log as the owner of its points. The recent ones are in memory, where they serve truncations. A pointAdvance makes one
// of them the durable point, which also serves recovery.
type points struct{ p *Partition }

// uncovered returns the bytes of the active segment that lie after a place, which may be nil.
func (b *bounds) uncovered(by *place) int64 {
	if by != nil && by.base == b.activeBase {
		return b.endPos - by.size
	}
	return b.endPos
}

// backlog returns the bytes of the active segment above the durable point, or 0 if they are too few to matter.
func (ps points) backlog() int64 {
	n := ps.p.log.bounds().uncovered(ps.p.pointFile.saved.Load())
	if n < min(minPointGain, minPointEntries*int64(ps.p.Config().IndexIntervalBytes)) {
		return 0
	}
	return max(0, n)
}

func (ps points) stateBytesLocked() int64 { return producerBytes * int64(ps.p.producers.count()) }

// dueLocked reports whether the durable point should advance. What is derived from a damaged log may be wrong (partition.P9).
func (ps points) dueLocked() bool {
	return ps.backlog() > ps.stateBytesLocked() && !ps.p.log.isOffline() && !ps.p.holes.any()
}

// sinceNewestLocked returns the bytes of the active segment that no point covers.
func (ps points) sinceNewestLocked() int64 {
	b, recent := ps.p.log.bounds(), ps.p.mu.recentPoints
	if len(recent) == 0 {
		return b.uncovered(ps.p.pointFile.saved.Load())
	}
	newest := recent[len(recent)-1].place()
	return b.uncovered(&newest)
}

// appendedLocked follows each append.
func (ps points) appendedLocked() {
	if ps.backlog() == 0 {
		return
	}
	ps.wakeOwner()
	if ps.sinceNewestLocked() >= max(pointSpacing, spacingPerState*ps.stateBytesLocked()) {
		ps.takeLocked()
	}
}

func (ps points) wakeOwner() {
	if ps.p.pointDue != nil {
		ps.p.pointDue()
	}
}

// takeLocked adds a point at the log end if one is due. Two earlier ones stay: the newest that is committed, and the next, which a
// lagging high watermark reaches first.
func (ps points) takeLocked() {
	p, s := ps.p, ps.p.log.Active()
	if !ps.dueLocked() || ps.sinceNewestLocked() == 0 {
		return
	}
	err := s.Activate() // After a clean start there may have been no append.
	if errors.Is(err, segment.ErrIndex) {
		s.SuspectIndex()
	}
	if err != nil {
		return
	}
	p.log.markDirtyLocked() // Close must seal it again.
	if s.IndexSuspect() {
		return
	}
	pt := &point{Version: pointVersion, Prefix: s.Prefix(p.LogEndOffset()), in: s, frozen: p.producers.freeze()}
	recent, committed := p.mu.recentPoints, ps.countUpToLocked(p.HighWatermark())
	recent = slices.Delete(recent, min(committed+1, len(recent)), len(recent))
	p.mu.recentPoints = append(slices.Delete(recent, 0, max(0, committed-1)), pt)
}

// countUpToLocked returns how many recent points lie at or below an offset.
func (ps points) countUpToLocked(offset int64) (n int) {
	for n < len(ps.p.mu.recentPoints) && ps.p.mu.recentPoints[n].End <= offset {
		n++
	}
	return n
}

// recentLocked returns the newest recent point at or below an offset, or nil.
func (ps points) recentLocked(offset int64) *point {
	if n := ps.countUpToLocked(offset); n > 0 && !ps.p.mu.recentPoints[n-1].in.Retired() {
		return ps.p.mu.recentPoints[n-1]
	}
	return nil
}

// loadLocked loads the producers of the newest point that lies above one offset and not above another, and returns where that is.
func (ps points) loadLocked(into *producer.State, above, limit int64) (at int64, ok bool) {
	p, pt := ps.p, ps.recentLocked(limit)
	if saved := p.pointFile.saved.Load(); pt == nil && saved != nil && above < saved.end && saved.end <= limit {
		if pt = readPoint(p.log.fs(), p.log.dir()); pt != nil && pt.place() != *saved {
			return 0, false
		}
	}
	if pt == nil || pt.End <= above || p.holes.any() {
		return 0, false
	}
	return pt.End, pt.loadProducers(into) == nil
}

func (ps points) forgetLocked(which func(place) bool) {
	ps.p.mu.recentPoints = slices.DeleteFunc(ps.p.mu.recentPoints, func(pt *point) bool { return which(pt.place()) })
}

// discardLocked must precede every change that makes some points wrong (partition.P15).
func (ps points) discardLocked(wrong func(place) bool) error {
	ps.forgetLocked(wrong)
	defer ps.wakeOwner() // An idle log needs a new point too.
	return ps.p.pointFile.discard(wrong)
}

// discardFor is discardLocked for a commit, which holds Partition.mu only for a truncation or a restart.
func (ps points) discardFor(c *change) error {
	switch {
	case !c.rewrites(ps.p.Offsets()):
		return nil
	case c.truncateTo != nil:
		return ps.discardLocked(above(*c.truncateTo))
	case c.restart != nil:
		return ps.discardLocked(everywhere)
	case c.swap != nil: // Appends do not wait for this. The recent points of retired segments are never used.
		return ps.p.pointFile.discard(func(at place) bool { return at.base <= c.swap.old[len(c.swap.old)-1].Base() })
	}
	ps.p.mu.Lock()
	defer ps.p.mu.Unlock()
	return ps.discardLocked(everywhere)
}
