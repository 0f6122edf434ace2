package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// recovery finds the end of a log at Open. It scans what may not be synced, and rebuilds the indexes, producers and epochs from it.
//
// Its one hard question is what bad bytes mean (partition.P6). Say that the log was synced below offset 100:
//
//   - Bad bytes at 150, with nothing behind them or with zeroed sectors, are a torn tail. A power failure explains them, and nobody was told
//     that they are durable. The log is cut there, even if good batches follow, and the replica fetches those records again.
//   - Other bad bytes at 150, such as a flipped bit before good batches, are a hole. A cut would remove what may be the last copy of 151 on.
//   - Bad bytes at 50 are always a hole, and so are missing records that the manifest claims. The log keeps its end. A shorter one would
//     give the offsets of acknowledged records to new ones, and as a leader would have its followers truncate them.
type recovery struct {
	p *Partition
	// start is the local start.
	start int64
	// Bad bytes below synced are damage. But only listedEnd, the manifest's end, proves that records are missing altogether: after a truncation,
	// the checkpoint of the recovery point is too high for a while.
	synced, listedEnd int64
	// afterKafka, endInDoubt and progress are those of Options.
	afterKafka, endInDoubt bool
	progress               func(scanned, left int64)
	// point is the durable point if that fits the log.
	point *point
	// scannedFrom is the offset from which the scan has replayed the producers.
	scannedFrom int64
}

// afterCleanStop reads only from the last index entry on. If anything is wrong there, or the manifest has another end, it scans after all.
func (r *recovery) afterCleanStop(m *manifest) (end int64, err error) {
	s := r.p.log.Active()
	end = s.Base()
	if s.Size() > 0 {
		err = s.Last(func(h record.Header) { end = h.LastOffset() + 1 })
	}
	expected := m == nil || end == m.End || (s.Size() == 0 && end > m.End) // mutant: skip-recovery
	if errors.Is(err, segment.ErrIndex) || errors.Is(err, record.ErrCorrupt) || (err == nil && !expected) {
		if err := r.p.points.discardLocked(everywhere); err != nil {
			return 0, err
		}
		return r.scanUnsynced(context.Background())
	}
	return end, err
}

// syncWhatWasFound makes durable what a killed process may have left in the page cache only: records, renames, removals and a truncation.
// Otherwise a later power failure could bring a plan, a snapshot or cut records back after new records have taken their offsets.
func (r *recovery) syncWhatWasFound() error {
	if err := r.p.log.Active().SyncFiles(); err != nil {
		return err
	}
	return r.p.log.syncFolder()
}

// scanUnsynced goes through the segments from the recovery point on, and returns the log end.
func (r *recovery) scanUnsynced(ctx context.Context) (end int64, err error) {
	p := r.p
	from := max(p.RecoveryPoint(), r.start)
	// The checkpoint of the recovery point may be older than a roll that the manifest knows of.
	if pt := r.usablePoint(); pt != nil && pt.Base <= r.synced {
		from = max(from, pt.Base)
	}
	segs := p.log.Segments()
	// If that is the base of a provisional segment, the one before it is scanned too, because nothing proves that it was synced.
	first := len(segs) - len(p.log.Unsynced(from))
	r.scannedFrom = segs[first].Base()
	p.holes.expectTornFrom(r.scannedFrom)
	for i, s := range segs[:first] {
		// The indexes that the manifest covers are checked when they are first used, as after a clean stop.
		if p.manifest.lacksSegment(segs[i+1]) && !s.IndexSane() {
			if err := p.reindexLocked(s); err != nil {
				return 0, err
			}
		}
	}
	buf, release := borrowScanBuffer(p.log.Size())
	defer release()
	// The next clean stop must save the rebuilt state.
	p.log.markDirtyLocked() // mutant: unsynced-recovery
	for i, torn := first, false; i < len(segs); i++ {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		s, last := segs[i], i == len(segs)-1
		// Say that the records so far end at 900, and that this segment begins at 1000. If it is provisional or follows a torn tail, a power
		// failure has taken 900 to 999. If it is the last and empty, it was rolled for records that never arrived. Then it goes, with all later
		// ones, and the log ends at 900. But not if the manifest says that the log has reached 1000.
		leavesGap := i > first && s.Base() != end && s.Base() > r.listedEnd
		if leavesGap && (s.Provisional() || torn || (last && s.Size() == 0)) {
			if err := p.log.DropProvisional(i); err != nil || !r.endInDoubt {
				return end, err
			}
			break // An Open that was interrupted may have rolled it after the room for markers.
		}
		hasProducers := i > first && len(segs[i-1].Holes()) == 0
		if end, torn, err = r.scanSegment(segs[i:], hasProducers, buf); err != nil {
			return 0, err
		}
		if !last {
			if err := s.Seal(); err != nil {
				return 0, err
			}
		}
	}
	p.log.Active().LimitIndexMemory()
	if r.endInDoubt {
		end = r.leaveRoomForMarkers(end)
	}
	return end, r.rollAfterHole(end)
}

