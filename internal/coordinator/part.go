package coordinator

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
)

// status is what a partition is doing.
type status int32

const (
	statusIdle    status = iota // not led by this broker
	statusLoading               // the log is being replayed
	statusActive                // operations run
	statusFailed                // the log could not be replayed; a retry is scheduled
)

// role is this broker's role for a partition, according to the cluster metadata.
type role struct {
	epoch int32
	lead  bool
	// deleted means that the partition is gone. A new partition of the same name starts again at epoch 0.
	deleted bool
}

// part is one partition of the topic: its shard and everything that waits for it.
type part struct {
	rt *engine
	tp model.TopicPartition

	mu struct {
		sync.Mutex
		// queued is set while the partition is in the ready list or a worker has it (coordinator.C1).
		queued bool
		closed bool
		ops    []operation
		posts  []func(Shard, time.Time) Result
		// want is the newest role. changed is set until a worker has seen it.
		want    role
		changed bool
		// stale is set, together with changed, when the log holds records that the shard has not replayed.
		stale bool
		// due is set when the alarm has fired.
		due bool
		// generation grows whenever the state is dropped. Callbacks from an earlier generation are ignored.
		generation int64
		// logChanged is set when the log has updated committed or lost. lost is the newest epoch in which a commit has failed.
		logChanged bool
		committed  int64
		lost       int32
		lostErr    error
	}

	state       atomic.Int32 // a status; written by the worker
	uncommitted atomic.Int32 // len(deferred), for metrics
	lastLoad    atomic.Pointer[LoadStats]
	// failure is set from a failed load until one succeeds or the leadership ends, also while a retry is running.
	failure atomic.Pointer[LoadFailure]

	// The remaining fields belong to the worker that runs the partition.

	shard         Shard
	timers        *Timers // the shard's
	runtimeTimers Timers  // commitTimer and retryTimer; see runRuntimeTimers
	epoch         int32   // leader epoch of the state, or the newest known one
	generation    int64   // mu.generation
	// written is the end of what was appended or loaded; committed is the known high watermark.
	written, committed int64
	deferred           []deferred
	load               load
	commitTimer        Timer
	retryTimer         Timer
	backoff            time.Duration

	alarm   Timer     // guarded by the lock of engine.alarms
	alarmAt time.Time // zero when the alarm is not set
}

// deferred is an operation that waits until everything below upTo is committed.
type deferred struct {
	upTo     int64
	deadline time.Time
	then     func(time.Time, error) Result
	done     func(error)
}

func newPart(rt *engine, partition int32) *part {
	p := &part{rt: rt, tp: model.TopicPartition{Topic: rt.opts.Topic, Partition: partition}, epoch: model.NoEpoch}
	p.mu.want.epoch, p.mu.lost = model.NoEpoch, model.NoEpoch
	p.alarm.Fire = func(time.Time) Result {
		p.update(func() { p.mu.due = true })
		return Result{}
	}
	return p
}

func (p *part) status() status { return status(p.state.Load()) }

// update runs change under the lock and schedules the partition for a worker.
func (p *part) update(change func()) {
	p.mu.Lock()
	change()
	schedule := !p.mu.queued && !p.mu.closed
	if schedule {
		p.mu.queued = true
	}
	p.mu.Unlock()
	if schedule {
		p.rt.schedule(p)
	}
}

func (p *part) enqueue(op operation) (err error) {
	full := false
	p.update(func() {
		switch {
		case p.mu.closed:
			err = errClosed(p.tp)
		case len(p.mu.ops) >= maxQueued:
			full, err = true, errBusy(p.tp, "operations waiting")
		default:
			p.mu.ops = append(p.mu.ops, op)
		}
	})
	if full {
		p.warn(msgOverloaded, err)
	}
	return err
}

func (p *part) post(fn func(Shard, time.Time) Result) {
	dropped := false
	p.update(func() {
		if dropped = len(p.mu.posts) >= maxPosted; !dropped {
			p.mu.posts = append(p.mu.posts, fn)
		}
	})
	if dropped {
		p.logger().Error("too many notices wait for a coordinator partition, one is dropped")
	}
}

func (p *part) roleChanged(r role) {
	p.update(func() {
		switch {
		case r.deleted:
			r.epoch = model.NoEpoch
		case r.epoch < p.mu.want.epoch:
			return
		default:
			r.deleted = p.mu.want.deleted // still set if no worker has seen it
		}
		p.mu.want, p.mu.changed = r, true
	})
}

// watchCommit asks the log to report when everything below upTo is committed.
func (p *part) watchCommit(upTo int64) {
	generation, epoch := p.generation, p.epoch
	p.rt.opts.Log.OnCommitted(p.tp, epoch, upTo, func(err error) {
		p.update(func() {
			if p.mu.generation != generation {
				return
			}
			p.mu.logChanged = true
			if err == nil {
				p.mu.committed = max(p.mu.committed, upTo)
				return
			}
			p.mu.lost, p.mu.lostErr = max(p.mu.lost, epoch), err
		})
	})
}

