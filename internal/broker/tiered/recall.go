package tiered

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/partition"
)

// A snapshot has only the last batch of each producer. If the producer retries an earlier one that has left the disk, it gets a
// retriable error while a worker looks its batches up in the tier. So no append waits for the store (tier.I1).

const (
	recallWorkers   = 2
	recallReadBytes = 1 << 20
	// recallTimeout frees the worker from a read that nothing wakes any more. The next retry of the batch starts another.
	recallTimeout = 5 * time.Minute
)

// recall is the search for the batches of one producer.
type recall struct {
	r          *Replica
	producerID int64
}

func (s *Service) newRecalls() *loop.WorkQueue[recall] {
	return loop.NewWorkQueue(s.o.Loops, loop.WorkOptions[recall]{
		Name: "retries of tiered batches", Workers: func() int { return recallWorkers }, Run: s.recall,
	})
}

// RecallIfAsked takes the error of an append.
func (r *Replica) RecallIfAsked(err error) {
	if asked, ok := errors.AsType[*partition.RecallError](err); ok {
		r.s.recalls.Add(recall{r, asked.ProducerID})
	}
}

func (s *Service) recall(ctx context.Context, c recall) {
	err := c.r.core.Log().Recall(c.producerID, func(from int64) ([]byte, int64, error) {
		ctx, cancel := context.WithTimeout(ctx, recallTimeout)
		defer cancel()
		return c.r.host.ReadBatches(ctx, from, recallReadBytes)
	})
	if err != nil && ctx.Err() == nil {
		s.o.RareLogger.Warn("a producer's retry cannot be compared with tiered storage yet", zap.Stringer("partition", c.r.core.Name),
			zap.Int64("producer_id", c.producerID), zap.Error(err))
	}
}
