package logstore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
)

// A lack of space or file descriptors can keep a log from being opened, or interrupt a change of its files. So can a disk that
// fails reads. The log is offline then. Reopen does for that one log what a restart would do (logstore.L8).

// mayPass reports whether the reason why a log is offline can end without a restart.
func mayPass(err error) bool {
	failedRead := vfs.IsReadError(err) || errors.Is(err, segment.ErrUnreadable)
	return vfs.IsTransient(err) || failedRead && !errors.Is(err, segment.ErrSync) // mutant: permanent-read-error
}

// Interrupted is woken when a log has become Reopenable.
func (s *Store) Interrupted() loop.Hint { return s.interrupted }

// Reopenable reports whether the log is offline for a reason that passes.
func (l *Log) Reopenable() bool {
	if !mayPass(l.Err()) || l.dir().offline() {
		return false
	}
	return l.unopened == nil || l.unopened.path != "" || l.unopened.uncreated
}

// Reopen tries to open Reopenable logs again, and returns their successors in the same order. The result is nil for a log
// that must be tried again later. A successor is offline if the attempt has found a fault that does not pass. The old logs
// of successors must not be used any more, and Activate must follow for the successors.
func (s *Store) Reopen(ctx context.Context, old []*Log, specs []Spec) []*Log {
	logs, recoveries := make([]*Log, len(old)), s.newRecoveries()
	s.inParallel(len(old), func(i int) {
		if !old[i].BeginRewrite() { // the cleaner or a move has yet to notice the failure
			return
		}
		l := s.newLog(&specs[i])
		h, p, err := l.succeed(ctx, old[i], &specs[i], recoveries)
		if mayPass(err) || ctx.Err() != nil && err != nil {
			s.rare.Warn("partition is still offline on this broker; it is tried again", zap.Stringer("partition", l.name), zap.Error(err))
			old[i].EndRewrite()
			return
		}
		old[i].deleted.Store(true)
		l.at.Store(&location{dir: h.dir, partition: p, staleCheckpoint: true})
		l.interruptedMove.Store(old[i].interruptedMove.Load())
		if logs[i] = l; err != nil {
			l.setUnopened(h, err)
			s.o.Logger.Error("partition stays offline on this broker", zap.Stringer("partition", l.name), zap.Error(err))
		}
	})
	return logs
}

// succeed opens the folder of an offline log for its successor.
func (l *Log) succeed(ctx context.Context, old *Log, spec *Spec, recoveries chan struct{}) (home, *partition.Partition, error) {
	h, err := old.findAgain(spec)
	if err != nil {
		return h, nil, err
	}
	failed := old.Partition()
	if failed == nil {
		p, err := l.open(ctx, spec, h, recoveries)
		return h, p, err
	}
	cfg, err := spec.Config()
	if err != nil {
		return h, nil, err
	}
	_ = failed.Close()                                                                       // it waits for changes in progress, and repeats why the log is offline
	if cause := failed.Err(); errors.Is(cause, segment.ErrSync) && !vfs.IsFileLimit(cause) { // mutant: no-rewrite-at-reopen
		if err := rewriteUnsynced(h.dir.FS(), failed); err != nil {
			return h, nil, err
		}
	}
	l.compacted.Store(old.CompactedOffset())
	l.savedStart.Store(old.SavedLogStart())
	l.trustedFrom.set(old.TrustedFrom())
	l.SetUnverifiedFrom(old.UnverifiedFrom())
	p, err := l.openFolder(ctx, h.dir, h.path, partition.Options{
		Config: cfg, RecoveryPoint: failed.RecoveryPoint(), LogStartOffset: failed.LogStartOffset(),
		HighWatermark: failed.HighWatermark(), NeedsUpkeep: l.needsUpkeep, Recoveries: recoveries,
	})
	return h, p, err
}

// findAgain returns the folder of an offline log. It first completes a creation or a move that was interrupted, and
// remembers that for the next attempt.
func (l *Log) findAgain(spec *Spec) (h home, err error) {
	switch h = l.home(); {
	case h.uncreated:
		if h, err = l.s.create(spec); err != nil {
			return h, err
		}
	case h.isCopy:
		path, err := h.dir.Promote(l.name, h.path)
		if path == "" { // otherwise the next start would repeat a rename that is not durable
			return h, err
		}
		h.dir.folders.Add(1)
		h.path, h.isCopy = path, false
	default:
		return h, nil
	}
	l.relocate(h)
	return h, nil
}

// relocate records that the folder of an offline log is elsewhere than it was.
func (l *Log) relocate(h home) {
	at := &location{dir: h.dir, partition: l.Partition(), moved: &h}
	at.failed.Store(l.at.Load().failed.Load())
	l.at.Store(at)
}

// home returns the folder of the log. Its path is empty if none is known to belong to the replica.
func (l *Log) home() home {
	switch at := l.at.Load(); {
	case at.moved != nil:
		return *at.moved
	case at.partition != nil:
		return home{dir: at.dir, path: at.partition.Dir()}
	}
	return l.unopened.home
}

// rewriteAfterFailedSync is rewriteUnsynced for a log that stays offline until a restart. The next process cannot know of the
// failure, and would take what it finds in the page cache for durable.
func (l *Log) rewriteAfterFailedSync(ctx context.Context) {
	for !l.BeginRewrite() { // the cleaner or a move has yet to notice the failure
		if l.Deleted() || !l.s.o.Loops.Sleep(ctx, rewritePoll, nil) {
			return
		}
	}
	defer l.EndRewrite()
	if l.Deleted() {
		return
	}
	failed := l.Partition()
	_ = failed.Close() // it waits for changes in progress, and repeats why the log is offline
	if err := rewriteUnsynced(l.dir().FS(), failed); err != nil {
		l.s.rare.Error("records may be in memory only after a failed sync; restart the machine or mount the disk again "+
			"before you restart the broker", zap.Stringer("partition", l.name), zap.String("dir", l.Dir().Path()), zap.Error(err))
	}
}

// rewriteUnsynced writes the segments again that a failed sync has covered. The system may consider their pages written,
// so that recovery would read them from memory and the next sync would skip them.
func rewriteUnsynced(fsys vfs.FS, p *partition.Partition) error {
	for _, s := range unsyncedSegments(p) {
		f, err := fsys.Open(s.LogPath(), os.O_RDWR, 0)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if _, err = io.Copy(io.NewOffsetWriter(f, 0), io.NewSectionReader(f, 0, s.Size())); err == nil {
			err = f.Sync()
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// unsyncedSegments returns the segments from the recovery point on.
func unsyncedSegments(p *partition.Partition) []*segment.Segment {
	segments := p.Segments()
	for len(segments) > 1 && segments[1].Base() < p.RecoveryPoint() {
		segments = segments[1:]
	}
	return segments
}