// errPointUnfit means that a segment must be scanned from its start after all.
var errPointUnfit = errors.New("the durable point does not fit the segment")

// scanSegment scans the first of some segments, from the durable point if that lies in it. hasProducers is set if those in memory
// are the ones at its base.
func (r *recovery) scanSegment(segs []*segment.Segment, hasProducers bool, buf []byte) (end int64, torn bool, err error) {
	p, s := r.p, segs[0]
	if pt := r.usablePoint(); pt != nil && pt.in == s {
		checker, err := r.resumeAt(pt)
		if err == nil {
			end, torn, err = r.scan(segs, checker, buf)
		}
		if !errors.Is(err, errPointUnfit) {
			r.scannedFrom = pt.End
			return end, torn, err
		}
		if err := p.points.discardLocked(everywhere); err != nil {
			return 0, false, err
		}
		hasProducers, r.scannedFrom = false, s.Base()
	}
	// A marker does not say where its transaction began. So the transaction index needs the producers at the base of the segment.
	if !hasProducers {
		if err := p.producers.reload(&p.points, s.Base(), s.Base()); err != nil {
			return 0, false, err
		}
	}
	s.Reset()
	return r.scan(segs, s.NewChecker(), buf)
}

// usablePoint returns nil if Open has found no durable point, or has discarded it since.
func (r *recovery) usablePoint() *point {
	if !r.p.points.isSaved() {
		return nil
	}
	return r.point
}

// resumeAt brings indexes, producers and epochs to a point, and returns the Checker that goes on from there.
func (r *recovery) resumeAt(pt *point) (*segment.Checker, error) {
	checker, ok := pt.Resume(pt.in)
	if !ok || r.p.producers.restore(pt) != nil { // mutant: point-without-producers
		return nil, errPointUnfit
	}
	for _, e := range pt.Epochs {
		r.p.epochs.beginIfNewer(e.Epoch, e.Start)
	}
	return checker, nil
}

// scan reads the first of some segments, and returns the end of the log so far. It cuts a torn tail, and records all other damage as holes.
// A scan that began at a point leaves holes to one that begins at the base, because a damaged log neither gets nor uses a point.
func (r *recovery) scan(segs []*segment.Segment, checker *segment.Checker, buf []byte) (end int64, torn bool, err error) {
	p, s := r.p, segs[0]
	// A successor with a plain name proves that this segment was synced whole. Apache Kafka makes no such promise.
	mayBeTorn := len(segs) == 1 || segs[1].Provisional() || r.afterKafka
	x := segment.Expect{Start: r.start, GapsBelow: p.GapsBelow(), Size: -1, Lost: p.holes.expectedLost(), Epoch: r.epochOnRecord}
	if !mayBeTorn {
		x.End, x.Size = segs[1].Base(), s.Size()
	}
	interval, resumed, reported := p.Config().IndexIntervalBytes, checker.Pos() > 0, checker.Pos()
	later := bytesToScan(segs[1:], r.usablePoint())
	report := func(pos int64) {
		if r.progress != nil {
			r.progress(pos-reported, s.Size()-pos+later)
		}
		reported = pos
	}
	_, err = checker.Run(nil, x, segment.Visitor{
		Buf: buf,
		Batch: func(b record.Batch, pos int64) error {
			s.Indexed(b, pos, interval)
			p.epochs.beginIfNewer(b.LeaderEpoch(), b.BaseOffset())
			if pos-reported >= segment.ScanSize {
				report(pos)
			}
			return p.producers.addStored(b, s)
		},
		Hole: func(h segment.Hole, _ bool) error {
			if !mayBeTorn || h.From < r.synced {
				return nil
			}
			return tornTail(segs, h)
		},
	})
	report(s.Size())
	holes, end := checker.Holes(), checker.Next()
	var cut segment.Hole
	torn = errors.Is(err, errTorn)
	if torn {
		cut, holes, err = holes[len(holes)-1], holes[:len(holes)-1], nil
		end = cut.From
	}
	if err != nil {
		return 0, false, err
	}
	if mayBeTorn && !torn {
		holes, end = r.withLostTail(segs, holes, end)
	}
	if resumed && len(holes) > 0 {
		return 0, false, errPointUnfit
	}
	r.recordHoles(s, holes)
	if torn {
		err = s.Truncate(cut.Pos)
	}
	return end, torn, err
}

