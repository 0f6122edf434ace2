package partition

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// opening is what Open knows about a log before it has read it.
type opening struct {
	// knownDamage is manifest.Damage.
	knownDamage [][2]int64
	// end is the offset that the log must reach. Bad bytes below synced are damage; only the manifest proves that records are missing,
	// because a truncation lowers the recovery point before its checkpoint.
	end, synced int64
	// afterKafka and endInDoubt are those of Options.
	afterKafka, endInDoubt bool
	epochFileWrong         bool
	// hasPoint is set if the durable point has a file, and point if that fits the log.
	hasPoint bool
	point    *point
	// scannedFrom is the offset from which recovery has replayed the producers.
	scannedFrom int64
	// skipped has the offsets that recovery would have scanned without the durable point.
	skipped offsetRange
	// otherFiles has the names in the folder that belong to no segment.
	otherFiles []string
	// progress is that of Options.
	progress func(scanned, left int64)
}

// findEnd returns the end of a cleanly closed log. The last index entry leads near it. If anything is wrong there, the segment is
// scanned.
func (p opener) findEnd(m *manifest) (int64, error) {
	s := p.log.Active()
	end := s.Base()
	var err error
	if s.Size() > 0 {
		err = s.Last(func(h record.Header) { end = h.LastOffset() + 1 })
	}
	expected := m == nil || end == m.End || s.Size() == 0 && end > m.End // mutant: skip-recovery
	if errors.Is(err, segment.ErrIndex) || errors.Is(err, record.ErrCorrupt) || err == nil && !expected {
		if err := p.points.discardLocked(everywhere); err != nil {
			return 0, err
		}
		return p.recover(context.Background(), p.log.bounds().LogStart)
	}
	return end, err
}

// unsynced returns the segments that a recovery has to scan.
func (p opener) unsynced(start int64) []*segment.Segment {
	// The checkpoint of the recovery point may be older than a roll that the manifest knows of.
	if pt := p.usablePoint(); pt != nil && pt.Base <= p.checks.opening.synced {
		start = max(start, pt.Base)
	}
	return p.log.Unsynced(max(p.RecoveryPoint(), start))
}

// recover scans the segments that may hold what was not synced, and rebuilds their indexes.
func (p opener) recover(ctx context.Context, start int64) (end int64, err error) {
	segs, o := p.log.Segments(), p.checks.opening
	first := len(segs) - len(p.unsynced(start))
	p.holes.expectTornFrom(segs[first].Base())
	o.scannedFrom = segs[first].Base()
	for i, s := range segs[:first] {
		// The indexes that the manifest covers are checked when they are first used, as after a clean stop.
		if segs[i+1].Base() > p.manifest.storedEnd() && !s.IndexSane() {
			if err := p.reindexLocked(s); err != nil {
				return 0, err
			}
		}
	}
	buf, release := borrowRecoveryBuffer(p.log.Size())
	defer release()
	p.log.markDirtyLocked() // the next clean stop must save the rebuilt state; mutant: unsynced-recovery
	for i, torn := first, false; i < len(segs); i++ {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		s, last := segs[i], i == len(segs)-1
		// A gap before a provisional segment means lost records. An empty last segment was rolled for records that never
		// arrived.
		if i > first && s.Base() != end && s.Base() > o.end && (s.Provisional() || torn || last && s.Size() == 0) {
			if err := p.log.DropProvisional(i); err != nil || !o.endInDoubt {
				return end, err
			}
			break // An Open that was interrupted may have rolled it after the room for markers.
		}
		if end, torn, err = p.recoverSegment(segs[i:], i > first && len(segs[i-1].Holes()) == 0, buf); err != nil {
			return 0, err
		}
		if !last {
			if err := s.Seal(); err != nil {
				return 0, err
			}
		}
	}
	p.log.Active().LimitIndexMemory()
	if o.endInDoubt {
		end = p.leaveRoomForMarkers(end)
	}
	return end, p.rollAfterHole(end)
}

// recoverSegment scans the first of some segments, from the durable point if that lies in it. hasProducers is set if those in memory
// are the ones at its base.
func (p opener) recoverSegment(segs []*segment.Segment, hasProducers bool, buf []byte) (end int64, torn bool, err error) {
	s := segs[0]
	if pt := p.usablePoint(); pt != nil && pt.in == s {
		checker, err := p.resume(pt)
		if err == nil {
			end, torn, err = p.scan(segs, checker, buf)
		}
		if !errors.Is(err, errPointUnfit) {
			p.checks.opening.scannedFrom = pt.End
			return end, torn, err
		}
		if err := p.points.discardLocked(everywhere); err != nil {
			return 0, false, err
		}
		hasProducers, p.checks.opening.scannedFrom = false, s.Base()
	}
	// The producer state at the base of a segment determines which transactions its markers abort (partition.P9).
	if !hasProducers {
		if err := p.producers.reload(&p.points, s.Base(), s.Base()); err != nil {
			return 0, false, err
		}
	}
	s.Reset()
	return p.scan(segs, s.NewChecker(), buf)
}

