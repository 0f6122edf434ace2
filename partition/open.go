package partition

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/model"
	"github.com/kbroker/kbroker/internal/vfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Open loads a log. After a clean stop it reads only the tail. Otherwise it scans from the recovery point, truncates a
// torn tail, and rebuilds indexes and producer state (P6). Corruption is an error that names file and position, and
// changes nothing. Cancelling ctx ends the scan.
func Open(ctx context.Context, o Options) (*Partition, error) {
	p := &Partition{in: segment.Folder{FS: o.FS, Dir: o.Dir, Cache: o.Files}, tp: o.TP, expiration: o.ProducerIDExpiration, needsUpkeep: o.NeedsUpkeep}
	p.mu.upkeep = true // the owner calls Upkeep after Open
	p.cfg.Store(o.Config)
	if err := p.open(ctx, &o); err != nil {
		if p.log != nil {
			p.log.Retire()
		}
		return nil, fmt.Errorf("open %s: %w", o.TP, err)
	}
	return p, nil
}

func (p *Partition) open(ctx context.Context, o *Options) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.rollBase, p.mu.flushed = time.Now().UnixMilli(), time.Now()
	p.recovery.Store(o.RecoveryPoint) // clamped once the log end is known
	p.mu.jitter = rand.Float32()
	log, others, err := seglog.Open(&p.in, max(0, o.LogStartOffset), &p.mu.Mutex)
	if err != nil {
		return err
	}
	p.log = log
	p.listSnapshots(others)
	if slices.Contains(others, epochFile) {
		if err := p.readEpochs(); err != nil {
			return err
		}
	}
	// A clean stop leaves no provisional segment, so one proves that the stop was unclean.
	o.CleanShutdown = o.CleanShutdown && !p.log.Active().Provisional()
	start := max(o.LogStartOffset, p.FirstSegmentBase())
	p.bounds.Store(&bounds{Offsets: Offsets{LogStart: start, HighWatermark: start, LastStable: start, LogEnd: start}})
	var end int64
	scannedFrom := model.NoOffset
	if o.CleanShutdown {
		end, err = p.findEnd()
	} else {
		if o.Recoveries != nil && p.log.Size() >= tinyLog {
			o.Recoveries <- struct{}{}
			defer func() { <-o.Recoveries }()
		}
		scannedFrom = p.unsynced(start)[0].Base()
		end, err = p.recover(ctx, start)
	}
	if err != nil {
		return err
	}
	if end < start { // the log start was moved by DeleteRecords beyond what survived
		paths, err := p.log.StartAt(start)
		p.scheduleDeleteLocked(paths)
		if err != nil {
			return err
		}
		end, scannedFrom = start, model.NoOffset
	}
	return p.finishOpen(o, start, end, scannedFrom)
}

// finishOpen publishes the bounds and loads the producers. If a recovery has rebuilt them up to the end, scannedFrom is where it began.
func (p *Partition) finishOpen(o *Options, start, end, scannedFrom int64) error {
	hw := min(max(o.HighWatermark, start), end)
	active := p.log.Active()
	p.bounds.Store(&bounds{Offsets: Offsets{LogStart: start, HighWatermark: hw, LastStable: hw, LogEnd: end}, activeBase: active.Base(), endPos: active.Size()})
	if o.CleanShutdown {
		p.recovery.Store(end)
	} else {
		p.recovery.Store(min(max(p.RecoveryPoint(), p.FirstSegmentBase()), end))
	}
	if p.mu.epochs.TruncateFromEnd(end) {
		p.mu.epochsUnsaved = true
	}
	if p.mu.epochs.TruncateFromStart(start) {
		p.mu.epochsUnsaved = true
	}
	if err := p.completeEpochs(start, end); err != nil {
		return err
	}
	if err := p.dropSnapshotsLocked(end); err != nil {
		return err
	}
	// Even an empty log has producers, because the last batches may be retried. A replay from the recovery's own snapshot would only
	// read the log a second time.
	if scannedFrom == model.NoOffset || p.snapshotsUpToLocked(scannedFrom) != p.snapshotsUpToLocked(hw) {
		if err := p.loadProducersLocked(hw, end); err != nil {
			return err
		}
	}
	if err := p.correctOpenTxnsLocked(); err != nil {
		return err
	}
	p.publishLocked(func(b *bounds) { b.LastStable = max(start, p.mu.producers.LastStable(hw)) })
	return nil
}

// completeEpochs reads the epochs of records below the first entry of the epoch file. A crash can bring back deleted
// records that the file no longer covers. Without their epochs, a divergence from the leader among them would go
// unnoticed.
func (p *Partition) completeEpochs(start, end int64) error {
	if first, ok := p.mu.epochs.First(); ok {
		end = first.Start
	}
	if start >= end {
		return nil
	}
	var before epoch.Cache
	for _, s := range p.log.From(start) {
		if s.Base() >= end {
			break
		}
		err := s.Headers(0, func(f segment.Found) bool {
			if f.Header.LastOffset() >= start && f.Header.BaseOffset < end {
				before.Assign(f.Header.LeaderEpoch, max(start, f.Header.BaseOffset))
			}
			return f.Header.BaseOffset < end && f.Header.LeaderEpoch >= 0 // very old records have none
		})
		if err != nil {
			return err
		}
	}
	p.mu.epochs.Precede(before)
	p.mu.epochsUnsaved = true
	return nil
}

