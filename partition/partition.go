package partition

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// Partition is one replica's log. All methods are safe for concurrent use. Readers take no lock.
type Partition struct {
	log       localLog
	holes     holeTracker
	epochs    leaderEpochs
	points    points
	producers producerState
	history   producerHistory
	upkeep    upkeep
	asOwner   segmentOwner
	setAside  func(from, to int64, batches io.Reader, size int64) error

	manifest  manifestKeeper
	kept      keptBytes
	snapshots snapshotFiles

	synced syncState

	checks  checks
	erasure erasureState

	// changing is held for every change other than an append, and for writing the epoch file. It may be held across syncs,
	// because appends do not take it. Lock order: changing, then mu.
	changing sync.Mutex

	// mu serialises all changes of the log and is held across writes. Only truncation holds it across syncs, and no append
	// can run then anyway.
	mu struct {
		sync.Mutex
		closed bool
		// jitter is the active segment's share of segment.jitter.ms, in [0, 1). A share stays valid when the settings change.
		jitter float32
		// rollBase is when the active segment was begun, in Unix ms, for rolling by time when its records carry none.
		rollBase int64
		closing  *closing // nil before BeginClose
	}
}

// Dir returns the folder.
func (p *Partition) Dir() string { return p.log.dir() }

// Config returns the settings in effect.
func (p *Partition) Config() *config.Topic { return p.log.config() }

// SetConfig replaces the settings.
func (p *Partition) SetConfig(c *config.Topic) {
	if old := p.log.swapConfig(c); c.FlushInterval < old.FlushInterval { // records that are already written may be due now
		p.mu.Lock()
		defer p.mu.Unlock()
		p.upkeep.requestLocked()
	}
}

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

// RecoveryPoint is the end of what was synced.
func (p *Partition) RecoveryPoint() int64 { return p.synced.recoveryPoint() }

// FirstSegmentBase is the base offset of the first segment.
func (p *Partition) FirstSegmentBase() int64 { return p.log.firstBase() }

// Size is the number of bytes of the log.
func (p *Partition) Size() int64 { return p.log.Size() }

// Err returns why the partition is offline, nil when it is online.
func (p *Partition) Err() error { return p.log.err() }

// Fail takes the partition offline (partition.P4), for example when its disk has failed. The first cause is kept.
func (p *Partition) Fail(cause error) { _ = p.log.fail(cause) }

// setWatermarkLocked moves the high watermark, clamped to the log, and with it the last stable offset.
func (p *Partition) setWatermarkLocked(b *bounds, hw int64) {
	b.HighWatermark = min(max(hw, p.log.localStartOf(b)), b.LogEnd)
	b.LastStable = p.producers.lastStable(b)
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

// ExpireProducers forgets the producers that have been silent for longer than expiration, which replaces Options.ProducerIDExpiration.
func (p *Partition) ExpireProducers(now time.Time, expiration time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.producers.expire(now, expiration)
}

// Flush makes everything durable that was appended before the call, and moves the recovery point there.
func (p *Partition) Flush() error {
	for done := false; !done; {
		var err error
		if done, err = p.flush(); err != nil {
			return err
		}
	}
	p.changing.Lock()
	defer p.changing.Unlock()
	p.manifest.update()
	return nil
}

// WriteBack does most of the work of the next Flush at the caller's pace; see segment.Segment.WriteBack. That Flush reports any failure.
func (p *Partition) WriteBack(more func(n int) bool) {
	segs := p.log.Unsynced(p.synced.recoveryPoint())
	for _, s := range segs[:max(0, len(segs)-1)] {
		if err := s.WriteBack(more); errors.Is(err, segment.ErrSync) {
			_ = p.log.fail(err)
		}
	}
}

// flush is one attempt of Flush. done is false if the log was truncated meanwhile, because unsynced records may then have
// taken the synced offsets.
func (p *Partition) flush() (done bool, err error) {
	if err := p.Err(); err != nil {
		return false, err
	}
	generation, point := p.log.Generation(), p.synced.journalPosition()
	b := p.log.bounds() // read before the sync, which need not cover later appends
	from, end := p.synced.recoveryPoint(), b.LogEnd
	if end <= from {
		p.synced.advanceJournaled(point, b)
		return true, nil
	}
	if p.log.Active().Provisional() && p.changing.TryLock() {
		p.manifest.draftAfterRoll(end)
		p.changing.Unlock()
	}
	if err = p.snapshots.prepareSync(from); err == nil {
		err = p.log.Sync(from)
	}
	if errors.Is(err, seglog.ErrChanged) {
		return false, nil
	}
	if err == nil {
		err = p.snapshots.sync(from)
	}
	if err == nil {
		p.changing.Lock()
		if err = p.Err(); err == nil {
			err = p.saveEpochs()
		}
		p.changing.Unlock()
	}
	if err != nil {
		return false, p.log.ioFailed(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log.Generation() != generation {
		return false, nil
	}
	p.synced.flushedLocked(point, b)
	return true, nil
}

// Abandon takes a log that is being deleted out of use. Reads in progress finish; later calls get ErrDeleted. Once it has returned,
// nothing that is still running touches the folder (partition.P13).
func (p *Partition) Abandon() {
	p.mu.Lock()
	p.mu.closed = true
	p.Fail(ErrDeleted)
	p.log.Retire()
	p.mu.Unlock()
	p.log.fs().Revoke(ErrDeleted)
}

// checks is the state of the detection of damage. Segments use it in the middle of any read, so none of it needs the log's locks.
type checks struct {
	// rebuilding is held while indexes are rebuilt. Lock order: rebuilding, then changing.
	rebuilding sync.Mutex
	opening    *opening // nil once Open has returned
	abortFree  atomic.Pointer[abortFree]
	unverified atomic.Pointer[Unverified]
}

// saveEpochs makes the epochs durable if their file lacks some. The caller holds changing, and appends go on.
func (p *Partition) saveEpochs() error {
	p.mu.Lock()
	text := p.epochs.takeUnsaved()
	p.mu.Unlock()
	if text == nil {
		return nil
	}
	if err := vfs.ReplaceFile(p.log.fs(), p.log.path(epochFile), text); err != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.epochs.markUnsaved()
		return err
	}
	return p.log.syncFolder()
}