// turn does a bounded amount of the partition's work. Only the worker that runs the partition calls it.
func (p *part) turn(ctx context.Context, now time.Time) {
	p.applyRole(ctx, now)
	p.applyCommits(ctx, now)
	p.runRuntimeTimers(ctx, now)
	if p.status() == statusLoading {
		p.loadStep(ctx, now)
	}
	p.runPosts(ctx, now)
	p.runOps(ctx)
	p.runShardTimers(ctx)
	p.applyCommits(ctx, now) // a log without followers commits at once
	p.setAlarm()
	p.endTurn()
}

// endTurn releases the partition. If work remains, the partition goes to the end of the ready list.
func (p *part) endTurn() {
	busy := p.status() == statusLoading && !p.load.waiting || p.anyDue(time.Now())
	p.mu.Lock()
	posts := len(p.mu.posts) > 0 && p.status() == statusActive
	busy = busy || len(p.mu.ops) > 0 || posts || p.mu.changed || p.mu.logChanged || p.mu.due
	p.mu.queued = busy
	p.mu.Unlock()
	if busy {
		p.rt.schedule(p)
	}
}

func (p *part) applyRole(ctx context.Context, now time.Time) {
	p.mu.Lock()
	want, changed, stale := p.mu.want, p.mu.changed, p.mu.stale
	p.mu.changed, p.mu.stale, p.mu.want.deleted = false, false, false
	p.mu.Unlock()
	if !changed {
		return
	}
	if want.deleted || !want.lead {
		p.failure.Store(nil)
	}
	if want.deleted {
		p.unload(statusIdle)
		p.epoch = model.NoEpoch
	}
	switch {
	case want.lead && want.epoch > p.epoch:
		p.becomeLeader(ctx, now, want.epoch)
	case !want.lead && want.epoch >= p.epoch:
		p.unload(statusIdle)
		p.epoch = want.epoch
	}
	if stale && p.status() == statusActive { // a load in progress reads to the log end anyway
		p.warn("a client has written to a coordinator partition; it is loaded again", nil)
		p.unload(statusIdle)
		p.startLoad(ctx, now)
	}
}

// becomeLeader starts leading in a newer epoch. If the epochs are consecutive, no other broker can have led in between, so the state
// is kept (coordinator.C5).
func (p *part) becomeLeader(ctx context.Context, now time.Time, epoch int32) {
	if p.status() == statusActive && epoch == p.epoch+1 {
		p.epoch = epoch
		if p.committed < p.written {
			p.watchCommit(p.written) // the watch of the old epoch may have failed
		}
		return
	}
	p.unload(statusIdle)
	p.epoch = epoch
	p.startLoad(ctx, now)
}

// applyCommits answers the operations that the log has committed. Operations of an older epoch keep waiting: the log is the same, and
// the newer epoch commits them (coordinator.C5).
func (p *part) applyCommits(ctx context.Context, now time.Time) {
	p.mu.Lock()
	logChanged, committed, lost, lostErr := p.mu.logChanged, p.mu.committed, p.mu.lost, p.mu.lostErr
	p.mu.logChanged, p.mu.lost, p.mu.lostErr = false, model.NoEpoch, nil
	p.mu.Unlock()
	if !logChanged {
		return
	}
	p.committed = max(p.committed, committed)
	p.load.waiting = p.load.waiting && p.committed < p.load.end
	p.release(ctx, now, func(d *deferred) (bool, error) { return d.upTo <= p.committed, nil })
	if lostErr == nil {
		return
	}
	p.logger().Warn("a coordinator partition's log will not be committed here", epochField(lost), errField(lostErr))
	if lost >= p.epoch {
		p.unload(statusIdle)
	}
}

// release answers deferred operations from the front for as long as which returns true.
func (p *part) release(ctx context.Context, now time.Time, which func(*deferred) (bool, error)) {
	for len(p.deferred) > 0 {
		ready, err := which(&p.deferred[0])
		if !ready {
			return
		}
		d := p.deferred[0]
		p.deferred[0] = deferred{}
		p.deferred = p.deferred[1:]
		p.uncommitted.Add(-1)
		p.finish(ctx, now, d.then, d.done, err)
	}
	p.deferred = nil
}

// runRuntimeTimers handles commit timeouts and load retries that are due.
func (p *part) runRuntimeTimers(ctx context.Context, now time.Time) {
	p.mu.Lock()
	if p.mu.due {
		p.mu.due, p.alarmAt = false, time.Time{}
	}
	p.mu.Unlock()
	for t := p.runtimeTimers.Pop(now); t != nil; t = p.runtimeTimers.Pop(now) {
		if t == &p.retryTimer {
			p.startLoad(ctx, now)
		} else {
			p.expire(ctx, now)
		}
	}
}

