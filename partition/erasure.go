package partition

import (
	"math"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// erasureState owns the progress of erasure, which says which erased records have left the segments. It changes only under changing.
//
// The progress rises only after the swaps of a pass are durable, and covers only offsets that the log had when the pass began. It is lowered
// before records of another copy can take such an offset (partition.P16). Say that offset 41 is erased here, and that a repair then brings it
// back from a replica that has not erased it yet. If the progress stayed, no pass would look at offset 41 again.
type erasureState struct {
	log *localLog
	// done is nil in a log that never had a pass.
	done atomic.Pointer[erasureDone]
	// refills counts the changes after which an offset may have other records than before.
	refills atomic.Int64
}

func (s *erasureState) init(log *localLog) { s.log = log }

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

func (s *erasureState) store(done erasureDone) { s.done.Store(&done) }

// lowerTo must precede a change that may refill the offsets from one on, and voids a running pass. Each such change stores or removes the
// manifest before it touches a segment, which makes the lower progress durable.
func (s *erasureState) lowerTo(offset int64) {
	s.refills.Add(1)
	if done := s.done.Load(); done != nil {
		s.store(erasureDone{done.progress.Lower(offset), min(done.emptiedBelow, offset)})
	}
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

// Progress says which listed records have durably left the segments.
func (s *erasureState) Progress() erased.Progress { return s.load().progress }

// EmptiedBelow returns an offset below which the segments have no records other than markers.
func (s *erasureState) EmptiedBelow() int64 {
	return max(s.log.firstBase(), s.load().emptiedBelow)
}

// Refills counts the truncations, repairs, downloads and similar changes since Open.
func (s *erasureState) Refills() int64 { return s.refills.Load() }

// Due returns the first listed offset that needs a pass, now or once the log has reached it.
func (s *erasureState) Due(list *erased.List) (offset int64, ok bool) {
	for r := range list.Due(s.Progress(), s.log.firstBase(), math.MaxInt64) {
		return r.First, true
	}
	return 0, false
}
