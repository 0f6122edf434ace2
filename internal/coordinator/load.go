package coordinator

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// load is the progress of a load.
type load struct {
	began time.Time
	// at is the next offset to read, -1 before the first step. end is the log end when the load began.
	at, end int64
	// waiting is set while the load waits for everything below end to be committed. waited prevents a second wait. Both matter only
	// for a log that hides its uncommitted tail.
	waiting, waited bool
	loaded
}

// LoadStats describes one load of a partition.
type LoadStats struct {
	Took           time.Duration
	Records, Bytes int64
}

// LoadFailure describes a partition whose newest attempt to load has failed.
type LoadFailure struct {
	Partition int32
	Err       error
}

func (p *part) startLoad(ctx context.Context, now time.Time) {
	p.timers = &Timers{}
	p.shard = p.rt.opts.NewShard(p.tp.Partition, p.timers)
	p.load = load{began: now, at: -1}
	p.written, p.committed = 0, 0
	p.state.Store(int32(statusLoading))
	p.loadStep(ctx, now)
}

// loadStep replays a bounded piece of the log, so that other partitions get their turn in between.
func (p *part) loadStep(ctx context.Context, now time.Time) {
	l := &p.load
	if l.waiting {
		return
	}
	if l.at < 0 {
		start, _, end, err := p.rt.opts.Log.Bounds(p.tp)
		if err != nil {
			p.loadFailed(now, err)
			return
		}
		l.at, l.end = start, end
	}
	batches, next, err := p.rt.opts.Log.Read(ctx, p.tp, l.at, p.rt.opts.LoadBytes)
	if err != nil {
		p.loadFailed(now, err)
		return
	}
	if len(batches) == 0 || next <= l.at {
		p.finishLoad(ctx, now)
		return
	}
	n, err := replayBatches(p.shard, batches, l.at)
	l.records, l.bytes = l.records+n.records, l.bytes+n.bytes
	if err != nil {
		p.loadFailed(now, err)
		return
	}
	l.at = next
}

// finishLoad activates the partition. If the log hides its uncommitted tail, it first waits for that: a new leader will commit
// everything above its high watermark.
func (p *part) finishLoad(ctx context.Context, now time.Time) {
	l := &p.load
	if l.at < l.end && !l.waited {
		l.waiting, l.waited = true, true
		p.watchCommit(l.end)
		return
	}
	_, committed, _, err := p.rt.opts.Log.Bounds(p.tp)
	if err != nil {
		p.loadFailed(now, err)
		return
	}
	p.written, p.committed = max(l.at, l.end), committed
	p.backoff = 0
	p.failure.Store(nil)
	stats := LoadStats{Took: now.Sub(l.began), Records: l.records, Bytes: l.bytes}
	p.lastLoad.Store(&stats)
	level := zap.InfoLevel
	if stats.Records == 0 {
		level = zap.DebugLevel // a new offsets topic has dozens of empty partitions
	}
	p.logger().Log(level, "loaded a coordinator partition", epochField(p.epoch), zap.Duration("took", stats.Took),
		zap.Int64("records", stats.Records), zap.Int64("bytes", stats.Bytes))
	p.load = load{}
	p.state.Store(int32(statusActive))
	if p.committed < p.written {
		p.watchCommit(p.written)
	}
	p.apply(ctx, now, p.shard.Loaded(now), nil)
	if p.rt.opts.Loaded != nil {
		p.rt.opts.Loaded()
	}
}

func (p *part) loadFailed(now time.Time, err error) {
	p.backoff = loop.Backoff(p.backoff, minLoadRetry, maxLoadRetry)
	p.logger().Error("a coordinator partition cannot be loaded", epochField(p.epoch), zap.Int64("offset", p.load.at),
		zap.Duration("retry_in", p.backoff), errField(fmt.Errorf("load %s: %w", p.tp, err)))
	p.failure.Store(&LoadFailure{Partition: p.tp.Partition, Err: err})
	p.unload(statusFailed)
	p.runtimeTimers.Set(&p.retryTimer, now.Add(p.backoff))
}

func (p *part) logger() *zap.Logger {
	return p.rt.opts.Logger.With(zap.String("topic", p.tp.Topic), zap.Int32("partition", p.tp.Partition))
}

const msgOverloaded = "a coordinator partition is overloaded and refuses requests"

// warn logs a cause that clients see only as a generic error code. It is rate-limited, because clients retry.
func (p *part) warn(msg string, err error) {
	p.rt.limitedLog.Warn(msg, zap.String("topic", p.tp.Topic), zap.Int32("partition", p.tp.Partition), errField(err))
}

func epochField(epoch int32) zap.Field { return zap.Int32("leader_epoch", epoch) }

func errField(err error) zap.Field { return zap.Error(err) }
