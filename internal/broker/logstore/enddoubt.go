package logstore

import (
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition"
)

// A damaged journal leaves the ends of its logs in doubt. A checkpoint file lists each such log until it has caught up with another
// replica, or the report of its possible loss is durable. So no restart makes the loss silent.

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

// findEndDoubt reports whether the replay at this start, or an earlier one, has left the end of the log in doubt.
func (l *Log) findEndDoubt(h home) bool {
	_, found := l.s.doubtfulEnds.LoadAndDelete(h.path)
	_, saved := h.dir.saved(doubtfulEnds).Get(l.name)
	return (found || saved) && !h.isNew
}

// noteEndDoubt follows the opening of such a log. p is nil if that has failed, and report is Spec.EndInDoubt.
func (l *Log) noteEndDoubt(d *dir, p *partition.Partition, report func(end int64)) {
	from := model.NoOffset
	if p != nil {
		from = p.LogEndOffset()
	}
	if saved, ok := d.saved(doubtfulEnds).Get(l.name); ok {
		from = min(from, saved)
	}
	if l.sync.doubtFrom.set(max(from, 0), true); report != nil {
		report(from)
		l.ResolveEndDoubt()
	}
}

// doubtEntry is entry for that checkpoint file.
func (l *Log) doubtEntry() (from int64, listed bool) {
	from, listed = l.sync.doubtFrom.get()
	switch {
	case !listed && l.Partition() == nil:
		return l.dir().saved(doubtfulEnds).Get(l.name)
	case !listed || l.Partition() == nil || !l.sync.doubtResolved.Load():
	case l.s.o.LossesSaved == nil || l.s.o.LossesSaved():
		l.sync.doubtFrom.set(0, false)
		return 0, false
	default:
		l.s.markDirty(doubtfulEnds)
	}
	return from, listed
}

// saveEndDoubts follows the first Open. From then on the checkpoint stands for the damageNote.
func (s *Store) saveEndDoubts() {
	s.markDirty(doubtfulEnds)
	for _, d := range s.dirs {
		if s.save(d, doubtfulEnds) == nil && d.journal.damaged {
			_ = d.FS().Remove(filepath.Join(d.Path(), damageNote)) // otherwise the next start repeats the warning
		}
	}
}
