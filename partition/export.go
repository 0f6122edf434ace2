package partition

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Export is a range of a log with all that is needed to use it without the rest. It keeps its files open until Release.
type Export struct {
	// Parts are the bytes of the batches, in order.
	Parts []*io.SectionReader
	// Aborted are the aborted transactions that overlap the range, wherever their markers are.
	Aborted []segment.Aborted
	// Snapshot is the state of the producers at the end of the range, in the format of a .snapshot file.
	Snapshot []byte
	// Written is when the last of its segments was last written to.
	Written time.Time

	files []*segment.Slice
}

// Release closes the files.
func (e *Export) Release() {
	for _, f := range e.files {
		f.Release()
	}
}

// Export verifies the batches that hold the offsets from from up to to, and passes each to visit. to must be the end
// of a batch, at or below the last stable offset. Damage is recorded as a read would record it, and is a *DamageError.
// An error of visit is returned as it is. seglog.ErrChanged means that the segments have changed meanwhile.
//
// It is stricter than Read, because the result may become the only copy. A flipped bit at offset 50 can be repaired now, but not after all
// replicas have dropped their segments. And above the last stable offset, Aborted would lack the transactions that are yet to abort.
func (p *Partition) Export(from, to int64, visit func(record.Batch) error) (*Export, error) {
	e, want, generation := &Export{}, offsetRange{from, to}, p.Generation()
	var segs []*segment.Segment
	err := p.readConsistent(func(v *view) (err error) {
		segs, err = v.describeExport(want, e)
		return err
	}, func() {})
	for _, s := range segs {
		if err == nil {
			err = e.addSegment(p, s, want, visit)
		}
	}
	if err == nil {
		e.Written, err = p.writtenAt(segs[len(segs)-1])
	}
	if err == nil && p.Generation() != generation { // A truncation cuts a file in place, so Parts may no longer be what was verified.
		err = seglog.ErrChanged
	}
	if err != nil {
		e.Release()
		return nil, err
	}
	return e, nil
}

// describeExport fills in what does not need the batches, and returns the segments of the range.
func (v *view) describeExport(want offsetRange, e *Export) (segs []*segment.Segment, err error) {
	if want.from < v.local || want.from >= want.to || want.to > v.b.LastStable {
		return nil, fmt.Errorf("offsets %d to %d are outside of the stable part of the disk, %d to %d: %w",
			want.from, want.to, v.local, v.b.LastStable, kerr.OffsetOutOfRange)
	}
	// Damage above the range matters too. Say that the range ends at 100, that a transaction is open since 90, and that 110 is lost. That may be
	// its ABORT, and the copy would show those records as committed for ever.
	settled, err := v.p.history.committedEnd(want.from, want.to)
	if err != nil {
		return nil, err
	}
	if damage := v.p.holes.in(want.from, v.b.LogEnd); settled < want.to && len(damage) > 0 {
		return nil, &DamageError{damage[0]}
	}
	for _, s := range v.from(want.from) {
		if s.Base() >= want.to {
			break
		}
		v.use(s)
		if _, _, err := s.Find(want.from); err != nil { // A wrong index is rebuilt here.
			return nil, err
		}
		segs = append(segs, s)
	}
	if e.Snapshot, err = v.snapshot(want.to); err != nil {
		return nil, err
	}
	e.Aborted, err = v.abortedOverlapping(want)
	return segs, err
}

// abortedOverlapping searches beyond the range, as view.aborted does, because an abort is listed in the segment of its marker.
func (v *view) abortedOverlapping(want offsetRange) (list []segment.Aborted, err error) {
	segs := v.from(want.from)
	for more := true; more; segs = segs[1:] {
		if segs, err = v.skipAbortFree(segs); err != nil || len(segs) == 0 {
			return list, err
		}
		err = segs[0].AbortedFrom(want.from, func(a segment.Aborted) bool {
			if a.FirstOffset < want.to {
				list = append(list, a)
			}
			more = a.LastStableOffset < want.to
			return more
		})
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// addSegment adds the part of one segment. It reads through the file that the Export keeps, so the bytes that were
// verified are the ones that it delivers.
func (e *Export) addSegment(p *Partition, s *segment.Segment, want offsetRange, visit func(record.Batch) error) error {
	checker := s.NewChecker()
	first, found, err := s.Find(want.from)
	x, current := p.holes.expect(s)
	if err != nil || !current {
		return exportFailed(p, s, want, err)
	}
	if !found || first.Header.BaseOffset >= want.to {
		return p.holes.errorIn(want.from, want.to)
	}
	slice, err := s.Slice(first.Pos, 0)
	if err != nil {
		return exportFailed(p, s, want, err)
	}
	e.files = append(e.files, slice)
	file, _ := slice.File()
	buf, release := borrowScanBuffer(s.Size())
	defer release()
	p.withEpochs()(&x)
	checker.Seek(first)
	end := first.Pos
	var refused error
	_, err = checker.Run(file, x, segment.Visitor{
		Buf: buf, Hole: stopAtNewHole,
		Batch: func(b record.Batch, pos int64) error {
			if b.BaseOffset() < want.to {
				end, refused = pos+int64(len(b)), visit(b)
			}
			return refused
		},
		More: func() bool { return checker.Next() < want.to },
	})
	switch {
	case refused != nil:
		return refused
	case err != nil || s.Retired() || !checker.Valid():
		return exportFailed(p, s, want, err)
	}
	e.Parts = append(e.Parts, io.NewSectionReader(file, first.Pos, end-first.Pos))
	return p.holes.errorIn(want.from, want.to)
}

// exportFailed records the damage behind an error, and returns the error to report. err is nil if the segment has changed.
func exportFailed(p *Partition, s *segment.Segment, want offsetRange, err error) error {
	if errors.Is(err, errNewHole) {
		err = s.Examine(nil, p.withEpochs())
	}
	if damage := p.holes.errorIn(want.from, want.to); damage != nil {
		return damage
	}
	if err == nil || s.Retired() || errors.Is(err, segment.ErrIndex) {
		return seglog.ErrChanged
	}
	return p.log.ioFailed(err)
}

// StartPointAt returns the StartPoint for another copy of a tiered log. The offset must lie between two batches that
// the tier reaches, or be the local start.
func (p *Partition) StartPointAt(offset int64) (start StartPoint, err error) {
	err = p.readConsistent(func(v *view) error {
		mark, ok := p.TierMark()
		if !ok || offset < v.local || offset > min(max(mark.End, v.local), v.b.LogEnd) {
			return fmt.Errorf("%s cannot be continued from offset %d: %w", p.log.name(), offset, kerr.OffsetNotAvailable)
		}
		start = StartPoint{Tier: mark.Tier, LogStart: v.b.LogStart, Offset: offset}
		start.Snapshot, err = v.snapshot(offset)
		return err
	}, func() {})
	start.Epochs = p.EpochsBelow(offset)
	return start, err
}

// snapshot returns the producers at an offset. It refuses to replay across damage. A snapshot at 100 that has missed a marker at 50 would
// keep that transaction open in every log that begins from it, and no repair would reach those logs.
func (v *view) snapshot(offset int64) ([]byte, error) {
	s := v.from(offset)[0]
	v.use(s)
	producers, err := v.p.history.producersForStart(offset)
	if err != nil {
		return nil, err
	}
	if damage := v.p.holes.in(s.Base(), offset); len(damage) > 0 && s.Base() < offset {
		return nil, &DamageError{damage[0]}
	}
	return producers.AppendSnapshot(nil), nil
}