// leaveRoomForMarkers ends the log with a hole of one offset for each open transaction, and returns the new end.
func (p opener) leaveRoomForMarkers(end int64) int64 {
	s, to := p.log.Active(), end
	for known := range p.producers.all() {
		if known.TxnFirstOffset >= 0 {
			to++
		}
	}
	segs := p.log.Segments()
	if to == end || endsWithHole(s) || s.Size() == 0 && len(segs) > 1 && endsWithHole(segs[len(segs)-2]) {
		return end
	}
	p.recordHolesLocked(s, append(slices.Clone(s.Holes()), segment.Hole{From: end, To: to, Pos: s.Size(), End: s.Size(),
		Cause: "the journal was damaged, and may have held the end of a transaction"}))
	return to
}

// rollAfterHole records the end of a log whose last records are lost, so that their offsets are never used again.
func (p opener) rollAfterHole(end int64) error {
	s := p.log.Active()
	if !endsWithHole(s) || end == s.Base() {
		return nil
	}
	if err := p.log.Roll(end); err != nil {
		return err
	}
	return p.log.SyncProvisional()
}

// tinyLog is the size in bytes below which opening a log's files costs more than scanning them.
const tinyLog = 16 << 10

// recoveryBuffers saves a start with many logs from allocating and clearing a buffer for each.
var recoveryBuffers = sync.Pool{New: func() any { return new([segment.ScanSize]byte) }}

// borrowRecoveryBuffer returns nil for a tiny log. A scan then allocates what it needs.
func borrowRecoveryBuffer(logBytes int64) (buf []byte, release func()) {
	if logBytes < tinyLog {
		return nil, func() {}
	}
	b := recoveryBuffers.Get().(*[segment.ScanSize]byte)
	return b[:0], func() { recoveryBuffers.Put(b) }
}

// errTorn ends a scan at a torn tail.
var errTorn = errors.New("a torn tail")

// scan reads the first of some segments, rebuilding its indexes, and returns the end of the log so far. It cuts a torn tail, and
// records all other damage as holes (partition.P6). A scan that has skipped a prefix leaves damage to one that does not.
func (p opener) scan(segs []*segment.Segment, checker *segment.Checker, buf []byte) (end int64, torn bool, err error) {
	s, o := segs[0], p.checks.opening
	mayBeTorn := len(segs) == 1 || segs[1].Provisional() || o.afterKafka
	x := segment.Expect{Start: p.LogStartOffset(), GapsBelow: p.GapsBelow(), Size: -1, Lost: p.holes.expectedLost(), Epoch: p.epochInRecovery}
	if !mayBeTorn {
		x.End, x.Size = segs[1].Base(), s.Size()
	}
	interval, resumed, reported := p.Config().IndexIntervalBytes, checker.Pos() > 0, checker.Pos()
	later := bytesToScan(segs[1:], p.usablePoint())
	report := func(pos int64) {
		if o.progress != nil {
			o.progress(pos-reported, s.Size()-pos+later)
		}
		reported = pos
	}
	_, err = checker.Run(nil, x, segment.Visitor{
		Buf: buf,
		Batch: func(b record.Batch, pos int64) error {
			s.Indexed(b, pos, interval)
			p.epochs.beginIfNewer(b.LeaderEpoch(), b.BaseOffset()) // others are known from the file
			if pos-reported >= segment.ScanSize {
				report(pos)
			}
			return p.producers.addStored(b, s)
		},
		Hole: func(h segment.Hole, _ bool) error {
			if !mayBeTorn || h.From < o.synced {
				return nil
			}
			return tornTail(segs, h)
		},
	})
	report(s.Size())
	holes, end := checker.Holes(), checker.Next()
	var cut segment.Hole
	if torn = errors.Is(err, errTorn); torn {
		cut, holes, err = holes[len(holes)-1], holes[:len(holes)-1], nil
		end = cut.From
	}
	if err != nil {
		return 0, false, err
	}
	if mayBeTorn && !torn {
		holes, end = o.withLostTail(segs, holes, end)
	}
	if resumed && len(holes) > 0 {
		return 0, false, errPointUnfit
	}
	p.recordHolesLocked(s, holes)
	if torn {
		err = s.Truncate(cut.Pos)
	}
	return end, torn, err
}

