package txncoord

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/statebudget"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// ProducerIDs allocates producer ids that are unique over the life of the cluster.
type ProducerIDs interface {
	NextProducerID(ctx context.Context) (int64, error)
}

// Options configures a Coordinator. All fields but Led, PreferredLeader, Budget, NodeID, Standalone, AdmitID, Scheduler, ClockTrusted
// and Fenced are required.
type Options struct {
	Log    coordinator.Log
	Config config.Transactions
	// Partitions returns the number of partitions that the transaction topic has, or will be created with.
	Partitions func() int32
	// Led returns the partitions of the transaction topic that the newest metadata gives this broker, in order.
	Led func() []int32
	// PreferredLeader returns the first replica of such a partition, whose limit on memory it counts against. It may be nil.
	PreferredLeader func(partition int32) int32
	// LossEpoch returns the leader epoch of such a partition below which its open transactions may have lost records. It may be nil.
	LossEpoch func(partition int32) int32
	// Budget is the memory that transactional ids share with other state. Only the partitions whose preferred leader is NodeID count.
	Budget *statebudget.Budget
	NodeID int32
	// Standalone is set on a node that needs no other, and so stands in for none.
	Standalone bool
	// AdmitID returns the reason to refuse a new transactional id although the coordinator has room, or nil. It must not block.
	AdmitID func() error
	// Version returns the finalized level of the feature transaction.version.
	Version     func() int16
	ProducerIDs ProducerIDs
	Leaders     Leaders
	Markers     Markers
	Logger      *zap.Logger
	// Scheduler runs all loops and waits. It is nil in production.
	Scheduler loop.Scheduler
	// ClockTrusted reports whether transactional ids may expire at a time. Nil allows it.
	ClockTrusted func(now time.Time) bool
	// Fenced reports whether one of the partitions knows a later epoch of a producer. After an error the producer retries. Nil asks none.
	Fenced func(ctx context.Context, producerID int64, epoch int16, partitions []model.TopicPartition) (bool, error)
}

// bytesPerEstimated is what transactional ids take of the Budget for each byte of their estimate. When one of three brokers stops, the
// others must load half of its ids each, whatever their limits are.
func (o *Options) bytesPerEstimated() float64 {
	if o.Standalone || o.Config.ReplicationFactor == 1 {
		return 1
	}
	return 1.5
}

// completionWait is how long a request waits for the previous transaction to complete before it gets CONCURRENT_TRANSACTIONS.
// Completion usually takes a few milliseconds, while clients back off for 20 to 100.
const completionWait = 100 * time.Millisecond

// Coordinator serves the transactional ids whose partition of the transaction topic this broker leads. Requests for others are
// answered with NOT_COORDINATOR. Safe for concurrent use.
type Coordinator struct {
	o      Options
	rt     *coordinator.Runtime[*Shard]
	sender *markerSender
	loops  loop.Group
	stats  ShardStats
	memory coordinator.Memory
	share  *statebudget.Share
	// inheritedChecks holds the transactional ids whose transactions a load has found open.
	inheritedChecks *loop.WorkQueue[string]
	// maxBytes is the memory of all ids from which new ones are refused, unless other state leaves less.
	maxBytes int64
	// limitedLog is for failures that repeat with every request.
	limitedLog *zap.Logger
}

// New returns a coordinator that leads no partition yet.
func New(o Options) (*Coordinator, error) {
	if o.Config.ExpireInterval <= 0 || o.Config.MaxTimeout <= 0 {
		return nil, errors.New("transaction coordinator: transaction.max.timeout.ms and transaction.remove.expired.transaction.cleanup.interval.ms must be positive")
	}
	c := &Coordinator{o: o, loops: loop.Group{Scheduler: o.Scheduler}, limitedLog: logging.Limit(o.Logger, time.Minute, 3)}
	c.maxBytes = o.Config.MaxStateBytes()
	c.memory.PreferredLeader = o.PreferredLeader
	c.share = o.Budget.Share(o.Config.StateBytes, o.bytesPerEstimated(), func() int64 { return c.memory.Of(o.NodeID) })
	c.sender = newMarkerSender(&o, c.complete)
	c.inheritedChecks = c.newInheritedChecks()
	rt, err := coordinator.New(coordinator.Options[*Shard]{
		Topic: model.TransactionStateTopic, Log: o.Log, NewShard: c.newShard, Logger: o.Logger, LoadBytes: int(o.Config.LoadBuffer),
		Scheduler: o.Scheduler, Led: o.Led, Workers: int(o.Config.Workers), Loaded: c.share.Loaded,
	})
	c.rt = rt
	return c, err
}

