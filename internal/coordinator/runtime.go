package coordinator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
)

// Runtime runs the shards of the partitions that this broker leads. Safe for concurrent use.
type Runtime[S Shard] struct{ *engine }

// engine is all of a Runtime that does not depend on the type of its shards, so that it is compiled only once.
type engine struct {
	opts       Options[Shard]
	loops      loop.Group
	alarms     alarms
	limitedLog *zap.Logger

	mu struct {
		sync.Mutex
		parts map[int32]*part
		// ready lists the partitions that have work, oldest first and each at most once.
		ready   []*part
		running bool
		closed  bool
	}
	// wake signals that ready has grown. It has room for one signal per worker.
	wake loop.Hint
}

// New returns a runtime without partitions. Operations wait until Run is called.
func New[S Shard](o Options[S]) (*Runtime[S], error) {
	untyped := Options[Shard]{
		Topic: o.Topic, Log: o.Log, Led: o.Led, Loaded: o.Loaded, Logger: o.Logger, Workers: o.Workers,
		CommitTimeout: o.CommitTimeout, LoadBytes: o.LoadBytes, Codec: o.Codec, Scheduler: o.Scheduler,
	}
	if o.NewShard != nil {
		untyped.NewShard = func(partition int32, timers *Timers) Shard { return o.NewShard(partition, timers) }
	}
	rt, err := newEngine(untyped)
	if err != nil {
		return nil, err
	}
	return &Runtime[S]{rt}, nil
}

func newEngine(o Options[Shard]) (*engine, error) {
	setDefaults(&o)
	if err := validate(&o); err != nil {
		return nil, err
	}
	rt := &engine{opts: o, loops: loop.Group{Scheduler: o.Scheduler}, wake: make(loop.Hint, o.Workers)}
	rt.mu.parts = map[int32]*part{}
	rt.alarms.changed = loop.NewHint()
	rt.limitedLog = logging.Limit(o.Logger, time.Minute, 3)
	o.Log.SetOwner(o.Topic, rt)
	return rt, nil
}

// Run processes operations until ctx ends. It may be called once. When it returns, every operation has been answered or waits only for
// Log.ConfirmLeader, every shard is unloaded, and no goroutine is left.
func (rt *engine) Run(ctx context.Context) error {
	rt.mu.Lock()
	again := rt.mu.running
	rt.mu.running = true
	rt.mu.Unlock()
	if again {
		return errors.New("coordinator runtime: Run was called before")
	}
	for range rt.loops.Parallelism(rt.opts.Workers) {
		rt.loops.Go("coordinator worker", func() { rt.work(ctx) })
	}
	rt.alarms.run(ctx, &rt.loops)
	rt.mu.Lock()
	rt.mu.closed = true
	rt.mu.Unlock()
	rt.loops.Wait()
	for _, p := range rt.all() {
		p.close()
	}
	return nil
}

func (rt *engine) work(ctx context.Context) {
	for ctx.Err() == nil {
		if p := rt.nextReady(); p != nil {
			p.turn(ctx, time.Now())
		} else {
			rt.loops.Sleep(ctx, loop.Forever, rt.wake)
		}
	}
}

// nextReady removes the first partition from the ready list. It returns nil if the list is empty.
func (rt *engine) nextReady() *part {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	if len(rt.mu.ready) == 0 {
		return nil
	}
	p := rt.mu.ready[0]
	rt.mu.ready[0] = nil
	rt.mu.ready = rt.mu.ready[1:]
	return p
}

// schedule appends a partition to the ready list. The caller ensures that it is not there already.
func (rt *engine) schedule(p *part) {
	rt.mu.Lock()
	rt.mu.ready = append(rt.mu.ready, p)
	rt.mu.Unlock()
	rt.wake.Wake()
}

// Elected reports that this broker leads a partition in the given leader epoch. An epoch older than the newest known one is ignored.
// It does not block.
func (rt *engine) Elected(partition, leaderEpoch int32) {
	rt.mu.Lock()
	p := rt.mu.parts[partition]
	if p == nil && !rt.mu.closed {
		p = newPart(rt, partition)
		rt.mu.parts[partition] = p
	}
	rt.mu.Unlock()
	if p != nil {
		p.roleChanged(role{epoch: leaderEpoch, lead: true})
	}
}

// Resigned reports that this broker does not lead a partition in the given leader epoch. Epoch -1 means that the partition was
// deleted. It does not block.
func (rt *engine) Resigned(partition, leaderEpoch int32) {
	if p := rt.part(partition); p != nil {
		p.roleChanged(role{epoch: leaderEpoch, deleted: leaderEpoch == model.NoEpoch})
	}
}

// LeaderEpoch returns the epoch in which this broker leads a partition. Only operations, timers and replays of that partition's shard
// may call it.
func (rt *engine) LeaderEpoch(partition int32) int32 { return rt.part(partition).epoch }

func (rt *engine) part(partition int32) *part {
	rt.mu.Lock()
	defer rt.mu.Unlock()
	return rt.mu.parts[partition]
}

// all returns the partitions in order.
func (rt *engine) all() []*part {
	rt.mu.Lock()
	ps := make([]*part, 0, len(rt.mu.parts))
	for _, p := range rt.mu.parts {
		ps = append(ps, p)
	}
	rt.mu.Unlock()
	lists.SortFunc(ps, func(a, b *part) int { return int(a.tp.Partition - b.tp.Partition) })
	return ps
}

// Partitions returns the partitions that this broker leads, loaded or not, in order.
func (rt *engine) Partitions() []int32 {
	var out []int32
	for _, p := range rt.all() {
		if p.status() != statusIdle {
			out = append(out, p.tp.Partition)
		}
	}
	return out
}

// expected returns Partitions and those whose election has not arrived yet, in order.
func (rt *engine) expected() []int32 {
	partitions := append(rt.Partitions(), rt.opts.Led()...)
	lists.Sort(partitions)
	return slices.Compact(partitions)
}
