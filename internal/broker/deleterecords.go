package broker

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
)

// DeleteRecords moves the log starts of partitions and waits for their low watermarks, the lowest log starts among the live replicas.
// Success means that the new start is durable on each of those: a follower reports its start only after saving it. A broker that is down
// drops the records when it follows again.
func (b *Broker) DeleteRecords(ctx context.Context, timeout time.Duration, ps []DeleteRecordsPartition) []DeletedRecords {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var answered commitWaits
	for _, p := range ps {
		answered.add(b, p.Topic, p.Partition)
	}
	answered.await(ctx, &b.loops)
	out, deletions := make([]DeletedRecords, len(ps)), make([]*deletion, len(ps))
	for i, p := range ps {
		out[i].LowWatermark = model.NoOffset
		deletions[i], out[i].Err = b.beginDeletion(p)
	}
	for i, d := range deletions { // the first sync in a directory covers the others
		if d != nil {
			out[i].LowWatermark, out[i].Err = d.finish(ctx)
		}
	}
	return out
}

// deletion is one partition of a DeleteRecords request that waits for the followers.
type deletion struct {
	r    *replica
	wait wait[offsetWait]
	done chan error // receives the outcome of the wait
	hint loop.Hint
}

// beginDeletion moves the leader's log start and starts to wait. finish must follow.
func (b *Broker) beginDeletion(p DeleteRecordsPartition) (*deletion, error) {
	r, err := b.lookup(TopicRef{Name: p.Topic}, p.Partition)
	if err != nil {
		return nil, err
	}
	to, err := r.advanceLogStart(p.Offset)
	if err != nil {
		return nil, err
	}
	d := &deletion{r: r, done: make(chan error, 1), hint: loop.NewHint()}
	d.wait.v = offsetWait{to, doneFunc(func(err error) { d.done <- err; d.hint.Wake() })}
	r.waits.Lock()
	r.waits.deletes.push(&d.wait)
	r.waits.Unlock()
	r.deleting.Add(1)
	r.completeDeletes() // there may be nothing to wait for
	// Followers learn the new start at once. So does a mirror, whose fetch session skips an idle partition until it changes.
	r.wakeReaders(anything)
	return d, nil
}

// advanceLogStart moves a leader's log start to an offset, or to the high watermark for -1, and returns that offset.
func (r *replica) advanceLogStart(to int64) (int64, error) {
	r.role.RLock()
	defer r.role.RUnlock()
	log := r.log()
	hw, cfg := log.HighWatermark(), log.Config()
	if to == -1 {
		to = hw
	}
	switch {
	case !r.role.leads():
		return 0, r.notLeaderLocked()
	case r.role.mirror != "":
		return 0, &mirroredError{r.role.mirror, r.tp.Topic, "follows the log start of its source"}
	case cfg.CleanupCompact && !cfg.CleanupDelete:
		return 0, fmt.Errorf("%s: records can be deleted only where cleanup.policy contains delete or is empty: %w", r.tp, kerr.PolicyViolation)
	case to < 0 || to > hw:
		return 0, fmt.Errorf("%s: cannot delete records below %d, the high watermark is %d: %w", r.tp, to, hw, kerr.OffsetOutOfRange)
	}
	return to, r.raiseLogStartLocked(to, removal.Operator("DeleteRecords"))
}

func (r *replica) raiseLogStartLocked(to int64, by removal.Authority) error {
	err := r.RunTrim(func() error { return r.log().By(by).SetLogStartOffset(to) })
	r.stored.HandleError(err)
	r.stored.ConfirmLogStart(to)
	r.stored.BoundsChanged()
	r.compaction.Check() // groups may have missed tombstones
	if t := r.tier.Load(); t != nil {
		t.LogStartMoved()
	}
	return err
}

// finish makes the leader's log start durable, waits for the followers until ctx ends, and returns the low watermark.
func (d *deletion) finish(ctx context.Context) (int64, error) {
	r := d.r
	defer func() {
		r.waits.Lock()
		r.waits.deletes.remove(&d.wait)
		r.waits.Unlock()
		r.deleting.Add(-1)
	}()
	if err := r.stored.SyncLogStart(); err != nil {
		return model.NoOffset, err
	}
	if len(d.done) == 0 {
		r.b.loops.Sleep(ctx, loop.Forever, d.hint)
	}
	timedOut := len(d.done) == 0
	low, err := r.lowWatermark()
	switch {
	case err != nil:
		return model.NoOffset, err
	case timedOut:
		return low, fmt.Errorf("%s: not every replica has dropped the records below %d in time: %w", r.tp, d.wait.v.upTo, kerr.RequestTimedOut)
	}
	return low, <-d.done
}

// lowWatermark returns the smallest log start of the live replicas.
func (r *replica) lowWatermark() (int64, error) {
	r.role.RLock()
	defer r.role.RUnlock()
	if !r.role.leads() {
		return 0, r.notLeaderLocked()
	}
	start := r.log().LogStartOffset()
	r.insync.Lock()
	defer r.insync.Unlock()
	if r.insync.leader == nil {
		return start, nil
	}
	return r.insync.leader.LowWatermark(start), nil
}

// completeDeletes answers the requests that the low watermark has reached, or all of them if this broker no longer leads.
func (r *replica) completeDeletes() {
	low, err := r.lowWatermark()
	if err != nil {
		low = math.MaxInt64
	}
	r.complete(&r.waits.deletes, low, err)
}
