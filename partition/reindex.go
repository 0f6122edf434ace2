package partition

import (
	"errors"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// reindexing derives the indexes of one segment from its good batches, beside the indexes that are in use. An index never decides which
// records exist, so one that is lost or wrong is no damage.
type reindexing struct {
	p          *Partition
	s, indexes *segment.Segment
	checker    *segment.Checker
	producers  *producer.State
}

// newReindexing begins with the producers at the base of the segment, and brings them to its end.
func newReindexing(p *Partition, s *segment.Segment, producers *producer.State) *reindexing {
	return &reindexing{p: p, s: s, indexes: s.NewIndexes(), checker: s.NewChecker(), producers: producers}
}

// advance reads up to the present end of the segment. It takes no lock.
func (r *reindexing) advance() error {
	x, ok := r.p.holes.expect(r.s)
	if !ok {
		return seglog.ErrChanged
	}
	buf, release := borrowScanBuffer(r.s.Size() - r.checker.Pos())
	defer release()
	interval := r.p.Config().IndexIntervalBytes
	_, err := r.checker.Run(nil, x, segment.Visitor{
		Buf: buf,
		Batch: func(b record.Batch, pos int64) error {
			r.indexes.Indexed(b, pos, interval)
			r.producers.AdvanceTo(r.p.HighWatermark())
			return applyBatch(r.producers, b, r.indexes)
		},
		Hole: func(_ segment.Hole, known bool) error {
			if known {
				return nil
			}
			return r.s.Examine(nil, nil)
		},
	})
	if !r.checker.Valid() {
		return seglog.ErrChanged
	}
	return err
}

// installLocked reads what was appended meanwhile and puts the new indexes in use.
func (r *reindexing) installLocked() error {
	p := r.p
	if err := p.Err(); err != nil {
		return err
	}
	if err := r.advance(); err != nil {
		return err
	}
	// A point counts on the old index entries, and the manifest has the checksum of the old transaction index.
	if err := p.points.discardLocked(inSegmentsUpTo(r.s.Base())); err != nil {
		return err
	}
	r.s.SetIndexes(r.indexes)
	p.log.noteEdit()
	p.manifest.markDue()
	p.log.markDirtyLocked()
	if r.s == p.log.Active() {
		r.s.LimitIndexMemory()
		return nil
	}
	if err := r.s.Reseal(); err != nil {
		return err
	}
	return r.s.Sync()
}

// reindexLocked rebuilds the indexes of a segment while appends wait.
func (p *Partition) reindexLocked(s *segment.Segment) error {
	producers, err := p.history.producersAt(s.Base())
	if err != nil {
		return err
	}
	return newReindexing(p, s, producers).installLocked()
}

// reindex rebuilds the indexes of a segment while appends go on. then, if set, runs under the locks once they are in use.
func (p *Partition) reindex(s *segment.Segment, producers *producer.State, then func() error) error {
	r := newReindexing(p, s, producers)
	if err := r.advance(); err != nil {
		return err
	}
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := r.installLocked(); err != nil || then == nil {
		return err
	}
	return then()
}

// rebuildIndexes rebuilds the indexes that are suspect, and returns for how many segments.
func (p *Partition) rebuildIndexes() (n int, err error) {
	p.rebuilding.Lock()
	defer p.rebuilding.Unlock()
	if !p.upkeep.takeIndexesDue() {
		return 0, nil
	}
	for _, s := range p.log.Segments() {
		if !s.IndexSuspect() {
			continue
		}
		producers, err := p.history.producersAt(s.Base())
		if err == nil {
			err = p.reindex(s, producers, nil)
		}
		switch {
		case err == nil:
			n++
		case errors.Is(err, seglog.ErrChanged) || s.Retired():
			p.upkeep.markIndexesDue()
		default:
			p.upkeep.markIndexesDue()
			return n, p.log.ioFailed(err)
		}
	}
	return n, nil
}

// activateLocked makes a segment ready for appends, rebuilding its indexes where they cannot be used.
func (p *Partition) activateLocked(s *segment.Segment) error {
	err := s.Activate()
	if !errors.Is(err, segment.ErrIndex) {
		return err
	}
	if err := p.reindexLocked(s); err != nil {
		return err
	}
	return s.Activate()
}
