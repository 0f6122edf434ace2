package coordinator

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
)

// apply appends and replays what an operation, a timer or a Then has returned, and answers the operation when that is
// committed. done may be nil.
func (p *part) apply(ctx context.Context, now time.Time, r Result, done func(error)) {
	if done != nil && p.mustWait(&r) && len(p.deferred) >= maxUncommitted {
		p.warn(msgOverloaded, errBacklog(p.tp))
		p.finish(ctx, now, r.Then, done, errBacklog(p.tp))
		return
	}
	if len(r.Records) > 0 {
		before := p.written
		err := p.appendRecords(ctx, now, &r)
		if p.written > before && p.status() == statusActive {
			p.watchCommit(p.written) // even if only some batches were appended: reads wait for them
		}
		if err != nil {
			if ErrorOf(err) != kerr.NotCoordinator { // a leader change is routine
				p.warn("a coordinator cannot append to its partition and refuses requests", err)
			}
			p.finish(ctx, now, r.Then, done, err)
			return
		}
	}
	p.await(ctx, now, r, done)
}

// mustWait reports whether the answer to r has to wait for the high watermark (coordinator.C3).
func (p *part) mustWait(r *Result) bool {
	return len(r.Records) > 0 || !r.SkipCommitWait && !r.SkipLeaderCheck && p.written > p.committed
}

// await defers the answer until everything that was appended so far is committed.
func (p *part) await(ctx context.Context, now time.Time, r Result, done func(error)) {
	if r.Then == nil && done == nil {
		return
	}
	if !p.mustWait(&r) { // mutant: early-commit-answer
		p.finish(ctx, now, r.Then, done, nil)
		return
	}
	d := deferred{upTo: p.written, deadline: now.Add(p.rt.opts.CommitTimeout), then: r.Then, done: done}
	if len(p.deferred) == 0 {
		p.runtimeTimers.Set(&p.commitTimer, d.deadline)
	}
	p.deferred = append(p.deferred, d)
	p.uncommitted.Add(1)
}

// finish reports the outcome of an operation. The Result of then is applied first, but the answer does not wait for its commit.
func (p *part) finish(ctx context.Context, now time.Time, then func(time.Time, error) Result, done func(error), err error) {
	if then != nil && p.status() == statusActive {
		p.apply(ctx, now, then(now, err), nil)
	}
	if done != nil {
		done(err)
	}
}

// appendRecords appends and replays the records of a result, in as many batches as it allows.
func (p *part) appendRecords(ctx context.Context, now time.Time, r *Result) error {
	for _, rec := range r.Records {
		if rec.Key == nil { // which is how kmsg encodes a string that is too long
			return fmt.Errorf("%s: the key of the record cannot be encoded: %w", p.tp, kerr.InvalidRequest)
		}
		if err := p.shard.Check(rec); err != nil { // coordinator.C10
			return fmt.Errorf("%s could not load the record again (%s): %w", p.tp, err.Error(), kerr.InvalidRequest)
		}
	}
	limit := p.rt.opts.Log.MaxBatchBytes(p.tp)
	for rest := r.Records; len(rest) > 0; {
		n := len(rest)
		if r.Split {
			n = chunk(rest, limit)
		}
		if err := p.appendBatch(ctx, now, r, rest[:n], limit); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

func (p *part) appendBatch(ctx context.Context, now time.Time, r *Result, recs []Record, limit int) error {
	batch, err := buildBatch(recs, r.Transaction, p.rt.opts.Codec, now.UnixMilli(), limit)
	if err != nil {
		return fmt.Errorf("append to %s: %w", p.tp, err)
	}
	last, err := p.rt.opts.Log.Append(ctx, p.tp, p.epoch, batch)
	if err != nil {
		return fmt.Errorf("append to %s: %w", p.tp, err)
	}
	p.written = last + 1
	if r.SkipReplay {
		return nil
	}
	at := Position{Offset: last - int64(len(recs)) + 1, ProducerID: -1, ProducerEpoch: -1, LeaderEpoch: p.epoch}
	if r.Transaction != nil {
		at.Transactional, at.ProducerID, at.ProducerEpoch = true, r.Transaction.ID, r.Transaction.Epoch
	}
	for _, rec := range recs {
		if err := p.shard.Replay(at, rec); err != nil {
			return p.reload(fmt.Errorf("replay of what was just written to %s at offset %d: %w", p.tp, at.Offset, err))
		}
		at.Offset++
	}
	return nil
}

// reload drops state that no longer matches the log and schedules a new load.
func (p *part) reload(err error) error {
	p.logger().Error("a coordinator partition's state is not what its log says, it is loaded anew", errField(err))
	p.unload(statusFailed)
	p.runtimeTimers.Set(&p.retryTimer, time.Now().Add(minLoadRetry))
	return fmt.Errorf("%w: %w", err, errNotCoordinator(p.tp))
}

func (p *part) applyMarker(ctx context.Context, now time.Time, m model.Marker, done func(error)) {
	if len(p.deferred) >= maxUncommitted {
		done(errBacklog(p.tp))
		return
	}
	offset, err := p.rt.opts.Log.AppendMarker(ctx, p.tp, p.epoch, m)
	if err != nil {
		done(fmt.Errorf("append a marker to %s: %w", p.tp, err))
		return
	}
	p.written = offset + 1
	p.shard.ReplayMarker(Position{Offset: offset, Transactional: true, ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch}, m.Commit)
	p.watchCommit(p.written)
	p.await(ctx, now, Result{}, done)
}
