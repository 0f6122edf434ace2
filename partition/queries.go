package partition

import (
	"slices"
	"time"

	"github.com/kbroker/kbroker/partition/epoch"
)

// LatestEpoch is the leader epoch of the newest batch, or the one that BecomeLeader began; -1 for none.
func (p *Partition) LatestEpoch() int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if e, ok := p.epochs.latest(); ok {
		return e.Epoch
	}
	return -1
}

// EpochAt is the leader epoch of the record at an offset, -1 when unknown.
func (p *Partition) EpochAt(offset int64) int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.epochs.at(offset)
}

// EpochEnd returns the largest known leader epoch that is at most the asked one and the offset where it ends; -1 and -1
// when there is none.
func (p *Partition) EpochEnd(e int32) (found int32, end int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.epochs.endOf(e)
}

// EpochsBelow returns the leader epochs that begin below an offset, oldest first.
func (p *Partition) EpochsBelow(offset int64) []epoch.Entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.epochs.below(offset)
}

// DescribeProducers lists the producers by id.
func (p *Partition) DescribeProducers() []ProducerState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(p.producers.all())
}

// DescribeProducer returns one producer, if the log knows it.
func (p *Partition) DescribeProducer(id int64) (ProducerState, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.producers.get(id)
}

// ProducerCount returns the number of producer ids that the partition remembers.
func (p *Partition) ProducerCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.producers.count()
}

// HasLateTransaction reports whether the oldest open transaction has been silent for longer than limit. Readers of committed data and
// the cleaner stop there.
func (p *Partition) HasLateTransaction(now time.Time, limit time.Duration) bool {
	if b := p.log.bounds(); b.LastStable == b.HighWatermark {
		return false // the common case takes no lock, because every metrics scrape asks every partition
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.producers.hasLateTransaction(now, limit)
}
