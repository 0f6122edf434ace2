package partition

import (
	"fmt"
	"math"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
)

// erasureState says which erased records have left the segments (partition.P16). It changes only under Partition.changing.
type erasureState struct {
	// done is nil in a log that never had a pass.
	done atomic.Pointer[erasureDone]
	// refills counts the changes after which an offset may have other records than before.
	refills atomic.Int64
}

// erasureDone is immutable. The manifest has only the progress, so after a start the first segment is searched again.
type erasureDone struct {
	progress     erased.Progress
	emptiedBelow int64
}

func (s *erasureState) load() erasureDone {
	if done := s.done.Load(); done != nil {
		return *done
	}
	return erasureDone{}
}

// lowerFor must precede a change. Each one that lowers the progress stores or removes the manifest before it touches a segment.
func (s *erasureState) lowerFor(c *change, o Offsets) {
	from, ok := c.refillsFrom(o)
	if !ok {
		return
	}
	s.refills.Add(1)
	if done := s.done.Load(); done != nil {
		s.done.Store(&erasureDone{done.progress.Lower(from), min(done.emptiedBelow, from)})
	}
}

// refillsFrom returns the offset from which the log may get records of another copy, by the change or after it.
func (c *change) refillsFrom(o Offsets) (offset int64, ok bool) {
	switch {
	case c.truncateTo != nil:
		return *c.truncateTo, *c.truncateTo < o.LogEnd
	case c.swap != nil:
		return c.swap.new[0].Base(), c.swap.keepsRecords
	}
	return 0, c.rewrites(o)
}

// listedErasure is the manifest's form of an erased.Progress.
type listedErasure struct {
	Request string `json:"request"`
	Below   int64  `json:"below"`
}

// listed leaves out the offsets from end on. A power failure may take them, and the log would then fetch them again.
func (s *erasureState) listed(end int64) listedErasure {
	if p := s.load().progress.Lower(end); p.Below > 0 {
		return listedErasure{p.Request.String(), p.Below}
	}
	return listedErasure{}
}

// adopt takes the progress of a manifest that was read.
func (s *erasureState) adopt(m *manifest) {
	if p := m.erasureProgress(); p.Below > 0 {
		s.done.Store(&erasureDone{progress: p})
	}
}

// erasureProgress is zero for a damaged log, because an operator may have put an older file back. m may be nil.
func (m *manifest) erasureProgress() erased.Progress {
	if m == nil || m.Erased.Below == 0 || len(m.Damage) > 0 {
		return erased.Progress{}
	}
	id, err := model.ParseUUID(m.Erased.Request)
	if err != nil {
		return erased.Progress{}
	}
	return erased.Progress{Request: id, Below: m.Erased.Below}
}

// StoredErasure returns how far the log in a directory has removed its erased records, without opening it.
func StoredErasure(fsys vfs.FS, dir string) (erased.Progress, error) {
	m, _, err := readManifest(fsys, dir)
	return m.erasureProgress(), err
}

// erasure is a log as a copy from which records are erased.
type erasure struct{ p *Partition }

// Erasure returns the operations for erasing single records. Only Pass blocks.
func (p *Partition) Erasure() erasure { return erasure{p} }

// Progress says which listed records have durably left the segments.
func (e erasure) Progress() erased.Progress { return e.p.erasure.load().progress }

// EmptiedBelow returns an offset below which the segments have no records other than markers.
func (e erasure) EmptiedBelow() int64 {
	return max(e.p.FirstSegmentBase(), e.p.erasure.load().emptiedBelow)
}

// Refills counts the truncations, repairs, downloads and similar changes since Open.
func (e erasure) Refills() int64 { return e.p.erasure.refills.Load() }

// Due returns the first listed offset that needs a pass, now or once the log has reached it.
func (e erasure) Due(list *erased.List) (offset int64, ok bool) {
	for r := range list.Due(e.Progress(), e.p.FirstSegmentBase(), math.MaxInt64) {
		return r.First, true
	}
	return 0, false
}

// finish records a pass, unless a change has overtaken it. If the manifest cannot be written, the next start repeats the search.
func (e erasure) finish(refills int64, done erasureDone) error {
	p := e.p
	p.changing.Lock()
	defer p.changing.Unlock()
	if e.Refills() != refills {
		return fmt.Errorf("%s: %w", p.log.name(), seglog.ErrChanged)
	}
	before := e.Progress()
	if p.erasure.done.Store(&done); done.progress != before {
		p.checks.manifestDue.Store(true)
		p.updateManifest()
	}
	return p.Err()
}
