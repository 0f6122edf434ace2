package partition

import (
	"errors"
	"slices"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
)

// points owns the shortcuts into the active segment. A point is a position there, with all that a scan knows when it gets that far: the
// producers, the epochs and the index entries. Say that the segment has 500 MB, ends at offset 9000, and has a point at 8900. A truncation to
// 8990 then replays 90 offsets, and a recovery scans 100.
//
// The recent points are in memory, where they serve truncations. A pointAdvance makes one of them the durable point, which also serves
// recovery. Unlike the recovery point, it never decides which records exist or count as synced, so losing it costs only time.
//
// A point must give what a scan of its whole segment would (partition.P15). So it is durably discarded before the batches below it change,
// or what is derived from them. After a truncation to 8800, it would bring back producers whose batches are gone.
type points struct {
	log       *localLog
	holes     *holeTracker
	producers *producerState
	// onDue is Options.PointDue.
	onDue func()
	// recent has up to three points above the durable one, in order. It needs mu.
	recent []*point
	file   pointFile
}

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

func (ps *points) init(log *localLog, holes *holeTracker, producers *producerState, onDue func()) {
	ps.log, ps.holes, ps.producers, ps.onDue, ps.file.log = log, holes, producers, onDue, log
}

// open returns the point in the file if it fits the log. Otherwise, or unless it may be used, it removes the file and returns nil.
func (ps *points) open(mayUse bool) (*point, error) {
	if pt := readPoint(ps.log.fs(), ps.log.dir()); pt != nil && mayUse {
		pt.in = ps.log.From(pt.Base)[0]
		if !pt.in.Provisional() && pt.Fits(pt.in) {
			ps.file.saved.Store(new(pt.place()))
			return pt, nil
		}
	}
	ps.file.saved.Store(&place{})
	return nil, ps.discardLocked(everywhere)
}

func (ps *points) isSaved() bool { return ps.file.saved.Load() != nil }

// appendedLocked follows each append.
func (ps *points) appendedLocked() {
	if ps.backlog() == 0 {
		return
	}
	ps.notify()
	if ps.sinceNewestLocked() >= max(pointSpacing, spacingPerState*ps.stateBytesLocked()) {
		ps.takeLocked()
	}
}

func (ps *points) notify() {
	if ps.onDue != nil {
		ps.onDue()
	}
}

// backlog returns the bytes of the active segment above the durable point, or 0 if they are too few to matter.
func (ps *points) backlog() int64 {
	n := ps.log.bounds().uncovered(ps.file.saved.Load())
	if n < min(minPointGain, minPointEntries*int64(ps.log.config().IndexIntervalBytes)) {
		return 0
	}
	return max(0, n)
}

// uncovered returns the bytes of the active segment that lie after a place, which may be nil.
func (b *bounds) uncovered(by *place) int64 {
	if by != nil && by.base == b.activeBase {
		return b.endPos - by.size
	}
	return b.endPos
}

// sinceNewestLocked returns the bytes of the active segment that no point covers.
func (ps *points) sinceNewestLocked() int64 {
	b := ps.log.bounds()
	if len(ps.recent) == 0 {
		return b.uncovered(ps.file.saved.Load())
	}
	newest := ps.recent[len(ps.recent)-1].place()
	return b.uncovered(&newest)
}

func (ps *points) stateBytesLocked() int64 { return producerBytes * int64(ps.producers.count()) }

// dueLocked reports whether a new point would save more than it costs. A damaged log gets none, because its producers may be wrong.
func (ps *points) dueLocked() bool {
	return ps.backlog() > ps.stateBytesLocked() && !ps.log.isOffline() && !ps.holes.any()
}

// takeLocked adds a point at the log end if one is due. Two earlier ones stay: the newest that is committed, and the next, which a
// lagging high watermark reaches first.
func (ps *points) takeLocked() {
	s := ps.log.Active()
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
	ps.log.markDirtyLocked() // Close must seal it again.
	if s.IndexSuspect() {
		return
	}
	pt := &point{Version: pointVersion, Prefix: s.Prefix(ps.log.end()), in: s, frozen: ps.producers.freeze()}
	committed := ps.countUpToLocked(ps.log.highWatermark())
	recent := slices.Delete(ps.recent, min(committed+1, len(ps.recent)), len(ps.recent))
	ps.recent = append(slices.Delete(recent, 0, max(0, committed-1)), pt)
}

// countUpToLocked returns how many recent points lie at or below an offset.
func (ps *points) countUpToLocked(offset int64) (n int) {
	for n < len(ps.recent) && ps.recent[n].End <= offset {
		n++
	}
	return n
}

// recentLocked returns the newest recent point at or below an offset, or nil.
func (ps *points) recentLocked(offset int64) *point {
	if n := ps.countUpToLocked(offset); n > 0 && !ps.recent[n-1].in.Retired() {
		return ps.recent[n-1]
	}
	return nil
}

// loadLocked loads the producers of the newest point that lies above one offset and not above another, and returns where that is.
func (ps *points) loadLocked(into *producer.State, above, limit int64) (at int64, ok bool) {
	pt := ps.recentLocked(limit)
	if saved := ps.file.saved.Load(); pt == nil && saved != nil && above < saved.end && saved.end <= limit {
		pt = readPoint(ps.log.fs(), ps.log.dir())
		if pt != nil && pt.place() != *saved {
			return 0, false
		}
	}
	if pt == nil || pt.End <= above || ps.holes.any() {
		return 0, false
	}
	return pt.End, pt.loadProducers(into) == nil
}

// discardLocked must precede every change that makes some points wrong.
func (ps *points) discardLocked(wrong func(place) bool) error {
	ps.forgetLocked(wrong)
	defer ps.notify() // An idle log needs a new point too.
	return ps.file.discard(wrong)
}

// discardSaved is discardLocked for the durable point alone. Appends do not wait for it.
func (ps *points) discardSaved(wrong func(place) bool) error { return ps.file.discard(wrong) }

func (ps *points) forgetLocked(which func(place) bool) {
	ps.recent = slices.DeleteFunc(ps.recent, func(pt *point) bool { return which(pt.place()) })
}
