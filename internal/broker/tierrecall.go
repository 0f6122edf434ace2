package broker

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
	r          *replica
	producerID int64
}

func (b *Broker) newRecalls() *loop.WorkQueue[recall] {
	return loop.NewWorkQueue(&b.loops, loop.WorkOptions[recall]{
		Name: "retries of tiered batches", Workers: func() int { return recallWorkers }, Run: b.recall,
	})
}

// recallIfAsked takes the error of an append.
func (r *replica) recallIfAsked(err error) {
	if asked, ok := errors.AsType[*partition.RecallError](err); ok {
		r.b.recalls.Add(recall{r, asked.ProducerID})
	}
}

func (b *Broker) recall(ctx context.Context, c recall) {
	err := c.r.log().Recall(c.producerID, func(from int64) ([]byte, int64, error) {
		ctx, cancel := context.WithTimeout(ctx, recallTimeout)
		defer cancel()
		return c.r.readColdBatches(ctx, from, recallReadBytes)
	})
	if err != nil && ctx.Err() == nil {
		b.rareLog.Warn("a producer's retry cannot be compared with tiered storage yet", zap.Stringer("partition", c.r.tp),
			zap.Int64("producer_id", c.producerID), zap.Error(err))
	}
}
