package compaction

import (
	"context"
	"iter"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/broker/compaction/eraser"
	"github.com/kbroker/kbroker/internal/broker/compaction/exchange"
	"github.com/kbroker/kbroker/internal/broker/compaction/passes"
	"github.com/kbroker/kbroker/internal/broker/compaction/permit"
	"github.com/kbroker/kbroker/internal/broker/compaction/status"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// Options are the dependencies of a Compactor. All are required unless noted.
type Options struct {
	NodeID int32
	// BrokerEpoch returns the epoch of this broker's current registration.
	BrokerEpoch func() int64
	// Config returns the settings in force.
	Config func() *config.Config
	// ClockTrusted reports whether anything may be deleted by that reading of the clock.
	ClockTrusted func(now time.Time) bool
	// Image returns the newest cluster image.
	Image func() *metadata.Image
	// Applied returns the newest image whose roles and configs all logs have.
	Applied    func() *metadata.Image
	Controller permit.Controller
	// Record takes the Replica.PendingRecord of a partition to the controller. It must not block.
	Record func(model.PartitionID)
	// AskGroups sends a request to the coordinators on a broker, which may be this one, and returns the offsets of the response.
	AskGroups func(ctx context.Context, broker int32, req *private.GroupHoldsRequest) ([]int64, error)
	Logger    *zap.Logger
	// Loops runs the background work. The caller waits for it.
	Loops *loop.Group
	// Background paces the passes. It may be nil.
	Background *throttle.Background
	// Dial returns a new connection, without waiting for the network. It is nil if there are no other brokers.
	Dial func(broker int32) exchange.Peer
	// Lookup finds an online replica. The code of its error is sent to the broker that asked.
	Lookup func(topic model.UUID, partition int32) (*Replica, error)
	// Replicas iterates over all replicas that have not been removed.
	Replicas iter.Seq[*Replica]
}

// Compactor compacts the logs of one broker. It is safe for concurrent use.
type Compactor struct {
	o Options
	// checks has the replicas whose next check is scheduled, and workers has the copies that a check has found due.
	checks  *loop.WorkQueue[*Replica]
	workers *workers

	exchange *exchange.Exchange
	permits  *permit.Issuer
	erasers  *eraser.Workers
	status   *status.Reporter

	pacer            *passes.Pacer
	counters         passes.Counters
	takeoverThrottle *cleaner.Throttle
	// clockDistrusted is woken by each check that finds the clock in doubt.
	clockDistrusted loop.Hint
}

// checkLinger lets several changes to a log share one check.
const checkLinger = 100 * time.Millisecond

// New returns a Compactor without replicas.
func New(o Options) *Compactor {
	c := &Compactor{o: o, clockDistrusted: loop.NewHint()}
	maxBytesPerSecond := func() float64 { return o.Config().Cleaner.MaxBytesPerSecond }
	threads := func() int { return int(o.Config().Cleaner.Threads) }
	runsKbroker := func(broker int32) bool { return o.Image().Policy().PrivateMessagesWith(broker) }

	c.pacer = passes.NewPacer(o.Loops, maxBytesPerSecond, o.Background)
	c.takeoverThrottle = newTakeoverThrottle(o.Loops, maxBytesPerSecond)
	c.checks = loop.NewWorkQueue(o.Loops, loop.WorkOptions[*Replica]{
		Name: "log cleaning", Grain: checkLinger, Run: func(_ context.Context, r *Replica) { r.check(time.Now()) },
	})
	c.workers = newWorkers(o.Loops, o.Config, o.Background)
	c.exchange = exchange.New(exchange.Options{
		NodeID: o.NodeID, BrokerEpoch: o.BrokerEpoch, Dial: o.Dial, Understands: runsKbroker, Lookup: c.lookupPeer,
		Logger: o.Logger, Loops: o.Loops,
	})
	c.permits = permit.NewIssuer(permit.Options{
		NodeID: o.NodeID, BrokerEpoch: o.BrokerEpoch, Applied: o.Applied, Controller: o.Controller, AskGroups: o.AskGroups, Loops: o.Loops,
	})
	c.erasers = eraser.NewWorkers(eraser.Options{
		Threads: threads, ClockTrusted: o.ClockTrusted, Pacer: c.pacer, Counters: &c.counters, Logger: o.Logger, Loops: o.Loops,
	})
	c.status = &status.Reporter{
		NodeID: o.NodeID, Replicas: c.describedReplicas, ErasureFailures: c.erasureFailures, RunsKbroker: runsKbroker,
		Counters: &c.counters, Logger: o.Logger, Loops: o.Loops,
	}
	return c
}

// Start runs the background work until ctx ends. Call it before the first NewReplica.
func (c *Compactor) Start(ctx context.Context) {
	c.exchange.Start(ctx)
	c.erasers.Start(ctx)
	if c.o.Config().Cleaner.Enabled {
		c.checks.Start(ctx)
		c.workers.start(ctx)
		c.o.Loops.Go("clock for compaction", func() { c.clockLoop(ctx) })
		c.o.Loops.Go("permits for tombstones", func() { c.permits.Run(ctx) })
	}
	c.o.Loops.Go("blocked compaction", func() { c.status.WarnLoop(ctx) })
}

// ImageApplied must be called for each delta, in order, once Options.Applied shows it.
func (c *Compactor) ImageApplied(d *metadata.Delta) {
	c.applyToPermits(d)
	if d.Old.ClusterID() == "" || d.HandedOver() { // Each leader needs a first permit, and waits for other replicas may end.
		c.checkAll()
	}
	if d.Old.ClusterID() == "" {
		c.reportUnusableDefault(d.New)
	}
}

// compactedReplicas iterates over the replicas of compacted topics.
func (c *Compactor) compactedReplicas(yield func(*Replica) bool) {
	for r := range c.o.Replicas {
		if r.compacted() && !yield(r) {
			return
		}
	}
}

func (c *Compactor) checkAll() {
	for r := range c.compactedReplicas {
		r.checkAt(time.Now())
	}
}
