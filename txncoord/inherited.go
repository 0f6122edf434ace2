package txncoord

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// A transaction that a load has found open is inherited. After an ordinary failover it simply goes on. But the log may also come from a backup.
// Say that the backup has the transaction of 7/5 open, and that a partition in tiered storage, which was not set back, has aborted it since and
// knows epoch 6. A commit would reach only the other partitions, and consumers would read half of it. So the coordinator asks the partitions
// before it commits, and aborts if one knows a later epoch (txncoord.T6). It also asks while the transaction is open, because a replica that
// copies a log after compaction or retention does not learn of the fenced epoch.

const (
	// Most inherited transactions end by themselves before the first check.
	firstInheritedCheck, longestInheritedPause = time.Second, 5 * time.Second
	// Several checks run at a time, so that a leader that does not answer does not delay all others.
	inheritedWorkers = 8
)

// inheritedError asks the caller to make sure that none of the partitions has fenced the producer, and then to repeat the operation.
type inheritedError struct {
	producer   coordinator.Producer
	partitions []model.TopicPartition
}

func (inheritedError) Error() string {
	return "the transaction was open before its coordinator was loaded"
}

func (inheritedError) Unwrap() error { return kerr.ConcurrentTransactions }

// inherited returns the open transaction of an id if the load has found it.
func (s *Shard) inherited(id string) (inheritedError, bool) {
	if e := s.ids[id]; e != nil && e.inherited {
		return inheritedError{e.producer, e.partitions}, true
	}
	return inheritedError{}, false
}

// abortInherited fences the producer for good. Unlike after a timeout, it must not recover with the next epoch, because it also
// remembers other things from after the backup.
func (s *Shard) abortInherited(now time.Time, id string, p coordinator.Producer) coordinator.Result {
	e := s.ids[id]
	if e == nil || !e.inherited || e.producer != p {
		return soft()
	}
	s.o.Logger.Warn("transaction is aborted: it is from before a restore, and the tier has ended it; restart the producer",
		zap.String("transactional_id", id), zap.Int64("producer_id", e.producer.ID))
	t := e.next(PrepareAbort, now.UnixMilli())
	t.version, t.lastEpoch, t.producer.Epoch = 0, model.NoProducerEpoch, nextEpoch(e.producer.Epoch)
	return s.decide(id, t)
}

func (c *Coordinator) newInheritedChecks() *loop.WorkQueue[string] {
	return loop.NewWorkQueue(&c.loops, loop.WorkOptions[string]{
		Name: "inherited transactions", Run: c.watchInherited, Workers: func() int { return inheritedWorkers },
		FirstRetry: firstInheritedCheck, LongestRetry: longestInheritedPause,
	})
}

// watchInherited repeats itself until the transaction has ended. A leader that has started without the bucket may fence the producer later.
func (c *Coordinator) watchInherited(ctx context.Context, id string) {
	_, err := execute(ctx, c, id, func(s *Shard, _ time.Time) (_ coordinator.Result, none coordinator.Producer, err error) {
		if open, ok := s.inherited(id); ok {
			err = open
		}
		return soft(), none, err
	})
	if err == nil || errors.Is(err, kerr.NotCoordinator) {
		return
	}
	if open, ok := errors.AsType[inheritedError](err); ok {
		_ = c.abortIfFenced(ctx, id, open) // The next run sees whether it is still open.
	}
	c.inheritedChecks.Retry(id)
}

// abortIfFenced aborts an inherited transaction if one of its partitions has fenced the producer.
func (c *Coordinator) abortIfFenced(ctx context.Context, id string, open inheritedError) error {
	fenced, err := c.o.Fenced(ctx, open.producer.ID, open.producer.Epoch, open.partitions)
	if !fenced {
		return err
	}
	_, err = execute(ctx, c, id, func(s *Shard, now time.Time) (_ coordinator.Result, none coordinator.Producer, _ error) {
		return s.abortInherited(now, id, open.producer), none, nil
	})
	return err
}
