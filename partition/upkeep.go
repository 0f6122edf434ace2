package partition

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// Upkeep does the timed work. It removes the files of dropped segments whose delay has passed, rebuilds indexes that a
// read has found wrong, and reports whether flush.ms or new damage requires a flush. If more is set, it must be called
// again later. Otherwise it has no work until Options.NeedsUpkeep is called.
func (p *Partition) Upkeep(now time.Time) (flushDue, more bool) {
	var expired []string
	p.mu.Lock()
	if !p.closed {
		interval := p.Config().FlushInterval
		unflushed := interval != math.MaxInt64 && p.synced.End() < p.LogEndOffset()
		flushDue = unflushed && now.Sub(p.synced.lastSyncLocked()) >= interval
		expired, more = p.upkeep.takeExpiredLocked(now, unflushed)
	}
	p.mu.Unlock()
	p.upkeep.remove(expired) // Removing a large file is slow, so appends do not wait for it.
	if p.Err() != nil {
		return flushDue, more
	}
	_, _ = p.rebuildIndexes() // It is tried again, or the partition is offline.
	return flushDue || p.manifest.isDue(), more || p.upkeep.areIndexesDue()
}

// RemoveDropped removes the files of dropped segments without waiting for file.delete.delay.ms. Reads in progress finish,
// because they hold their files open.
func (p *Partition) RemoveDropped() {
	p.mu.Lock()
	dropped := p.upkeep.takeAllLocked()
	p.mu.Unlock()
	p.upkeep.remove(dropped)
}

// upkeep owns the work that waits for the next call of Upkeep. The log has no goroutine and no timer, so an idle one costs nothing.
type upkeep struct {
	log *localLog
	// notify is Options.NeedsUpkeep, and requested is set while the caller knows that there is timed work.
	notify    func()
	requested bool
	// indexesDue is set if a read has found an index wrong.
	indexesDue atomic.Bool
	// dropped has the renamed files of the segments that have left the log.
	dropped []droppedFile
}

type droppedFile struct {
	path     string
	removeAt time.Time
}

func (u *upkeep) init(log *localLog, notify func()) {
	u.log, u.notify = log, notify
	u.requested = true // The caller of Open calls Upkeep once in any case.
}

// requestLocked asks for a call of Upkeep, unless one is due already. Every append to a topic with flush.ms comes here.
func (u *upkeep) requestLocked() {
	if !u.requested && u.notify != nil {
		u.requested = true
		u.notify()
	}
}

// wake is requestLocked for a reader, which has no lock.
func (u *upkeep) wake() {
	if u.notify != nil {
		u.notify()
	}
}

func (u *upkeep) markIndexesDue()      { u.indexesDue.Store(true) }
func (u *upkeep) areIndexesDue() bool  { return u.indexesDue.Load() }
func (u *upkeep) takeIndexesDue() bool { return u.indexesDue.Swap(false) }

// removeLaterLocked keeps some files for file.delete.delay.ms, as Kafka does.
func (u *upkeep) removeLaterLocked(paths []string) {
	at := time.Now().Add(u.log.config().FileDeleteDelay)
	// A rename has overwritten any file of the same name that was still waiting.
	sorted := lists.Sorted(paths)
	u.dropped = slices.DeleteFunc(u.dropped, func(f droppedFile) bool {
		_, overwritten := slices.BinarySearch(sorted, f.path)
		return overwritten
	})
	for _, path := range paths {
		u.dropped = append(u.dropped, droppedFile{path, at})
		u.requestLocked()
	}
}

// takeExpiredLocked returns the files whose delay has passed, and whether another call of Upkeep has to follow.
func (u *upkeep) takeExpiredLocked(now time.Time, hasOtherWork bool) (paths []string, more bool) {
	u.dropped = slices.DeleteFunc(u.dropped, func(f droppedFile) bool {
		expired := !f.removeAt.After(now)
		if expired {
			paths = append(paths, f.path)
		}
		return expired
	})
	if len(u.dropped) == 0 {
		u.dropped = nil
	}
	u.requested = hasOtherWork || len(u.dropped) > 0
	return paths, u.requested
}

func (u *upkeep) takeAllLocked() (paths []string) {
	for _, f := range u.dropped {
		paths = append(paths, f.path)
	}
	u.dropped = nil
	return paths
}

func (u *upkeep) remove(paths []string) {
	for _, path := range paths {
		_ = u.log.fs().Remove(path) // The next Open removes a file that stays.
	}
}
