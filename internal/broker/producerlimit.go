package broker

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"
)

const (
	// ordinaryProducers is how many producer ids a partition may have even on a broker that is at its limit. So one application
	// that leaks producers does not lock the others out.
	ordinaryProducers = 1000
	// recountPause is the shortest time between two counts of all producer ids.
	recountPause = 10 * time.Second
)

// producerLimit applies producer.id.max.count. It counts new producers as they come. Those that expire, or that arrive by
// replication, show in the next recount. It is safe for concurrent use.
type producerLimit struct {
	max   int64
	count atomic.Int64
	// stale is set when a new producer has come after recountAt, which is in Unix nanoseconds.
	stale     atomic.Bool
	recountAt atomic.Int64
}

// AdmitProducer implements partition.ProducerLimit.
func (l *producerLimit) AdmitProducer(known int) error {
	if now, due := time.Now(), l.recountAt.Load(); now.UnixNano() >= due && l.recountAt.CompareAndSwap(due, now.Add(recountPause).UnixNano()) {
		l.stale.Store(true)
	}
	if known >= ordinaryProducers && l.count.Load() >= l.max {
		return fmt.Errorf("the partition has %d producer ids, and the broker has reached producer.id.max.count (%d): "+
			"reuse producers, or lower producer.id.expiration.ms: %w", known, l.max, kerr.PolicyViolation)
	}
	l.count.Add(1)
	return nil
}

// recountProducers corrects the count if that is due. The caller must hold no partition's lock.
func (b *Broker) recountProducers() {
	l := &b.producers
	if !l.stale.Load() || !l.stale.Swap(false) {
		return
	}
	var total, most int
	var fullest *replica
	for r := range b.replicas {
		if r.log() == nil {
			continue
		}
		n := r.log().ProducerCount()
		total += n
		if n > most {
			most, fullest = n, r
		}
	}
	l.count.Store(int64(total))
	if int64(total) >= l.max && most >= ordinaryProducers {
		b.log.Warn("partitions with many producer ids refuse new producers (producer.id.max.count)",
			zap.Int("producer_ids", total), zap.Stringer("fullest", fullest.tp), zap.Int("in_fullest", most))
	}
}