// errTorn ends a scan at a torn tail.
var errTorn = errors.New("a torn tail")

// tornTail judges bad bytes that were never synced. It returns errTorn if the log ends there, and nil if they are a hole.
func tornTail(segs []*segment.Segment, h segment.Hole) (err error) {
	torn := h.End == segs[0].Size() && (len(segs) == 1 || segs[1].Size() == 0) // No good batch follows.
	// Bytes that the disk fails to deliver may be intact, so they are never cut off. If they hide the log end, Open fails.
	if h.Unreadable {
		if torn {
			return fmt.Errorf("the end of %s: %w: %s", segs[0].LogPath(), segment.ErrUnreadable, h.Cause)
		}
		return nil
	}
	if !torn { // A power failure can leave sectors of zeros before later ones that have reached the disk.
		if torn, err = segs[0].LooksTorn(h); err != nil {
			return err
		}
	}
	if torn { // mutant: cut-at-damage
		return errTorn
	}
	return nil
}

// withLostTail completes the holes of a segment whose end the scan could not know, and returns that end. Say that the good batches end at 80.
// If bad bytes follow, the hole reaches as far as the log was synced. If nothing follows, there is a hole only if the manifest claims more.
func (r *recovery) withLostTail(segs []*segment.Segment, holes []segment.Hole, end int64) ([]segment.Hole, int64) {
	size := segs[0].Size()
	badBytes := len(holes) > 0 && holes[len(holes)-1].End == size
	to := r.listedEnd
	if badBytes {
		to = r.synced
	}
	if len(segs) > 1 {
		to = segs[1].Base()
	}
	switch {
	case badBytes:
		holes[len(holes)-1].To = max(end, to)
	case end < min(to, r.listedEnd): // mutant: ignore-lost-tail
		holes = append(holes, segment.Hole{From: end, To: to, Pos: size, End: size,
			Cause: "the last records are missing: a file was cut short or removed"})
	default:
		return holes, end
	}
	return holes, max(end, to)
}

// leaveRoomForMarkers ends the log with a hole of one offset for each open transaction, and returns the new end. Say that producer 7 has
// aborted at offset 200, and that the damaged journal had the only copy of that marker. Without the hole, the COMMIT of its next transaction
// would commit the aborted records too.
func (r *recovery) leaveRoomForMarkers(end int64) int64 {
	s, to := r.p.log.Active(), end
	for known := range r.p.producers.all() {
		if known.TxnFirstOffset >= 0 {
			to++
		}
	}
	segs := r.p.log.Segments()
	hasRoom := endsWithHole(s) || (s.Size() == 0 && len(segs) > 1 && endsWithHole(segs[len(segs)-2]))
	if to == end || hasRoom {
		return end
	}
	r.recordHoles(s, append(slices.Clone(s.Holes()), segment.Hole{From: end, To: to, Pos: s.Size(), End: s.Size(),
		Cause: "the journal was damaged, and may have held the end of a transaction"}))
	return to
}

// rollAfterHole records the end of a log whose last records are lost, so that their offsets are never used again.
func (r *recovery) rollAfterHole(end int64) error {
	log := &r.p.log
	if !endsWithHole(log.Active()) || end == log.Active().Base() {
		return nil
	}
	if err := log.Roll(end); err != nil {
		return err
	}
	return log.SyncProvisional()
}

func (r *recovery) recordHoles(s *segment.Segment, holes []segment.Hole) {
	if len(holes) == 0 {
		return
	}
	s.SetHoles(holes)
	r.p.asOwner.HolesChanged(s)
	if end := holes[len(holes)-1].To; end > r.listedEnd { // An epoch that no file has may have begun in a hole.
		r.p.epochs.doubtBelow(end)
	}
}

// epochOnRecord is a segment.Expect.Epoch. The files need not have the epochs of records that were not synced, and only those of the
// manifest are beyond doubt.
func (r *recovery) epochOnRecord(offset int64) (leaderEpoch int32, certain bool) {
	if offset >= r.synced {
		return model.NoEpoch, false
	}
	leaderEpoch = r.p.epochs.at(offset)
	return leaderEpoch, leaderEpoch >= 0 && offset >= r.p.epochs.doubtedBelow() && offset < r.listedEnd
}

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
