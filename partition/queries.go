package partition

import (
	"slices"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/segment"
)

// The methods in this file only ask an owner. Those before LatestEpoch take no lock, and all of them answer for an offline log too.

// Dir returns the folder.
func (p *Partition) Dir() string { return p.log.dir() }

// Config returns the settings in effect.
func (p *Partition) Config() *config.Topic { return p.log.config() }

// Offsets returns the bounds.
func (p *Partition) Offsets() Offsets { return p.log.bounds().Offsets }

// LogStartOffset is the first offset that can be read.
func (p *Partition) LogStartOffset() int64 { return p.log.bounds().LogStart }

// HighWatermark is the end of what is replicated.
func (p *Partition) HighWatermark() int64 { return p.log.bounds().HighWatermark }

// LastStableOffset is the end of what is replicated and decided.
func (p *Partition) LastStableOffset() int64 { return p.log.bounds().LastStable }

// LogEndOffset is the offset that the next record gets.
func (p *Partition) LogEndOffset() int64 { return p.log.bounds().LogEnd }

// LocalStart is the first offset that can be read from the disk. It is above the log start if the offsets between them
// are only in tiered storage.
func (p *Partition) LocalStart() int64 { return p.log.localStart() }

// RecoveryPoint is the end of what was synced.
func (p *Partition) RecoveryPoint() int64 { return p.synced.recoveryPoint() }

// DeletedBelow returns the last log start that retention, DeleteRecords or the leader has set, or 0 if none is known. The manifest
// stores it before segments are dropped. So after a crash it tells deleted segments from lost ones, even if the caller's checkpoint of
// the log start is older.
func (p *Partition) DeletedBelow() int64 { return p.manifest.deletedBelow() }

// FirstSegmentBase is the base offset of the first segment.
func (p *Partition) FirstSegmentBase() int64 { return p.log.firstBase() }

// NextSegment returns the base offset of the segment after the one that holds offset. ok is false if there is none.
func (p *Partition) NextSegment(offset int64) (base int64, ok bool) { return p.log.nextBase(offset) }

// Segments returns the segments of the log in order, the active one last, for a cleaner. The list must not be changed.
func (p *Partition) Segments() []*segment.Segment { return p.log.Segments() }

// Generation changes whenever records are cut off the end of the log or the log starts over.
func (p *Partition) Generation() uint64 { return p.log.Generation() }

// Size is the number of bytes of the log.
func (p *Partition) Size() int64 { return p.log.Size() }

// Err returns why the partition is offline, nil when it is online.
func (p *Partition) Err() error { return p.log.err() }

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
