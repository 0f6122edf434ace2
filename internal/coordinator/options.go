package coordinator

import (
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	defaultWorkers = 4
	// maxQueued bounds the operations that wait for their turn in one partition. A connection has one group or
	// transaction request under way at a time, so reaching it takes as many connections; an operation holds a few hundred
	// bytes beside its request.
	maxQueued = 8192
	// maxUncommitted bounds the operations of one partition whose records wait for the high watermark.
	maxUncommitted = 8192
	// maxPosted bounds the functions from Post that wait in one partition, usually for a load.
	maxPosted = 1024
	// maxTurn is how many operations or timers a worker runs on one partition before it moves to the next.
	maxTurn = 64
	// minLoadRetry and maxLoadRetry bound the back-off between attempts to load a partition.
	minLoadRetry = time.Second
	maxLoadRetry = 30 * time.Second
)

// Options configures a Runtime.
type Options[S Shard] struct {
	// Topic is the internal topic whose partitions hold the state.
	Topic string
	Log   Log
	// NewShard returns the empty state of a partition, which owns the timers. It may be called concurrently. A shard of partition -1
	// only validates records: it gets calls of Check, Replay, ReplayMarker and Unloaded.
	NewShard func(partition int32, timers *Timers) S
	// Led returns the partitions that this broker leads according to the newest metadata, in order. Clients can know of an
	// election before Elected is called. It may be nil, and it may be called concurrently.
	Led func() []int32
	// Loaded is called when a partition has been loaded. It may be nil, and it may be called concurrently.
	Loaded func()
	Logger *zap.Logger
	// Workers is how many partitions are worked on at the same time. Default 4.
	Workers int
	// CommitTimeout is how long an operation waits for its records to be committed. Default 5 s.
	CommitTimeout time.Duration
	// LoadBytes is how much of the log is read at once while loading. Default 5 MiB.
	LoadBytes int
	// Codec compresses the batches that are appended.
	Codec record.Codec
	// Scheduler runs the workers, the timers and all waits. It is nil in production.
	Scheduler loop.Scheduler
}

// setDefaults sets unset fields to their defaults.
func setDefaults(o *Options[Shard]) {
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	if o.Led == nil {
		o.Led = func() []int32 { return nil }
	}
	if o.Workers == 0 {
		o.Workers = defaultWorkers
	}
	if o.Scheduler != nil { // The number may follow the cores, and a simulation must run alike on every machine.
		o.Workers = min(o.Workers, defaultWorkers)
	}
	if o.CommitTimeout == 0 {
		o.CommitTimeout = 5 * time.Second
	}
	if o.LoadBytes == 0 {
		o.LoadBytes = 5 << 20
	}
}

// validate returns all problems with the options, joined into one error.
func validate(o *Options[Shard]) error {
	var errs []error
	if o.Topic == "" {
		errs = append(errs, errors.New("coordinator runtime: no topic"))
	}
	if o.Log == nil {
		errs = append(errs, errors.New("coordinator runtime: no log"))
	}
	if o.NewShard == nil {
		errs = append(errs, errors.New("coordinator runtime: no shard"))
	}
	if o.Workers < 0 || o.CommitTimeout < 0 || o.LoadBytes < 0 {
		errs = append(errs, errors.New("coordinator runtime: workers, commit timeout and load bytes must not be negative"))
	}
	return errors.Join(errs...)
}
