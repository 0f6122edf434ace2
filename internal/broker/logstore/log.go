package logstore

import (
	"errors"
	"sync/atomic"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition"
)

// Owner is the user of a Log. The store calls it only after Activate.
type Owner interface {
	// Flushed reports the result of a sync.
	Flushed(err error)
	// LogFailed reports, once, that the log went offline on its own. It runs inside Log.HandleError, under the locks of that caller, and
	// must not block.
	LogFailed()
	// SegmentsChanged reports that retention removed segments, or that a move has ended and the log may be rewritten again.
	SegmentsChanged()
	// SwapLog calls swap while nothing else changes the log, and returns its error. After a successful swap the Log has a new Partition
	// and Dir. An owner that has given up the log returns ErrMoveCanceled instead.
	SwapLog(swap func() error) error
}

// Log is the stored log of one replica incarnation. It stays the same value when its files move to another directory. Its methods are
// safe for concurrent use.
type Log struct {
	s           *Store
	owner       Owner
	name        model.TopicPartition
	topicID     model.UUID
	incarnation int64
	at          atomic.Pointer[location]
	// unopened is set if the log could not be opened.
	unopened *openFailure

	trustedFrom, unverifiedFrom optionalOffset
	// unverifiedChanges counts the changes of unverifiedFrom, and unverifiedSaved those that are durable.
	unverifiedChanges, unverifiedSaved atomic.Uint32
	// comparison is nil unless a verification has reported its progress.
	comparison atomic.Pointer[Comparison]

	compacted    atomic.Int64
	savedStart   atomic.Int64 // the log start that the last checkpoint made durable
	deleted      atomic.Bool
	rewriting    atomic.Bool
	moves        atomic.Int32 // in progress, including canceled ones that have not ended yet
	moveWaits    atomic.Bool  // its move copies nothing until the log is whole and not rewritten
	upkeepQueued atomic.Bool
	owesRewrite  atomic.Bool // a sync has failed, and the flusher has yet to call rewriteAfterFailedSync
	// interruptedMove is the target of a move that ended because the log went offline.
	interruptedMove atomic.Pointer[dir]
}

// location is where a log is now. The partition is nil if the log could not be opened.
type location struct {
	dir       *dir
	partition *partition.Partition
	// failed is set once the partition has gone offline and that was reported. It must not outlive a move: the original can fail when
	// its folder is renamed, and a later failure of the copy would then go unreported.
	failed atomic.Bool
	// staleCheckpoint is set on a new log if a checkpoint still described an older log of the same name (logstore.L2).
	staleCheckpoint bool
	// moved is set if an offline log's folder is no longer where it was opened or looked for.
	moved *home
}

type openFailure struct {
	err error
	home
}

// Name returns the topic and partition.
func (l *Log) Name() model.TopicPartition { return l.name }

// TopicID returns the id of the topic.
func (l *Log) TopicID() model.UUID { return l.topicID }

// Incarnation returns the number that the controller gave this copy of the partition.
func (l *Log) Incarnation() int64 { return l.incarnation }

// Partition returns the open log, or nil if it could not be opened. The result changes only inside Owner.SwapLog. A former result stays
// readable for file.delete.delay.ms.
func (l *Log) Partition() *partition.Partition { return l.at.Load().partition }

// Dir returns the directory of the log. A log that could not be opened has one too.
func (l *Log) Dir() *logdir.Dir { return l.dir().Dir }

func (l *Log) dir() *dir { return l.at.Load().dir }

// Err returns a KAFKA_STORAGE_ERROR if the log could not be opened or is known to have failed since.
func (l *Log) Err() error {
	switch at := l.at.Load(); {
	case l.unopened != nil:
		return l.unopened.err
	case at.failed.Load():
		return at.partition.Err()
	}
	return nil
}

// Deleted reports whether the broker has given the log up.
func (l *Log) Deleted() bool { return l.deleted.Load() }

// Lost reports whether the log once existed and is now in no directory. Only a new incarnation can replace it.
func (l *Log) Lost() bool { return l.unopened != nil && errors.Is(l.unopened.err, errLost) }

// created reports whether the log has a folder or once had one. From then on a missing folder means a lost log.
func (l *Log) created() bool { return l.unopened == nil || l.home().path != "" || l.Lost() }

// SetConfig applies new topic settings. The caller must exclude Owner.SwapLog, or the new Partition could miss them.
func (l *Log) SetConfig(c *config.Topic) {
	l.Partition().SetConfig(c)
	l.needsUpkeep() // flush.ms may have changed
}

// CompactedOffset returns the offset below which the log is compacted.
func (l *Log) CompactedOffset() int64 { return l.compacted.Load() }

// SetCompactedOffset records that offset for the next checkpoint. It does not block.
func (l *Log) SetCompactedOffset(offset int64) {
	if l.compacted.Swap(offset) != offset {
		l.s.markDirty(compacted, cleaned)
	}
}

// HighWatermarkChanged schedules a checkpoint of the high watermark. It is cheap enough to call for every append.
func (l *Log) HighWatermarkChanged() { l.s.markDirty(highWatermarks) }

// BoundsChanged schedules a checkpoint of the log start and the recovery point.
func (l *Log) BoundsChanged() { l.s.markDirty(logStarts, recoveryPoints) }

// Roll seals the active segment and syncs it, and returns the base offset of the next one. The caller must hold BeginRewrite.
func (l *Log) Roll() (base int64, err error) {
	if base, err = l.Partition().Roll(); err != nil {
		l.HandleError(err)
		return 0, err
	}
	l.Flush()
	return base, l.Err()
}
