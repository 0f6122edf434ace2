package logstore

import (
	"context"
	"os"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// minSharedFlush is the number of logs from which a checkpoint syncs the whole volume. That also writes the data of all other files,
// which Linux would do within about the same half minute.
const minSharedFlush = 64

// volume is a file system that one call syncs as a whole.
type volume interface {
	Holds(vfs.File) bool
	Sync() error
}

// openVolume returns the volume of a directory and a function that closes it. The volume is nil if it cannot be synced as a whole.
func openVolume(d *dir) (v volume, release func()) {
	file, err := d.FS().Open(d.Path(), os.O_RDONLY, 0)
	if err != nil {
		return nil, func() {}
	}
	if found, ok := vfs.VolumeOf(file); ok {
		v = found
	}
	return v, func() { _ = file.Close() } // it is not written
}

// inspectVolume notes what the syncs of a directory are worth.
func (s *Store) inspectVolume(d *dir) {
	file, err := d.FS().Open(d.Path(), os.O_RDONLY, 0)
	if err != nil { // The scan reports it.
		return
	}
	defer func() { _ = file.Close() }() // It is not written.
	d.inMemory = vfs.InMemory(file)
	if v, ok := vfs.VolumeOf(file); ok {
		for _, reason := range v.UnsafeOptions() {
			s.o.Logger.Warn("acknowledged records may not survive a power failure on this volume; use ext4 with its default options, or XFS",
				zap.String("dir", d.Path()), zap.String("because", reason))
		}
	}
}

type sharedFlush interface {
	Rename() bool
	Finish() bool
}

// checkpointTogether is flushTogether for a checkpoint, if that is worthwhile.
func (s *Store) checkpointTogether(ctx context.Context, d *dir, logs []*Log) (left []*Log) {
	if len(logs) < minSharedFlush {
		return logs
	}
	v, release := s.openVolume(d)
	defer release()
	if v == nil {
		return logs
	}
	return s.flushTogether(ctx, d, v, logs, false)
}

// flushTogether flushes logs with two syncs of their volume. With attach, they also join the journal. It returns those that still need
// their own Flush, which also reports any error.
func (s *Store) flushTogether(ctx context.Context, d *dir, v volume, logs []*Log, attach bool) (left []*Log) {
	flushes, failed := make([]sharedFlush, len(logs)), make([]bool, len(logs))
	forAll := func(step func(i int) bool) {
		for first := 0; first < len(logs); first += flushersPerDir {
			s.inParallel(min(flushersPerDir, len(logs)-first), func(k int) {
				i := first + k
				failed[i] = failed[i] || ctx.Err() != nil || !logs[i].unlessRenaming(func() bool { return step(i) })
			})
		}
	}
	begin := func(i int) (ok bool) {
		if state := logs[i].state.Load(); state.dir == d { // After a move, the new directory may be running a shared flush too.
			flushes[i], ok = state.partition.Durability().BeginVolumeFlush(v, attach)
		}
		return ok
	}
	for _, step := range []func(int) bool{begin, func(i int) bool { return flushes[i].Rename() }} {
		if forAll(step); ctx.Err() != nil || v.Sync() != nil {
			return logs
		}
	}
	forAll(func(i int) bool { return flushes[i].Finish() })
	for i, l := range logs {
		if failed[i] || l.sync.swapping.Load() {
			left = append(left, l)
		} else {
			l.flushed(nil)
		}
	}
	return left
}

// unlessRenaming is inPlace for a step that other logs wait for. It reports false instead of waiting for the swap of a move.
func (l *Log) unlessRenaming(step func() bool) bool {
	if !l.sync.renaming.TryRLock() {
		return false
	}
	defer l.sync.renaming.RUnlock()
	return step()
}
