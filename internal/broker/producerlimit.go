package broker

import (
	"context"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/statebudget"
	"github.com/kbroker/kbroker/partition"
)

const (
	// ordinaryProducers is how many producer ids a partition may have even on a broker that is at its limit. So one application
	// that leaks producers does not lock the others out.
	ordinaryProducers = 1000
	// The reserve is how many ids a broker admits above its limit, for transactions and for those partitions. It is 1/reservePart of the
	// limit, and at least minReserve.
	reservePart, minReserve = 16, 10 * ordinaryProducers
	// recountPause is the shortest time between two counts of all producer ids.
	recountPause = 5 * time.Second
	// recountInterval is the wait for the next count while no new producer comes and there is room.
	recountInterval = time.Minute
	// recountDelay lets producers that start together arrive first, because a count can miss those that come while it runs.
	recountDelay = 100 * time.Millisecond
	// producerRefusalShown is how long health shows that a producer was refused.
	producerRefusalShown = time.Minute
)

// producerLimit applies producer.id.max.count. It counts new producers as they come. Those that expire show in the next
// recount. It is safe for concurrent use.
type producerLimit struct {
	max   int64
	share *statebudget.Share
	count atomic.Int64
	// logs is the number of logs at the last recount.
	logs atomic.Int64
	// arrived is woken by every new producer.
	arrived loop.Hint
	// refusedMs is the time of the last refusal.
	refusedMs atomic.Int64
	// fullest holds the name of the partition with the most ids.
	fullest atomic.Value
}

func (l *producerLimit) usage() (used, limit int64) { return l.count.Load(), l.share.Limit(l.max) }

func reserveAbove(limit int64) int64 { return max(limit/reservePart, minReserve) }

func (l *producerLimit) fullestName() string {
	name, _ := l.fullest.Load().(string)
	return name
}

// added implements partition.Options.ProducersAdded.
func (l *producerLimit) added(n int) {
	l.count.Add(int64(n))
	l.arrived.Wake()
}

// forBatch returns the limit for a batch. One that its coordinator has confirmed is never refused. A running producer gets a new id after
// 32,767 transactions, and a refusal would stop it without saving memory, because the ABORT marker would bring the id all the same. It is
// the coordinators that end a leak of such producers; see Usage.FullOfProducers.
func (l *producerLimit) forBatch(check *txnCheck) partition.ProducerLimit {
	if check.confirmed {
		return nil
	}
	return l
}

// AdmitProducer implements partition.ProducerLimit.
func (l *producerLimit) AdmitProducer(known int) error {
	used, limit := l.usage()
	allowed := int64(ordinaryProducers)
	if used >= limit+reserveAbove(limit) { // A leak has spread over many partitions, which cannot all have that many.
		allowed = min(allowed, reserveAbove(limit)/max(1, l.logs.Load()))
	}
	if used < limit || int64(known) < allowed {
		return nil
	}
	l.refusedMs.Store(time.Now().UnixMilli())
	return fmt.Errorf("the partition has %d producer ids, and the broker has reached producer.id.max.count (%d): "+
		"reuse producers, or lower producer.id.expiration.ms: %w", known, limit, kerr.PolicyViolation)
}

func (l *producerLimit) reached() bool { return l.count.Load() >= l.share.Limit(l.max) }

func (l *producerLimit) full() bool {
	used, limit := l.usage()
	return used >= limit+reserveAbove(limit)
}

// recountLoop corrects the count, more often while new producers come or are refused. A refusal must not outlast its cause, so a broker at
// its limit does not wait for the next regular check of producer.id.expiration.ms.
func (b *Broker) recountLoop(ctx context.Context) {
	logger := logging.Limit(b.log, time.Minute, 1)
	for b.loops.Sleep(ctx, recountInterval, b.producers.arrived) && b.loops.Sleep(ctx, recountDelay, nil) {
		if b.producers.reached() {
			b.store.ExpireProducers()
		}
		b.producers.recount(b.replicas, logger)
		if b.producers.reached() {
			b.producers.arrived.Wake()
		}
		b.loops.Sleep(ctx, recountPause, nil)
	}
}

func (l *producerLimit) recount(replicas iter.Seq[*hosted], logger *zap.Logger) {
	var total, most, logs int
	var fullest *hosted
	for r := range replicas {
		log := r.Log()
		if log == nil {
			continue
		}
		n := log.ProducerCount()
		total += n
		logs++
		if n > most {
			most, fullest = n, r
		}
	}
	l.count.Store(int64(total))
	l.logs.Store(int64(logs))
	if fullest != nil {
		l.fullest.Store(fullest.Name.String())
	}
	if l.reached() && most >= ordinaryProducers {
		logger.Warn("partitions with many producer ids refuse new producers (producer.id.max.count)",
			zap.Int("producer_ids", total), zap.Stringer("fullest", fullest.Name), zap.Int("in_fullest", most))
	}
}

// ProducerProblems reports that new producers have just been refused, for kbroker health.
func (b *Broker) ProducerProblems() []model.Problem {
	if time.Since(time.UnixMilli(b.producers.refusedMs.Load())) >= producerRefusalShown {
		return nil
	}
	return []model.Problem{{Code: "producer-limit-reached", Warning: true, Check: "partitions", Message: fmt.Sprintf(
		"broker %d has reached producer.id.max.count (%d), and refuses new producers in the partitions that have many; "+
			"reuse producers, or lower producer.id.expiration.ms", b.o.NodeID, b.producers.share.Limit(b.producers.max))}}
}