func (c *Coordinator) newShard(partition int32, timers *coordinator.Timers) *Shard {
	s := NewShard(ShardOptions{
		Config: c.o.Config, Version: c.o.Version, Logger: c.o.Logger, Stats: &c.stats, ClockTrusted: c.o.ClockTrusted,
		Deliver: func(d Decision) {
			c.sender.send(&delivery{Decision: d, home: partition, epoch: c.rt.LeaderEpoch(partition)})
		},
		Abandon: func() { c.sender.abandon(partition) },
	}, timers)
	s.memory = c.memory.Partition(partition)
	if c.o.Fenced != nil {
		s.watch = c.inheritedChecks.AddAt
	}
	if c.o.LossEpoch != nil {
		s.lossEpoch = c.o.LossEpoch(partition)
	}
	return s
}

// complete writes the completion of a transaction whose markers are all written, and retries if the log refuses it. If the partition
// was lost meanwhile, its next coordinator completes the transaction. That may be this broker again. It then sends the markers a
// second time, and the next transaction must wait for those too (txncoord.T1).
func (c *Coordinator) complete(d *delivery) {
	complete := func(s *Shard, now time.Time) coordinator.Result {
		if !c.sender.isCurrent(d) {
			return soft()
		}
		return s.Complete(now, d.TransactionalID, d.Producer)
	}
	c.rt.Submit(d.home, complete, func(err error) {
		if err != nil {
			c.sender.retryCompletion(d, err)
		}
	})
}

// Run serves requests until ctx ends. It may be called once. When it returns, no operation is queued and no marker is in flight.
func (c *Coordinator) Run(ctx context.Context) error {
	c.sender.start()
	defer c.sender.close()
	c.inheritedChecks.Start(ctx)
	defer c.loops.Wait()
	return c.rt.Run(ctx)
}

// Elected reports that this broker leads a partition of the transaction topic in a leader epoch. It does not block.
func (c *Coordinator) Elected(partition, leaderEpoch int32) { c.rt.Elected(partition, leaderEpoch) }

// Resigned reports that this broker does not lead a partition of the transaction topic in a leader epoch. Epoch -1 means that the
// partition was deleted. It does not block.
func (c *Coordinator) Resigned(partition, leaderEpoch int32) { c.rt.Resigned(partition, leaderEpoch) }

// WriteMarker appends a marker to the transaction topic itself. It has no effect there, but an operator may send one. done is called
// once, when the marker is committed or has failed.
func (c *Coordinator) WriteMarker(partition int32, m model.Marker, done func(error)) {
	c.rt.WriteMarker(partition, m, done)
}

// PartitionFor returns the partition of the transaction topic that a transactional id belongs to; its leader is the
// coordinator.
func (c *Coordinator) PartitionFor(transactionalID string) int32 {
	return coordinator.PartitionFor(transactionalID, max(c.o.Partitions(), 1))
}

// Stats returns a snapshot. It does not wait for any request.
func (c *Coordinator) Stats() Stats {
	s := c.stats.snapshot()
	s.Markers, s.Runtime = c.sender.backlog(), c.rt.Stats()
	return s
}

// assignProducer runs an operation that assigns a producer id and epoch. If the operation needs a new producer id, it allocates one
// and runs the operation again.
func (c *Coordinator) assignProducer(ctx context.Context, id string, op func(s *Shard, now time.Time, fresh int64) (coordinator.Result, coordinator.Producer, error)) (coordinator.Producer, error) {
	fresh := model.NoProducerID
	run := func(s *Shard, now time.Time) (coordinator.Result, coordinator.Producer, error) {
		return op(s, now, fresh)
	}
	p, err := execute(ctx, c, id, run)
	if !errors.Is(err, errNeedsID) {
		return p, err
	}
	if fresh, err = c.o.ProducerIDs.NextProducerID(ctx); err != nil {
		c.limitedLog.Warn("no producer id could be obtained from the controller", zap.String("transactional_id", id), zap.Error(err))
		return p, err
	}
	return execute(ctx, c, id, run)
}

// execute runs an operation on the shard of a transactional id, and returns once all that it has written or seen is committed. Before a
// refusal, it confirms that this broker still leads: one that was replaced could otherwise fence a client on the strength of an old state.
// Errors that only cause a retry skip that check.
func execute[T any](ctx context.Context, c *Coordinator, id string, op func(*Shard, time.Time) (coordinator.Result, T, error)) (T, error) {
	return coordinator.Write(ctx, c.rt, c.PartitionFor(id), func(s *Shard, now time.Time) (coordinator.Result, T, error) {
		r, v, err := op(s, now)
		r.SkipLeaderCheck = errors.Is(err, errNeedsID) || errors.Is(err, kerr.ConcurrentTransactions)
		return r, v, err
	})
}

// retryConcurrent calls try again when the transaction that blocks it completes, for up to completionWait.
func (c *Coordinator) retryConcurrent(ctx context.Context, try func() error) error {
	deadline := time.Now().Add(completionWait)
	for {
		err := try()
		var busy concurrentError
		if !errors.As(err, &busy) {
			return err
		}
		left := time.Until(deadline)
		if left <= 0 || !c.loops.Sleep(ctx, left, busy.completed) || !time.Now().Before(deadline) {
			return err
		}
	}
}
