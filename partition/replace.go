package partition

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// Segments returns the segments of the log in order, the active one last, for a cleaner. The list must not be changed.
func (p *Partition) Segments() []*segment.Segment { return p.log.Segments() }

// Generation changes whenever records are cut off the end of the log or the log restarts.
func (p *Partition) Generation() uint64 { return p.log.Generation() }

// CreateCleaned creates a segment outside the log. The caller fills it and passes it to Replace or Discard.
func (p *Partition) CreateCleaned(base int64) (*segment.Segment, error) {
	if err := p.Err(); err != nil {
		return nil, err
	}
	return p.log.CreateCleaned(base)
}

// Discard removes segments of CreateCleaned.
func (p *Partition) Discard(segs []*segment.Segment) error { return p.log.Discard(segs) }

// Replace durably swaps old segments for cleaned ones; see seglog.Log.Replace. seglog.ErrChanged means that the log was
// truncated or lost some of old, and nothing was changed. seglog.ErrInterrupted takes the partition offline. The next Open
// then completes the swap, so the new segments must not be discarded. A *DamageError means that there is damage in or before old.
func (p *Partition) Replace(generation uint64, old, new []*segment.Segment) error {
	if err := p.log.Finish(new); err != nil { // appends do not wait for that
		return fmt.Errorf("%s: %w", p.tp, err)
	}
	p.changing.Lock()
	defer p.changing.Unlock()
	end := p.LogEndOffset()
	if len(old) > 0 {
		if rest := p.log.From(old[len(old)-1].Base()); len(rest) > 1 {
			end = rest[1].Base()
		}
	}
	if damage := p.damageIn(0, end); len(damage) > 0 { // mutant: compact-across-damage
		return fmt.Errorf("%s: %w", p.tp, &DamageError{damage[0]})
	}
	return p.replace(generation, old, new, end)
}

// replace swaps segments for finished ones whose gaps end at or below gapsBelow. The caller holds changing.
func (p *Partition) replace(generation uint64, old, new []*segment.Segment, gapsBelow int64) error {
	if err := p.Err(); err != nil {
		return err
	}
	if err := p.saveEpochsExclusive(); err != nil { // compaction may remove the records that show where an epoch starts (partition.P7)
		return p.ioFailed(err)
	}
	p.checks.gapsBelow.Store(max(gapsBelow, p.GapsBelow()))
	err := p.weakenManifest(&p.mu, math.MaxInt64, func(m *manifest) {
		m.Segments = slices.DeleteFunc(m.Segments, func(listed listedSegment) bool {
			return len(old) > 0 && listed.Base >= old[0].Base() && listed.Base <= old[len(old)-1].Base()
		})
	})
	if err != nil {
		return p.ioFailed(err)
	}
	p.checks.shape.Add(1)
	paths, err := p.log.Replace(generation, old, new)
	p.checks.shape.Add(1) // readers may have looked at the old segments meanwhile
	p.checks.found.Add(1) // the new ones may have holes
	p.checks.manifestDue.Store(true)
	defer p.updateManifest()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.scheduleDeleteLocked(paths)
	if errors.Is(err, seglog.ErrInterrupted) || errors.Is(err, segment.ErrSync) {
		return p.fail(err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", p.tp, err)
	}
	p.mu.dirty = true
	p.pruneSnapshotsLocked(0)
	return nil
}

// ReloadProducers rebuilds the producer state from the whole log and drops its snapshots. Call it after a Replace that has removed data of
// a transaction whose marker this log never got. It reads every batch header, and appends wait meanwhile.
func (p *Partition) ReloadProducers() error {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.Err(); err != nil {
		return err
	}
	p.mu.dirty = true
	end := p.LogEndOffset()
	if err := errors.Join(p.dropSnapshotsLocked(-1), p.loadProducersLocked(-1, end)); err != nil {
		return p.fail(err)
	}
	p.publishLocked(func(b *bounds) { b.LastStable = max(b.LogStart, p.mu.producers.LastStable(b.HighWatermark)) })
	if err := p.snapshotLocked(); err != nil {
		return p.ioFailed(err)
	}
	return nil
}
