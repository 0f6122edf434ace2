package partition

import (
	"io"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/storage/tailcache"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Options configures Open.
type Options struct {
	// FS is nil for the real disk.
	FS     vfs.FS
	Dir    string // the partition's folder; it exists
	TP     model.TopicPartition
	Config *config.Topic
	Files  *segment.Cache
	// Tails, if set, keeps recent batches in memory for reads with ReadRequest.Cached.
	Tails *tailcache.Cache
	// RecoveryPoint, LogStartOffset and HighWatermark come from the checkpoints of the log directory. They are clamped to
	// the log.
	RecoveryPoint, LogStartOffset, HighWatermark int64
	// CleanShutdown is set if the last Close has returned nil, so that the log needs no scan. Open relies on the caller for that.
	CleanShutdown bool
	// AfterKafka is set if Apache Kafka has written the log last. It syncs a rolled segment in the background, so after an unclean
	// stop every segment from the recovery point on may be torn.
	AfterKafka bool
	// EndInDoubt is set if the log may have lost its last synced records, and no other replica has them. If transactions are open at
	// its end, a hole then takes the place of their markers. Otherwise each could get the outcome of its producer's next one.
	EndInDoubt bool
	// Recoveries, if set, is a semaphore that bounds the logs that are scanned at once. A tiny log takes no slot: it costs a few waits
	// for the disk, which should overlap.
	Recoveries chan struct{}
	// ProducerIDExpiration is how long a silent producer is remembered.
	ProducerIDExpiration time.Duration
	// Original, if set, is the log of which this one is a complete copy. It must take no more appends. The copy knows all its
	// producers, also those that would have expired by their timestamps, because they may still retry a batch.
	Original *Partition
	// NeedsUpkeep, if set, is called when Upkeep gets timed work. Unless damage is found, it is not called again until
	// Upkeep has reported that none is left. It may run under the log's lock and must not call back. Open does not call it,
	// so the caller must call Upkeep once after Open.
	NeedsUpkeep func()
	// PointDue, if set, is called when the durable point may have to advance, which can be at every append. It runs under the log's
	// lock, so it must not block or call back. The caller must also look at the log once after Open.
	PointDue func()
	// ProducersAdded, if set, is called when an append of any kind, also a marker or a follower's, has added n producer ids. It runs under
	// the log's lock, so it must not block or call back. The ids that Open finds and those that go show only in Partition.ProducerCount.
	ProducersAdded func(n int)
	// Progress, if set, is called about once for each MiB that a recovery scans, with the bytes since the last call and those that are
	// left. It must not call back.
	Progress func(scanned, left int64)
	// Damaged, if set, is called when Partition.Damage has grown. It may run under the log's locks, so it must not block or
	// call back. Open does not call it, so the caller must look at Partition.Damage once after Open.
	Damaged func()
	// SetAside, if set, must durably save the batches of the offsets from from up to to, which a truncation is about to remove without
	// authority. After an error they stay in the log. It runs under the log's locks. With it, only calls through Partition.By have
	// an authority.
	SetAside func(from, to int64, batches io.Reader, size int64) error
}

// Origin is the source of an append.
type Origin = producer.Origin

// The origins of appends as a leader.
const (
	Client      = producer.Client
	Coordinator = producer.Coordinator
)

// AppendOptions configures AppendAsLeader.
type AppendOptions struct {
	Origin Origin
	// ProduceVersion is the version of the Produce request, for rules that depend on it.
	ProduceVersion int16
	// Verification is the result of verifying the transaction that the batch opens.
	Verification producer.Verification
	// OnlyReplica advances the high watermark with the log end. It is for records that need neither replication nor a
	// sync.
	OnlyReplica bool
	// Producers is asked before a producer id is added. Nil admits all.
	Producers ProducerLimit
	// CPU, unless it is nil, is released once a client's batch is validated, before the append waits for the log or the disk.
	CPU interface{ Release() }
}

// AppendResult describes where a batch was appended.
type AppendResult struct {
	// FirstOffset and LastOffset are inclusive. For a duplicate they are those of the original.
	FirstOffset, LastOffset int64
	// LogAppendTime is in ms, or -1 if the records keep their producer's times. For a duplicate it is the original's
	// largest timestamp.
	LogAppendTime  int64
	LogStartOffset int64
	// Committed is set if the high watermark has already passed the records (AppendOptions.OnlyReplica).
	Committed bool
	// Rolled is set if a segment was rolled. The caller should then call Flush in the background.
	Rolled bool
	// RecordErrors lists the refused records, if the error is about single records.
	RecordErrors []record.RecordError
}

// ProducerState describes a producer, for DescribeProducers.
type ProducerState = producer.Info

// Isolation selects the offset up to which a reader may read.
type Isolation uint8

// The bounds of reads.
const (
	// LogEnd is for followers.
	LogEnd Isolation = iota
	// HighWatermark is for consumers that read uncommitted.
	HighWatermark
	// LastStable is for consumers that read committed.
	LastStable
)

// ReadRequest asks for the batches from the one that holds Offset on.
type ReadRequest struct {
	Offset   int64
	MaxBytes int
	// MinOneBatch yields the first batch whole even when it is larger than MaxBytes.
	MinOneBatch bool
	UpTo        Isolation
	// WithAborted asks for the aborted transactions among what is read.
	WithAborted bool
	// Cached accepts copies of recent batches from memory. A reader that checks the disk leaves it unset.
	Cached bool
}

// AbortedTxn is a transaction whose records, from FirstOffset to the producer's next ABORT marker, readers of committed data
// must skip.
type AbortedTxn struct{ ProducerID, FirstOffset int64 }

// ReadResult is what a read yields. Records is nil when there is nothing to read.
type ReadResult struct {
	Records                                         *segment.Slice
	HighWatermark, LastStableOffset, LogStartOffset int64
	LogEndOffset                                    int64
	// Aborted is not nil when it was asked for.
	Aborted []AbortedTxn
	// MayBeginEmpty is false if the first batch is known to have a record at or after the offset, and MayHaveEmpty is false if
	// every batch is known to have a record. Neither costs a read.
	MayBeginEmpty, MayHaveEmpty bool
	// ProducersExpiredBelow is where the log ended when it last forgot its expired producers, at most the high watermark. It still
	// knows every producer with a later batch, however old the timestamps are. A copy passes it to ExpireCopiedProducers.
	ProducersExpiredBelow int64
}

// Len is the number of record bytes.
func (r *ReadResult) Len() int { return r.Records.Len() }

// End returns the exclusive end offset for a reader with that bound.
func (r *ReadResult) End(b Isolation) int64 {
	switch b {
	case LogEnd:
		return r.LogEndOffset
	case HighWatermark:
		return r.HighWatermark
	default:
		return r.LastStableOffset
	}
}

// Release releases the files. It may be called more than once.
func (r *ReadResult) Release() {
	r.Records.Release()
	r.Records = nil
}

// Offsets are the bounds of a partition at one moment.
type Offsets struct{ LogStart, LastStable, HighWatermark, LogEnd int64 }

// TimedOffset is the result of a lookup by time.
type TimedOffset struct {
	Offset, Timestamp int64
	LeaderEpoch       int32
}

// ProducerLimit decides whether a partition may remember one more producer id.
type ProducerLimit interface {
	// AdmitProducer returns the error for the batch of an unknown producer, or nil. known is the number of producers that the
	// partition has. It runs under the partition's lock, and must not call any partition.
	AdmitProducer(known int) error
}
