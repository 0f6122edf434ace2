package replication

import (
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition"
)

// Assignment makes a replica follow a leader.
type Assignment struct {
	Key
	Name        model.TopicPartition // for logs and hashing
	Leader      int32
	LeaderEpoch int32
	Incarnation int64
	Directory   model.UUID
	Replica     Follower
	// Abilities is the same replica.
	Abilities Abilities
	// Resumable is nil unless the cluster came from Apache Kafka.
	Resumable Resumable

	bulk, synced bool // the partition's lane
}

// Key names a partition by its topic's id, as the requests do.
type Key = model.PartitionID

// Follower is a replica as its fetcher sees it. During a change of leader two fetchers may call it concurrently.
type Follower interface {
	// WhileFollowing runs fn on the log if the replica follows in the given leader epoch, and keeps the role fixed until fn returns.
	// Otherwise it returns false. A replica with a closed log does not follow.
	WhileFollowing(leaderEpoch int32, fn func(*partition.Partition)) bool
	// LogChanged is called after a response has moved the log end, the high watermark or the log start.
	LogChanged(LogChange)
	// SyncLogStart makes the log start durable (replication.F6), and SavedLogStart returns the durable one without blocking.
	SyncLogStart() error
	SavedLogStart() int64
	// MatchedLeader is called once the log is known to be a prefix of the leader's log in that epoch.
	MatchedLeader(leaderEpoch int32)
	// CaughtUp is called once per assignment, when the log has reached the leader's high watermark.
	CaughtUp()
	// ThrottleDelay returns how long the replication throttle pauses the partition. It is called only while the log ends below the leader's
	// high watermark.
	ThrottleDelay() time.Duration
	// CatchUpPause records bytes of a backlog, and returns how long the partition should yield to other work.
	CatchUpPause(bytes int) time.Duration
	// FetchFailed is called when the log has gone offline. The partition is no longer fetched.
	FetchFailed(error)
}

// LogChange describes what a response has changed on a follower.
type LogChange struct {
	LogEnd, HighWatermark, LogStart bool
	// Truncated is set when records were cut off.
	Truncated bool
	// FlushDue is partition.AppendResult.Rolled.
	FlushDue bool
	// Bytes were received.
	Bytes int
	// Behind is set if the log still ends below the leader's high watermark.
	Behind bool
	// CatchUpTo is that high watermark if Behind is set, and otherwise 0.
	CatchUpTo int64
}
