package partition

import (
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/protocol/record"
)

// syncState owns the answer to one question: which records survive a power failure?
//
// The recovery point is Kafka's answer. It never passes what was synced: the records, their indexes, the snapshot at the base of each
// segment, and the epochs (partition.P5). Open scans only from there, and takes bad bytes below it for damage instead of a torn tail.
//
// Records above it can be durable too, through the journal of the log directory (synced_journal.go), or because a recovery has synced them.
type syncState struct {
	log         *localLog
	recoveryEnd atomic.Int64
	// recovered is the end of what the recovery at Open has synced. The recovery point also waits for the epoch file.
	recovered atomic.Int64
	// txnEnd is the result of TransactionalEnd.
	txnEnd atomic.Int64
	// flushedAt needs mu.
	flushedAt time.Time

	// id is that of the journal's ID file, or 0 if there certainly is none. previousID is the same for the file that renewID replaces, and
	// stays set if that has failed. Both need changing.
	id, previousID journal.ID
	// journaled is nil unless the journal may take appends.
	journaled atomic.Pointer[journaledEnd]
}

func (s *syncState) init(log *localLog, checkpoint int64) {
	s.log, s.flushedAt = log, time.Now()
	s.recoveryEnd.Store(checkpoint)
}

func (s *syncState) recoveryPoint() int64 { return s.recoveryEnd.Load() }

// End is the offset below which all records survive a power failure. It is at least the recovery point.
func (s *syncState) End() int64 {
	end := max(s.recoveryPoint(), s.recovered.Load())
	if j := s.journaled.Load(); j != nil && j.end != nil {
		return max(j.end.LogEnd, end)
	}
	return end
}

// TransactionalEnd is the end of the last transactional batch or marker that was appended since Open, or 0.
func (s *syncState) TransactionalEnd() int64 { return s.txnEnd.Load() }

// noteBatch must precede the publication of the log end, so that whoever sees the batch also sees that it needs a sync.
func (s *syncState) noteBatch(b record.Batch) {
	if b.IsTransactional() {
		s.txnEnd.Store(b.NextOffset())
	}
}

// openedLocked fits the checkpoint to the log that Open has found.
func (s *syncState) openedLocked(clean, afterKafka bool) {
	end := s.log.end()
	if clean {
		s.recoveryEnd.Store(end)
	} else {
		s.recoveryEnd.Store(min(max(s.recoveryPoint(), s.log.firstBase()), end))
	}
	switch {
	case s.log.Active().Provisional(): // The log is not durable yet, and the retry of any batch is acknowledged as a duplicate.
		s.txnEnd.Store(end)
	case !afterKafka: // A segment gets its plain name only after the earlier ones are synced, and Open has synced the last (seglog.L6).
		s.recovered.Store(end)
	}
}

// flushedLocked records a flush that began at that position in the journal, and at those bounds.
func (s *syncState) flushedLocked(from *journaledEnd, b *bounds) {
	s.flushedAt = time.Now()
	s.raiseLocked(b.LogEnd)
	s.advanceJournaled(from, b)
}

// raiseLocked moves the recovery point up to an offset below which everything is synced or deleted.
func (s *syncState) raiseLocked(to int64) { s.recoveryEnd.Store(max(to, s.recoveryPoint())) }

// cutLocked is for a truncation. New records are going to take the offsets from to on, and must not count as synced.
func (s *syncState) cutLocked(to int64) {
	s.recoveryEnd.Store(min(s.recoveryPoint(), to))
	s.txnEnd.Store(min(s.txnEnd.Load(), to))
	s.recovered.Store(min(s.recovered.Load(), to))
}

// restartLocked is for a log that has durably become empty at an offset.
func (s *syncState) restartLocked(at int64) {
	s.recoveryEnd.Store(at)
	s.txnEnd.Store(0)
	s.recovered.Store(0)
}

// lastSyncLocked is the time from which flush.ms counts.
func (s *syncState) lastSyncLocked() time.Time {
	if j := s.journaled.Load(); j != nil && j.at.After(s.flushedAt) {
		return j.at
	}
	return s.flushedAt
}
