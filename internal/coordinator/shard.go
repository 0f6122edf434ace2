package coordinator

import "time"

// Shard is the state of one partition. The runtime calls its methods from one goroutine at a time (coordinator.C1).
type Shard interface {
	// Replay applies one record of the log. The record's slices are valid only during the call. An error means that the record is
	// unreadable; the partition is then unavailable until a later load succeeds.
	Replay(at Position, r Record) error
	// Check returns an error unless a later load would read the record as it is meant. It does not touch the state.
	Check(r Record) error
	// ReplayMarker ends the transaction of at.ProducerID.
	ReplayMarker(at Position, commit bool)
	// Loaded is called once, after the last record of the log was replayed and before the first operation.
	Loaded(now time.Time) Result
	// Unloaded is called once when this broker stops leading the partition, even during a load. The shard must answer its waiting
	// requests with NOT_COORDINATOR. It is not used afterwards.
	Unloaded()
}

// Record is a key and a value in the log. A nil value deletes the key.
type Record struct {
	Key, Value []byte
}

// Position is the offset of a record and the producer that wrote it.
type Position struct {
	Offset int64
	// Transactional is set if a later marker of ProducerID commits or aborts the record. The cleaner clears the flag on committed
	// records, which then take effect at once.
	Transactional bool
	ProducerID    int64
	ProducerEpoch int16
	// LeaderEpoch is the epoch of the coordinator that wrote the record.
	LeaderEpoch int32
}

// Producer is the identity under which the records of a transaction are appended.
type Producer struct {
	ID    int64
	Epoch int16
}

// Result is what an operation wants done.
type Result struct {
	// Records are appended and then replayed. They go into one batch, all or none, unless Split is set.
	Records []Record
	// Split allows Records to be spread over several batches when they do not fit into one.
	Split bool
	// SkipReplay means that the operation has already applied Records to the state, so they are not replayed.
	SkipReplay bool
	// SkipCommitWait means that the answer reveals no uncommitted state, so it need not wait for the high watermark. It is ignored when there
	// are Records.
	SkipCommitWait bool
	// SkipLeaderCheck implies SkipCommitWait and skips the leadership check (coordinator.C8). Use it only for answers that are harmless when they come
	// from a deposed coordinator, such as "try again" or the acknowledgement of a heartbeat.
	SkipLeaderCheck bool
	// Transaction, when set, makes the records part of this producer's transaction.
	Transaction *Producer
	// Then runs on the shard before the operation is answered. Its error is nil if the records are committed. Otherwise they were not
	// appended, or they were appended and replayed but timed out, and may still be committed. If the partition is lost, Unloaded runs
	// instead.
	Then func(now time.Time, err error) Result
}

// ReadOnly is the result of an operation that writes nothing and whose answer reveals no uncommitted record.
func ReadOnly() Result { return Result{SkipCommitWait: true} }
