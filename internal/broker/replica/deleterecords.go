package replica

import (
	"context"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication/isr"
)

// Deletion is one partition of a DeleteRecords request that waits for the followers.
type Deletion struct {
	r    *Replica
	wait Wait
	// done receives the outcome of the wait.
	done chan error
	hint loop.Hint
}

// BeginDeletion moves a leader's log start to an offset, or to the high watermark for -1. Finish must follow.
func (r *Replica) BeginDeletion(to int64) (*Deletion, error) {
	_, err := r.Edit(Deleter, model.NoEpoch, func(log *partition.Partition) error {
		hw, cfg := log.HighWatermark(), log.Config()
		if to == -1 {
			to = hw
		}
		switch {
		case cfg.CleanupCompact && !cfg.CleanupDelete:
			return fmt.Errorf("%s: records can be deleted only where cleanup.policy contains delete or is empty: %w", r.Name, kerr.PolicyViolation)
		case to < 0 || to > hw: // The next leader may end at the high watermark, and its log cannot start beyond its end.
			return fmt.Errorf("%s: cannot delete records below %d, the high watermark is %d: %w", r.Name, to, hw, kerr.OffsetOutOfRange)
		}
		return r.raiseLogStart(log, to, removal.Operator("DeleteRecords"))
	})
	if err != nil {
		return nil, err
	}
	d := &Deletion{r: r, done: make(chan error, 1), hint: loop.NewHint()}
	d.wait = Wait{upTo: to, goal: untilDeleted, completer: doneFunc(func(err error) { d.done <- err; d.hint.Wake() })}
	r.waits.add(&d.wait)
	r.deleting.Add(1)
	r.completeDeletes() // The followers may have been quicker, or the leadership may have ended (replica.R2).
	return d, nil
}

// FollowSourceStart moves the log start of a mirrored partition, whatever its cleanup policy is.
func (r *Replica) FollowSourceStart(epoch int32, to int64) error {
	_, err := r.Edit(Mirror, epoch, func(log *partition.Partition) error { return r.raiseLogStart(log, to, removal.LeaderStart(to)) })
	return err
}

func (r *Replica) raiseLogStart(log *partition.Partition, to int64, by removal.Authority) error {
	err := r.RunTrim(func() error { return log.By(by).SetLogStartOffset(to) })
	r.Stored.ConfirmLogStart(to) // These records are deleted on purpose, so the followers may be told (replica.R5).
	return err
}

// Finish makes the leader's log start durable, waits for the followers until ctx ends, and returns the low watermark. It waits for all
// live replicas and not only for the ISR, because any of them may be elected later, and would then serve the records again.
func (d *Deletion) Finish(ctx context.Context, loops *loop.Group) (int64, error) {
	r := d.r
	defer func() {
		r.waits.remove(&d.wait)
		r.deleting.Add(-1)
	}()
	if err := r.Stored.SyncLogStart(); err != nil {
		return model.NoOffset, err
	}
	if len(d.done) == 0 {
		loops.Sleep(ctx, loop.Forever, d.hint)
	}
	timedOut := len(d.done) == 0
	low, err := r.lowWatermark()
	switch {
	case err != nil:
		return model.NoOffset, err
	case timedOut:
		return low, fmt.Errorf("%s: not every replica has dropped the records below %d in time: %w", r.Name, d.wait.upTo, kerr.RequestTimedOut)
	}
	return low, <-d.done
}

// lowWatermark returns the smallest log start of the live replicas, which are those whose brokers are not fenced.
func (r *Replica) lowWatermark() (int64, error) {
	r.role.RLock()
	defer r.role.RUnlock()
	if !r.Leads() {
		return 0, r.notLeader(r.role.viewLocked())
	}
	low := r.Log().LogStartOffset()
	r.inSync.with(func(l *isr.Leader) { low = l.LowWatermark(low) })
	return low, nil
}

// completeDeletes answers the requests that the low watermark has reached, or all of them if this broker no longer leads.
func (r *Replica) completeDeletes() {
	low, err := r.lowWatermark()
	if err != nil {
		low = math.MaxInt64
	}
	r.waits.complete(untilDeleted, low, err)
}
