package undo

import (
	"math"

	"github.com/kbroker/kbroker/internal/admin/keys"
)

// logShape is what the offsets and timestamps of a partition show.
type logShape struct {
	// start is the log start, and next the offset after all that was read.
	start, next, records int64
	// gapEnd is the offset after the last gap, or 0.
	gapEnd int64
	// firstOverwrite is the lowest offset of a record whose key still has an older one.
	firstOverwrite int64

	// hasPeriod is set from the first record of the period on, and gapBehindPeriod if a gap follows that.
	hasPeriod, gapBehindPeriod bool
	// gapAtPeriod is set if a gap may have had a write of the period, and startsLate if the first record is not older than the period.
	gapAtPeriod, startsLate bool
	// outOfOrder is Report.OutOfOrder. laterRecords have come after the last record of the period, and count if another follows.
	outOfOrder, laterRecords int

	// previous belongs to the last record. afterGap is set if a gap has followed it.
	previous phase
	afterGap bool
}

func newLogShape() *logShape { return &logShape{firstOverwrite: math.MaxInt64} }

// cover notes that the log has some offsets. Markers and aborted batches count, because no committed record can have been there.
func (l *logShape) cover(from, to int64) {
	if from > l.next {
		l.gapEnd, l.afterGap, l.gapBehindPeriod = from, true, l.hasPeriod
	}
	l.next = max(l.next, to)
}

// note adds a committed record.
func (l *logShape) note(offset int64, p phase) {
	l.cover(offset, offset+1)
	l.judgeGap(p)
	l.records++
	switch {
	case p == within:
		l.hasPeriod, l.outOfOrder, l.laterRecords = true, l.outOfOrder+l.laterRecords, 0
	case p == after:
		l.laterRecords++
	case l.hasPeriod:
		l.outOfOrder++
	}
}

// judgeGap looks at the records on both sides of a gap.
func (l *logShape) judgeGap(following phase) {
	if l.afterGap && (following != l.previous || following == within) {
		l.gapAtPeriod = true
	}
	if l.records == 0 {
		l.startsLate = following != before
	}
	l.previous, l.afterGap = following, false
}

// finish ends the read. A gap at the end may have had records of any later time.
func (l *logShape) finish(read keys.Span) {
	l.start = read.Start
	l.cover(read.End, read.End)
	l.judgeGap(after)
}
