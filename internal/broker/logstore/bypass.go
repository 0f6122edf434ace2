package logstore

import (
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/storage/journal"
)

// bypassCounts counts the logs that were synced outside the journal, by cause.
type bypassCounts [journal.Bypasses]struct{ alone, shared atomic.Int64 }

// Bypassed returns how often a log was synced outside the journal for a cause: by itself, and with the whole volume.
func (s *Store) Bypassed(cause journal.Bypass) (alone, shared int64) {
	return s.bypassed[cause].alone.Load(), s.bypassed[cause].shared.Load()
}

// noteBypass records why the next flush is needed. That flush also lets the log join the journal.
func (l *Log) noteBypass(cause journal.Bypass) {
	if !l.hasJournal() {
		cause = journal.Unavailable
	}
	l.sync.bypass.Store(int32(cause))
	l.sync.wanted.Store(true)
}

// countBypass precedes a flush. Requests that an earlier flush has served do not count.
func (l *Log) countBypass(shared bool) {
	cause, p := journal.Bypass(l.sync.bypass.Swap(int32(journal.NoBypass))), l.Partition()
	joins := cause == journal.Joining && !p.Durability().Attached()
	switch {
	case cause == journal.NoBypass || (!joins && !l.hasUnsyncedRecords()):
	case shared:
		l.s.bypassed[cause].shared.Add(1)
	default:
		l.s.bypassed[cause].alone.Add(1)
	}
}

func (l *Log) hasUnsyncedRecords() bool {
	p := l.Partition()
	return p.Durability().End() < p.LogEndOffset()
}
