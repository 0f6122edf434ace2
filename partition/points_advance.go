package partition

import (
	"errors"
	"sync"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// pointAdvance makes a recent point the durable one. Thousands of logs can share its one sync:
//
//	BeginAdvance, WriteOut, Sync or a sync of the volume, Publish, End
//
// It holds no lock between the steps. After an error only End may follow, and the old point stays. Only a failed sync of the log's own
// files takes the log offline.
type pointAdvance struct {
	points *points
	// mu is that of the Partition.
	mu     sync.Locker
	to     *point
	epochs []epoch.Entry
}

// PointBacklog returns the bytes of the active segment that a recovery would have to read, or 0 if the durable point should stay
// where it is. It takes no lock for an idle log.
func (d durability) PointBacklog() int64 {
	ps := &d.p.points
	if ps.backlog() == 0 {
		return 0
	}
	d.p.mu.Lock()
	defer d.p.mu.Unlock()
	if !ps.dueLocked() {
		return 0
	}
	return ps.backlog()
}

// TakePoint notes the state at the log end. The durable point can advance to it once the high watermark has. If it reports false,
// the last roll needs a Flush first.
func (d durability) TakePoint() (rollSynced bool) {
	d.p.mu.Lock()
	defer d.p.mu.Unlock()
	d.p.points.takeLocked()
	s := d.p.log.Active()
	return !s.Provisional() && d.p.RecoveryPoint() >= s.Base()
}

// BeginAdvance writes the index entries, and picks the newest committed point of the active segment. seglog.ErrChanged means, here
// and in the later steps, that there is no point to advance to.
func (d durability) BeginAdvance() (*pointAdvance, error) {
	p := d.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log.isOffline() || p.log.Active().Provisional() {
		return nil, seglog.ErrChanged
	}
	return p.points.beginAdvanceLocked(&p.epochs, &p.mu)
}

// beginAdvanceLocked takes no point above the high watermark. An ordinary truncation then ends above it, and no marker below it still
// holds back the last stable offset.
func (ps *points) beginAdvanceLocked(all *leaderEpochs, mu sync.Locker) (*pointAdvance, error) {
	s := ps.log.Active()
	if err := s.WriteIndexes(); err != nil {
		return nil, err
	}
	pt := ps.recentLocked(ps.log.highWatermark())
	if pt == nil || pt.in != s || s.IndexSuspect() || !ps.dueLocked() {
		return nil, seglog.ErrChanged
	}
	epochs := all.below(pt.End)
	for len(epochs) > 1 && epochs[1].Start <= pt.Base {
		epochs = epochs[1:]
	}
	ps.file.next.Store(pt)
	return &pointAdvance{ps, mu, pt, epochs}, nil
}

// WriteOut writes the point under a temporary name, and hands the disk what the kernel has not yet written of the segment. more is
// that of segment.Segment.WriteBack. It reports whether a sync of the volume, which may be nil, can take the place of Sync.
func (a *pointAdvance) WriteOut(v interface{ Holds(vfs.File) bool }, more func(n int) bool) (onVolume bool, err error) {
	if err = a.stage(); err == nil {
		err = a.to.in.WriteBack(more)
	}
	if err == nil && v != nil && more(0) {
		onVolume, err = a.to.in.WriteOutOn(v)
	}
	return onVolume, a.failed(err)
}

func (a *pointAdvance) stage() (err error) {
	complete := *a.to
	complete.Epochs = a.epochs
	if complete.Prefix, err = a.to.Identify(a.to.in); err != nil {
		return err
	}
	return a.points.file.stage(a.to, complete.writeTo)
}

// Sync makes the batches and index entries below the point durable, before it gets its name. A recovery would otherwise skip torn bytes.
func (a *pointAdvance) Sync() error {
	staged := vfs.TempName(a.points.file.path())
	if err := a.points.log.prepareSync(staged); err != nil { // No record depends on that file.
		return err
	}
	if err := a.to.in.SyncPrefix(); err != nil { // mutant: unsynced-point
		return a.failed(err)
	}
	return vfs.SyncFile(a.points.log.fs(), staged)
}

// failed takes the log offline after a failed write of its files, because the system reports that only once.
func (a *pointAdvance) failed(err error) error {
	switch {
	case errors.Is(err, segment.ErrSync):
		return a.points.log.fail(err)
	case err != nil && (a.to.in.Retired() || a.points.file.next.Load() != a.to):
		return seglog.ErrChanged
	}
	return err
}

// Publish makes the point the one that a recovery finds. It acknowledges nothing, and the recovery point stays where it is.
func (a *pointAdvance) Publish() error {
	if a.points.log.isOffline() { // Another sync may have been told of a failure instead of this one.
		return seglog.ErrChanged
	}
	if err := a.points.file.publish(a.to); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.points.forgetLocked(func(at place) bool { return at.end <= a.to.End })
	return nil
}

// End cleans up after an advance that has not been published.
func (a *pointAdvance) End() { a.points.file.abandon(a.to) }

// stageForCloseLocked prepares a point that the syncs of Close make durable, so that a crash soon after the next start is cheap too.
// It returns nil if there is none. The segment has been sealed since takeLocked.
func (ps *points) stageForCloseLocked(epochs *leaderEpochs) *point {
	a, err := ps.beginAdvanceLocked(epochs, nil)
	if err != nil {
		return nil
	}
	if a.stage() != nil {
		a.End()
		return nil
	}
	return a.to
}

// publishForClose takes the result of stageForCloseLocked. Its file is not synced. If that is torn or missing, a recovery only reads more.
func (ps *points) publishForClose(pt *point) {
	if pt != nil {
		_ = ps.file.publish(pt)
	}
}
