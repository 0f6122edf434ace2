package partition

import (
	"errors"
	"slices"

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
	s, err := p.log.CreateCleaned(base)
	if errors.Is(err, segment.ErrSync) {
		return nil, p.log.fail(err)
	}
	return s, err
}

// Discard removes segments of CreateCleaned, unless they have become part of the log. An offline log keeps their files, because the
// next Open may have to complete a swap with them.
func (p *Partition) Discard(segs []*segment.Segment) error {
	segs = slices.DeleteFunc(slices.Clone(segs), func(s *segment.Segment) bool { return s.State() != segment.CleanedSuffix })
	if !p.log.isOffline() {
		return p.log.Discard(segs)
	}
	for _, s := range segs {
		s.Retire()
	}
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
	p.log.markDirtyLocked()
	end := p.LogEndOffset()
	if err := errors.Join(p.points.discardLocked(everywhere), p.snapshots.dropAbove(-1), p.producers.reload(&p.points, -1, end)); err != nil {
		return p.log.fail(err)
	}
	p.log.publishLocked(func(b *bounds) { b.LastStable = p.producers.lastStable(b) })
	if err := p.producers.takeSnapshot(); err != nil {
		return p.log.ioFailed(err)
	}
	return nil
}
