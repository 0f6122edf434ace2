package partition

import (
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/config"
)

// Partition is one replica's log. All methods are safe for concurrent use.
//
// Its state belongs to the owners below, and only an owner's own files use its fields. Partition has the locks, and says in which order the
// owners act. No owner knows the Partition.
type Partition struct {
	log       localLog
	holes     holeTracker
	epochs    leaderEpochs
	snapshots snapshotFiles
	history   producerHistory
	producers producerState
	points    points
	synced    syncState
	erasure   erasureState
	kept      keptBytes
	manifest  manifestKeeper
	upkeep    upkeep
	rollTimer rollTimer
	abortFree abortFreeCache

	asOwner segmentOwner
	// unverified is nil unless a recovery has skipped batches.
	unverified atomic.Pointer[Unverified]
	// setAside is Options.SetAside.
	setAside func(from, to int64, batches io.Reader, size int64) error

	// The locks are taken in this order: rebuilding, changing, mu.

	// rebuilding is held while indexes are derived again, or while a conclusion rests on them.
	rebuilding sync.Mutex
	// changing is held for a change of the sealed segments, the starts, the manifest, the epoch file or the journal's ID. Ordinary appends
	// do not wait for it, so it is held across syncs.
	changing sync.Mutex
	// mu is held for each append, each move of the bounds, and each rename of a segment. A method whose name ends in Locked needs it.
	//
	// The everyday work never holds it across a sync: an append, a roll, a flush, retention and a swap. Rare changes do, and appends wait for
	// them: a truncation, starting over, a lowered log start, a download, a gap that a follower has to prepare for, the correction of
	// indexes, producers or epochs, the first manifest of a damaged log, and Close.
	mu sync.Mutex
	// closing is nil before BeginClose. It and closed need mu.
	closing *closing
	closed  bool
}

// newPartition connects the owners. Each knows only those before it.
func newPartition(o *Options) *Partition {
	p := &Partition{setAside: o.SetAside}
	p.asOwner = segmentOwner{&p.holes, &p.manifest, &p.upkeep, o.Damaged}
	p.log.init(o, &p.asOwner)
	p.holes.init(&p.log)
	p.epochs.init(&p.log, &p.holes)
	p.snapshots.init(&p.log)
	p.history.init(&p.log, &p.holes, &p.snapshots)
	p.producers.init(&p.log, &p.holes, &p.history, &p.snapshots, o)
	p.points.init(&p.log, &p.holes, &p.producers, o.PointDue)
	p.synced.init(&p.log, o.RecoveryPoint)
	p.erasure.init(&p.log)
	p.manifest.init(&p.mu, &p.log, &p.holes, &p.epochs, &p.synced, &p.erasure, &p.kept)
	p.upkeep.init(&p.log, o.NeedsUpkeep)
	p.rollTimer.reset()
	return p
}

// SetHighWatermark moves the high watermark, clamped to the log, and with it the last stable offset. It reports whether
// either moved.
func (p *Partition) SetHighWatermark(hw int64) bool {
	if b := p.log.bounds(); hw == b.HighWatermark && b.LastStable == hw {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.log.bounds().Offsets
	p.log.publishLocked(func(b *bounds) { p.setWatermarkLocked(b, hw) })
	return p.log.bounds().Offsets != before
}

// RaiseHighWatermark is SetHighWatermark for concurrent callers. It never lowers the high watermark, so a late call with
// an old value is harmless.
func (p *Partition) RaiseHighWatermark(hw int64) bool {
	if hw <= p.HighWatermark() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.HighWatermark()
	p.log.publishLocked(func(b *bounds) { p.setWatermarkLocked(b, max(hw, b.HighWatermark)) })
	return p.HighWatermark() != before
}

func (p *Partition) setWatermarkLocked(b *bounds, hw int64) {
	b.HighWatermark = min(max(hw, p.log.localStartOf(b)), b.LogEnd)
	b.LastStable = p.producers.lastStable(b)
}

// SetConfig replaces the settings.
func (p *Partition) SetConfig(c *config.Topic) {
	old := p.log.swapConfig(c)
	if c.FlushInterval < old.FlushInterval { // Records that are already written may be due now.
		p.mu.Lock()
		defer p.mu.Unlock()
		p.upkeep.requestLocked()
	}
}

// ExpireProducers forgets the producers that have been silent for longer than expiration, which replaces Options.ProducerIDExpiration.
func (p *Partition) ExpireProducers(now time.Time, expiration time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.producers.expire(now, expiration)
}

// Fail takes the partition offline (partition.P4), for example when its disk has failed. The first cause is kept.
func (p *Partition) Fail(cause error) { _ = p.log.fail(cause) }
