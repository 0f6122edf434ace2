package logstore

import (
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
)

// In a cluster that came from Apache Kafka, a follower verifies its log against the leader's when it has skipped compacted offsets (package
// replication). The store keeps two offsets for that. Their checkpoint files exist only once a log has needed them.

// optionalOffset is an offset that may be absent, as its zero value is.
type optionalOffset struct{ plusOne atomic.Int64 }

func (o *optionalOffset) get() (offset int64, ok bool) {
	n := o.plusOne.Load()
	return max(n-1, 0), n > 0
}

func (o *optionalOffset) set(offset int64, ok bool) {
	if !ok {
		offset = -1
	}
	o.plusOne.Store(offset + 1)
}

// TrustedFrom returns the offset from which only coordinated compaction has removed records, on any replica. ok is false if none is known.
func (l *Log) TrustedFrom() (offset int64, ok bool) { return l.trustedFrom.get() }

// SetTrustedFrom records that offset for the next checkpoint. It does not block.
func (l *Log) SetTrustedFrom(offset int64) {
	l.trustedFrom.set(offset, true)
	l.s.markDirty(trusted)
}

// UnverifiedFrom returns the offset from which the log may lack tombstones and markers that it needs. ok is false if it lacks none.
func (l *Log) UnverifiedFrom() (offset int64, ok bool) { return l.unverifiedFrom.get() }

// SetUnverifiedFrom changes the result of UnverifiedFrom. It does not block.
func (l *Log) SetUnverifiedFrom(offset int64, ok bool) {
	l.unverifiedFrom.set(offset, ok)
	l.unverifiedChanges.Add(1)
}

// SyncUnverified makes the result of UnverifiedFrom durable, or fails with KAFKA_STORAGE_ERROR. It costs two atomic loads if that has not
// changed. The caller must not hold the lock of Owner.SwapLog.
func (l *Log) SyncUnverified() error {
	changes := l.unverifiedChanges.Load()
	if changes == l.unverifiedSaved.Load() {
		return nil
	}
	d := l.dir()
	d.checkpoints[unverified].dirty.Store(true)
	if err := l.s.save(d, unverified); err != nil {
		return fmt.Errorf("%s: the state of its verification cannot be saved in %s: %w: %w", l.name, d.Path(), kerr.KafkaStorageError, err)
	}
	l.unverifiedSaved.Store(changes)
	return nil
}
