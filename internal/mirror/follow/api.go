package follow

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/keytable"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/mirror/batches"
	"github.com/kbroker/kbroker/internal/mirror/fill"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// Log is the log of a partition that this broker leads, in one leader epoch of the mirror. Its methods fail once that epoch is over,
// and are safe for concurrent use.
type Log interface {
	Offsets() (partition.Offsets, error)
	// Compacted reports whether the topic's cleanup.policy includes compact now.
	Compacted() bool
	// Erased returns the records that were erased in this cluster. Read leaves them out.
	Erased() *erased.List
	// Writable returns why Append would be refused now, such as too few replicas in sync, a full disk or a tier that is not compared yet.
	Writable() error
	// Append stamps whole batches with the leader epoch in place, and appends them at their own offsets. They may have gaps below gapsBelow.
	Append(batches []byte, gapsBelow int64) error
	// AwaitCommit waits until the high watermark has reached an offset.
	AwaitCommit(ctx context.Context, offset int64) error
	// RaiseStart moves the log start up to an offset, which is at most the high watermark.
	RaiseStart(offset int64) error
	// Read returns a copy of at least one whole batch from the one that holds an offset or follows it, up to the log end, and the aborted
	// transactions among them. ctx bounds only the wait for tiered storage, and a download goes on after it has ended.
	// Only the end of the log yields nothing.
	Read(ctx context.Context, offset int64, maxBytes int) ([]byte, []partition.AbortedTxn, error)
	// SaveValues durably keeps records that a fill is about to delete.
	SaveValues(batches []record.Batch) (path string, err error)
	// NewTempFile returns a file without a name, whose writes respect the reserve of the log directory.
	NewTempFile() (keytable.File, error)
}

// Control is a partition's connection to the metadata and to health, in the same epoch as its Log.
type Control interface {
	// FillEnd returns the fill end in this broker's newest metadata: 0 before the first fill, and fill.Unfinished during one.
	FillEnd() int64
	// SetFillEnd returns once FillEnd shows the change.
	SetFillEnd(ctx context.Context, end int64) error
	// StartFrom returns metadata.MirrorSettings.StartFrom.
	StartFrom() int64
	// BeginOffset returns where that has made the copy begin, or 0. Only the first SetBeginOffset counts, and each returns once that shows.
	BeginOffset() int64
	SetBeginOffset(ctx context.Context, offset int64) error
	// Needed returns the first offset that a group would read here although it had passed it in the source at the time asOf, or
	// math.MaxInt64. It does not wait, but a call makes later ones return newer results.
	Needed() (from int64, asOf time.Time)
	// Stop stops the topic. The cause wraps batches.ErrDiverged or batches.ErrUnsupported.
	Stop(ctx context.Context, cause error) error
	// ReportUncopied says that the source has removed records between two offsets before they could be copied. to is exclusive.
	ReportUncopied(from, to int64)
}

// Partition is a partition that this broker leads.
type Partition struct {
	model.TopicPartition
	// TopicID and LeaderEpoch are those of this cluster. SourceID is zero if the source has no topic ids.
	TopicID, SourceID model.UUID
	LeaderEpoch       int32
	Log               Log
	Control           Control
}

// Cause is the kind of thing that a partition waits for.
type Cause string

// The causes. Damage and NoRoom need an operator. The others are normal for a moment, so they matter only if they last.
const (
	// Source means that the source or the partition's leader there cannot be reached, or does not serve it.
	Source Cause = "source"
	// MissingTopic means that the source does not have the topic or the partition.
	MissingTopic Cause = "missing-topic"
	// Permission means that the mirror's user may not read the topic or its configs.
	Permission Cause = "permission"
	// Transaction means that an open transaction in the source hides the next records.
	Transaction Cause = mirrorapi.CauseTransaction
	// Damage means that the source sends a damaged batch.
	Damage Cause = "damage"
	// NoRoom means that the source lacks more keys than it can have deleted.
	NoRoom Cause = "no-room"
	// Local means that the cause lies in this cluster, such as a full disk or slow followers.
	Local Cause = "local"
	// Turn means that the partition needs a fill, and other fills are running.
	Turn Cause = "turn"
	// Stopping means that the topic is about to be stopped.
	Stopping Cause = "stopping"
)

// Wait says what holds a partition up. It is zero if nothing does.
type Wait struct {
	Cause Cause
	// Detail may contain text from the source.
	Detail string
	Since  time.Time
}

// Status describes a partition at one moment.
type Status struct {
	model.TopicPartition
	TopicID     model.UUID
	LeaderEpoch int32
	Local       partition.Offsets
	// Source has the bounds that the source had at the time SeenAt, which is zero until they are known.
	Source batches.Bounds
	SeenAt time.Time
	// Checked is set while the log is known to continue the source's (follow.X4).
	Checked bool
	// CurrentAt is the last time for which the log is known to have all that the source had. It is zero if that has not happened
	// since AssignedAt, when this broker began to copy the partition.
	CurrentAt, AssignedAt time.Time
	// LastTimestamp is that of the first batch in the last append, or 0. It gives the age of a copy that has never been current.
	LastTimestamp int64
	// CopiedOffsets and CopiedBytes count what was appended since AssignedAt.
	CopiedOffsets, CopiedBytes int64
	// FirstCopy is set from an empty log until it has caught up.
	FirstCopy bool
	// Fill is zero unless a fill is running. Its phase has begun at PhaseBegan.
	Fill       fill.Progress
	PhaseBegan time.Time
	Wait       Wait
}

// Totals count the work of a Follower.
type Totals struct{ Bytes, Fills, OwedTombstones atomic.Int64 }
