package logstore

import (
	"math"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition"
)

// A damaged journal leaves the ends of its logs in doubt. A checkpoint file lists each such log until it has caught up with another
// replica, or the report of its possible loss is durable. So no restart makes the loss silent.

// unopenedEnd is the entry of a log that has not been opened since the replay. Only then can its open transactions have lost markers.
const unopenedEnd = math.MaxInt64

// EndInDoubt returns the offset from which the log may have lost records, unless that is resolved.
func (l *Log) EndInDoubt() (from int64, ok bool) {
	from, ok = l.sync.doubtFrom.get()
	return from, ok && !l.sync.doubtResolved.Load()
}

// ResolveEndDoubt follows a catch-up or the report. It does not block.
func (l *Log) ResolveEndDoubt() {
	if _, ok := l.EndInDoubt(); ok {
		l.sync.doubtResolved.Store(true)
		l.s.markDirty(doubtfulEnds)
	}
}

// noteEndDoubt follows the opening of a log with an entry. p is nil if that has failed, and report is Spec.EndInDoubt.
func (l *Log) noteEndDoubt(entry int64, p *partition.Partition, report func(end int64)) {
	from := model.NoOffset
	if p != nil {
		from = min(entry, p.LogEndOffset())
		l.sync.doubtFrom.set(from, true)
		l.staleCheckpoint = true // The entry has to change before the log takes writes.
	}
	if report != nil {
		report(from)
		l.ResolveEndDoubt()
	}
}

// doubtEntry is entry for that checkpoint file.
func (l *Log) doubtEntry() (from int64, listed bool) {
	from, listed = l.sync.doubtFrom.get()
	switch {
	case !listed || !l.sync.doubtResolved.Load():
	case l.s.o.LossesSaved == nil || l.s.o.LossesSaved():
		l.sync.doubtFrom.set(0, false)
		return 0, false
	default:
		l.s.markDirty(doubtfulEnds)
	}
	return from, listed
}