// runShardTimers fires the shard's due timers. Queued operations run first: a heartbeat that waited behind a slow disk arrived in time
// and must keep its session. Other partitions wait for at most one full queue.
func (p *part) runShardTimers(ctx context.Context) {
	for n := 0; n < maxQueued && p.anyDue(time.Now()) && p.runOps(ctx); n += maxTurn {
		p.applyCommits(ctx, time.Now()) // keeps committed operations from counting against maxUncommitted
	}
	now := time.Now()
	for n := 0; n < maxTurn && p.status() == statusActive; n++ {
		t := p.timers.Pop(now)
		if t == nil {
			return
		}
		p.apply(ctx, now, t.Fire(now), nil)
	}
}

// expire fails the operations that have waited too long for their records to be committed.
func (p *part) expire(ctx context.Context, now time.Time) {
	if len(p.deferred) > 0 && !p.deferred[0].deadline.After(now) {
		p.warn("a coordinator's records are not replicated in time; check the partition's followers", errCommitTimeout(p.tp, p.deferred[0].upTo))
	}
	p.release(ctx, now, func(d *deferred) (bool, error) { return !d.deadline.After(now), errCommitTimeout(p.tp, d.upTo) })
	if len(p.deferred) > 0 {
		p.runtimeTimers.Set(&p.commitTimer, p.deferred[0].deadline)
	}
}

// runPosts runs the functions passed to Post. They wait until a load has succeeded.
func (p *part) runPosts(ctx context.Context, now time.Time) {
	if s := p.status(); s == statusLoading || s == statusFailed {
		return
	}
	p.mu.Lock()
	posts := p.mu.posts
	p.mu.posts = nil
	p.mu.Unlock()
	for _, fn := range posts {
		if p.status() == statusActive {
			p.apply(ctx, now, fn(p.shard, now), nil)
		}
	}
}

// runOps runs up to maxTurn operations and reports whether there were any. It reads the clock for each, because the previous one may
// have been slow.
func (p *part) runOps(ctx context.Context) bool {
	p.mu.Lock()
	n := min(len(p.mu.ops), maxTurn)
	ops := p.mu.ops[:n:n]
	if p.mu.ops = p.mu.ops[n:]; len(p.mu.ops) == 0 {
		p.mu.ops = nil
	}
	p.mu.Unlock()
	for _, op := range ops {
		switch {
		case p.status() == statusLoading:
			op.fail(errLoading(p.tp))
		case p.status() != statusActive:
			op.fail(errNotCoordinator(p.tp))
		default:
			op.run(ctx, p, time.Now())
		}
	}
	return n > 0
}

func (p *part) anyDue(now time.Time) bool {
	if p.status() != statusActive {
		return false
	}
	at, ok := p.timers.Next()
	return ok && !at.After(now)
}

// setAlarm arranges for a worker to run when the next timer is due. An alarm that is set too early stays as it is: most timers are
// postponed repeatedly and never fire.
func (p *part) setAlarm() {
	at, ok := p.runtimeTimers.Next()
	if p.timers != nil && p.status() == statusActive {
		if t, set := p.timers.Next(); set && (!ok || t.Before(at)) {
			at, ok = t, true
		}
	}
	if !ok || !p.alarmAt.IsZero() && !at.Before(p.alarmAt) {
		return
	}
	p.alarmAt = at
	p.rt.alarms.set(&p.alarm, at)
}

// unload drops the state and everything that waits for it.
func (p *part) unload(to status) {
	from := p.status()
	p.state.Store(int32(to))
	p.mu.Lock()
	p.mu.generation++
	p.generation = p.mu.generation
	p.mu.logChanged, p.mu.committed, p.mu.lost, p.mu.lostErr = false, 0, model.NoEpoch, nil
	p.mu.Unlock()
	p.runtimeTimers.Cancel(&p.commitTimer)
	p.runtimeTimers.Cancel(&p.retryTimer)
	if from == statusLoading || from == statusActive {
		p.shard.Unloaded()
	}
	p.shard, p.timers, p.load = nil, nil, load{}
	ds := p.deferred
	p.deferred = nil
	p.uncommitted.Store(0)
	for _, d := range ds {
		if d.done != nil {
			d.done(errNotCoordinator(p.tp))
		}
	}
}

// close shuts the partition down. The workers have stopped by then.
func (p *part) close() {
	p.mu.Lock()
	p.mu.closed = true
	ops := p.mu.ops
	p.mu.ops, p.mu.posts = nil, nil
	p.mu.Unlock()
	p.unload(statusIdle)
	for _, op := range ops {
		op.fail(errClosed(p.tp))
	}
}