// tornTail returns errTorn if a hole in bytes that were never synced is where the log ends. Good batches after bytes that no power
// failure explains may be the last copy of acknowledged records.
func tornTail(segs []*segment.Segment, h segment.Hole) error {
	torn := h.End == segs[0].Size() && (len(segs) == 1 || segs[1].Size() == 0)
	if h.Unreadable { // the bytes may be intact, so they are never cut off
		if torn {
			return fmt.Errorf("the end of %s: %w: %s", segs[0].LogPath(), segment.ErrUnreadable, h.Cause)
		}
		return nil
	}
	if !torn {
		var err error
		if torn, err = segs[0].LooksTorn(h); err != nil {
			return err
		}
	}
	if torn { // mutant: cut-at-damage
		return errTorn
	}
	return nil
}

// withLostTail completes the holes of a segment whose end the scan could not know, and returns that end.
func (o *opening) withLostTail(segs []*segment.Segment, holes []segment.Hole, end int64) ([]segment.Hole, int64) {
	size := segs[0].Size()
	badBytes := len(holes) > 0 && holes[len(holes)-1].End == size
	to := o.end
	if badBytes {
		to = o.synced
	}
	if len(segs) > 1 {
		to = segs[1].Base()
	}
	switch {
	case badBytes:
		holes[len(holes)-1].To = max(end, to)
	case end < min(to, o.end): // mutant: ignore-lost-tail
		holes = append(holes, segment.Hole{From: end, To: to, Pos: size, End: size,
			Cause: "the last records are missing: a file was cut short or removed"})
	default:
		return holes, end
	}
	return holes, max(end, to)
}

func (p opener) recordHolesLocked(s *segment.Segment, holes []segment.Hole) {
	if len(holes) == 0 {
		return
	}
	s.SetHoles(holes)
	p.asOwner.HolesChanged(s)
	if end := holes[len(holes)-1].To; end > p.checks.opening.end { // an epoch may have begun in a hole
		p.epochs.doubtBelow(end)
	}
}

// epochInRecovery is a segment.Expect.Epoch. The files need not have the epochs of records that were not synced (partition.P7).
func (p opener) epochInRecovery(offset int64) (epoch int32, certain bool) {
	o := p.checks.opening
	if offset >= o.synced {
		return model.NoEpoch, false
	}
	epoch = p.epochs.at(offset)
	return epoch, epoch >= 0 && offset >= p.epochs.doubtedBelow() && offset < o.end
}

// syncRecovered makes durable what a killed process may have left in the page cache only: renames, removals and a truncation.
// Otherwise a later power failure could bring a plan, a snapshot or cut records back after new records have taken their offsets.
func (p opener) syncRecovered() error {
	if err := p.log.Active().SyncFiles(); err != nil {
		return err
	}
	return p.log.syncFolder()
}

// findLost examines the segments in which the manifest shows damage, once the end of the log is known.
func (p opener) findLost() error {
	p.holes.expectTornFrom(math.MaxInt64)
	epochs, examined := p.epochs.onRecord(), map[*segment.Segment]bool{}
	for _, h := range p.holes.expectedLost() {
		if h.To <= p.LocalStart() {
			continue
		}
		// A file that was put back divides a range among several segments.
		for segs := p.log.From(max(p.LocalStart(), min(h.From, h.To-1))); len(segs) > 0 && segs[0].Base() < h.To; segs = segs[1:] {
			if examined[segs[0]] {
				continue
			}
			examined[segs[0]] = true
			if err := segs[0].Examine(nil, func(x *segment.Expect) { x.Epoch = epochs }); err != nil {
				return err
			}
		}
	}
	return nil
}

// errPointUnfit means that a segment must be scanned from its start after all.
var errPointUnfit = errors.New("the durable point does not fit the segment")

// bytesToScan returns how much a recovery reads of some segments, if the point holds. pt may be nil.
func bytesToScan(segs []*segment.Segment, pt *point) (n int64) {
	for _, s := range segs {
		n += s.Size()
		if pt != nil && pt.in == s {
			n -= pt.Size
		}
	}
	return n
}

func (p opener) usablePoint() *point {
	if !p.points.isSaved() {
		return nil
	}
	return p.checks.opening.point
}

func (p opener) resume(pt *point) (*segment.Checker, error) {
	checker, ok := pt.Resume(pt.in)
	if !ok || p.producers.restore(pt) != nil { // mutant: point-without-producers
		return nil, errPointUnfit
	}
	for _, e := range pt.Epochs {
		p.epochs.beginIfNewer(e.Epoch, e.Start)
	}
	return checker, nil
}