func (p *Partition) readEpochs() error {
	path := p.epochPath()
	text, err := vfs.ReadFile(p.in.FS, path)
	if err == nil {
		p.mu.epochs, err = epoch.Parse(text)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// findEnd returns the end of a cleanly closed log. The last index entry leads near it; where the index cannot be used the
// whole segment is walked.
func (p *Partition) findEnd() (int64, error) {
	s := p.log.Active()
	end := s.Base()
	if s.Size() == 0 {
		return end, nil
	}
	err := s.Last(func(h record.Header) { end = h.LastOffset() + 1 })
	if errors.Is(err, segment.ErrIndex) || errors.Is(err, record.ErrCorrupt) {
		return p.recover(context.Background(), p.bounds.Load().LogStart)
	}
	return end, err
}

// unsynced returns the segments that a recovery has to scan.
func (p *Partition) unsynced(start int64) []*segment.Segment {
	return p.log.Unsynced(max(p.RecoveryPoint(), start))
}

// recover scans the segments that may hold what was not synced, and those whose indexes are not sane.
func (p *Partition) recover(ctx context.Context, start int64) (end int64, err error) {
	segs := p.log.Segments()
	// The producer state at the first scanned segment determines which transactions its markers abort.
	first := len(segs) - len(p.unsynced(start))
	buf, release := borrowRecoveryBuffer(p.log.Size())
	defer release()
	for _, s := range segs[:first] {
		if !s.IndexSane() {
			if _, err := p.reindex(s, buf); err != nil {
				return 0, err
			}
		}
	}
	end = segs[first].Base()
	if err := p.loadProducersLocked(end, end); err != nil {
		return 0, err
	}
	p.mu.dirty = true // the next clean stop must save the rebuilt state
	for i := first; i < len(segs) && err == nil; i++ {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		last := i == len(segs)-1
		// A gap before a provisional segment means lost records. An empty last segment was rolled for records that never
		// arrived.
		if i > first && segs[i].Base() != end && (segs[i].Provisional() || last && segs[i].Size() == 0) {
			return end, p.log.DropProvisional(i)
		}
		if end, err = p.scan(segs[i], last || segs[i+1].Provisional(), end, buf); err != nil {
			return 0, err
		}
		if !last {
			err = segs[i].Seal()
		}
	}
	return end, err
}

// tinyLog is the size in bytes below which opening a log's files costs more than scanning them.
const tinyLog = 16 << 10

// recoveryBuffers saves a start with many logs from allocating and clearing a buffer for each.
var recoveryBuffers = sync.Pool{New: func() any { return new([segment.ScanSize]byte) }}

// borrowRecoveryBuffer returns nil for a tiny log. A scan then allocates what it needs.
func borrowRecoveryBuffer(logBytes int64) (buf []byte, release func()) {
	if logBytes < tinyLog {
		return nil, func() {}
	}
	b := recoveryBuffers.Get().(*[segment.ScanSize]byte)
	return b[:0], func() { recoveryBuffers.Put(b) }
}

// scan reads a segment, rebuilding its indexes, and returns the end of the log so far.
func (p *Partition) scan(s *segment.Segment, mayBeTorn bool, end int64, buf []byte) (int64, error) {
	s.Reset()
	interval := p.Config().IndexIntervalBytes
	good, err := s.Scan(0, buf, func(b record.Batch, pos int64) error {
		if b.BaseOffset() < end || !s.FitsOffset(b.LastOffset()) {
			return fmt.Errorf("%w: %s at position %d: offset %d, expected %d or more", record.ErrCorrupt, s.LogPath(), pos, b.BaseOffset(), end)
		}
		s.Indexed(b, pos, interval)
		if e, ok := p.mu.epochs.Latest(); !ok || b.LeaderEpoch() > e.Epoch { // others are known from the file
			p.assignEpochLocked(b.LeaderEpoch(), b.BaseOffset())
		}
		end = b.NextOffset()
		return p.updateProducersLocked(b, s)
	})
	if errors.Is(err, record.ErrCorrupt) {
		if !mayBeTorn || end < p.RecoveryPoint() || s.DamagedAt(good) {
			return 0, fmt.Errorf("the log is damaged, nothing was changed; restore the file from another replica or cut it there by hand: %w", err)
		}
		err = s.Truncate(good)
	}
	return end, err
}

// reindex rebuilds the indexes of a segment whose log is intact. If the transaction index is lost too, producersReplayed
// is set and the producer state is that at the end of this segment.
func (p *Partition) reindex(s *segment.Segment, buf []byte) (producersReplayed bool, err error) {
	aborted, aerr := s.Aborted()
	s.Reset()
	_, err = s.Scan(0, buf, func(b record.Batch, pos int64) error {
		s.Indexed(b, pos, p.Config().IndexIntervalBytes)
		return nil
	})
	if err != nil {
		return false, fmt.Errorf("the log is damaged, nothing was changed; restore the file from another replica or cut it there by hand: %w", err)
	}
	if aerr != nil {
		if err := p.rebuildTxnIndex(s); err != nil {
			return true, err
		}
	} else {
		for _, a := range aborted {
			s.AddAborted(a)
		}
	}
	return aerr != nil, s.Seal()
}

// rebuildTxnIndex rebuilds the transaction index of a segment by replaying the log up to the segment's end.
func (p *Partition) rebuildTxnIndex(s *segment.Segment) error {
	if err := p.loadProducersLocked(s.Base(), s.Base()); err != nil {
		return err
	}
	_, err := s.Scan(0, nil, func(b record.Batch, _ int64) error { return p.updateProducersLocked(b, s) })
	return err
}
