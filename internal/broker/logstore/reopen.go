package logstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
)

// A lack of space or file descriptors can keep a log from being opened, or interrupt a change of its files. So can a disk that
// fails reads, or files that were removed by hand. The log is offline then. Reopen does for that one log what a restart would do (logstore.L8).

// errNotReplayed keeps an offline log from getting a successor, for which the journal would not wait.
var errNotReplayed = errors.New("its last records are only in the journal")

// mayPass reports whether the reason why a log is offline can end without a restart.
func mayPass(err error) bool {
	if errors.Is(err, errNameTaken) || errors.Is(err, errNotReplayed) || errors.Is(err, logdir.ErrCaseCollision) {
		return true
	}
	failedRead := vfs.IsReadError(err) || errors.Is(err, segment.ErrUnreadable)
	return vfs.IsTransient(err) || failedRead && !errors.Is(err, segment.ErrSync) // mutant: permanent-read-error
}

// Interrupted is woken when a log has become Reopenable.
func (s *Store) Interrupted() loop.Hint { return s.interrupted }

// Reopenable reports whether the log is offline for a reason that passes.
func (l *Log) Reopenable() bool {
	lacksFile := l.Partition() != nil && errors.Is(l.Err(), fs.ErrNotExist)
	if !mayPass(l.Err()) && !lacksFile || l.dir().offline() {
		return false
	}
	return l.home().path != "" || l.home().uncreated
}

// Reopen tries to open Reopenable logs again, and returns their successors in the same order. The result is nil for a log
// that must be tried again later. A successor is offline if the attempt has found a fault that does not pass. The old logs
// of successors must not be used any more, and Activate must follow for the successors.
func (s *Store) Reopen(ctx context.Context, old []*Log, specs []Spec) []*Log {
	logs, shared := make([]*Log, len(old)), s.newRecovery(specs)
	s.inParallel(len(old), func(i int) {
		j := old[i].enter(ctx, Reopen, nil, nil)
		defer j.end()
		if !j.mayRun() { // the caller holds up all new logs, so the canceled jobs have until its next attempt
			return
		}
		l := s.newLog(&specs[i])
		h, p, err := l.succeed(ctx, old[i], &specs[i], shared)
		if mayPass(err) || ctx.Err() != nil && err != nil {
			s.rare.Warn("partition is still offline on this broker; it is tried again", zap.Stringer("partition", l.name), zap.Error(err))
			return
		}
		old[i].giveUp()
		l.staleCheckpoint = true
		l.opened(h, p, err)
		l.interruptedMove.Store(old[i].interruptedMove.Load())
		if logs[i] = l; err != nil {
			s.o.Logger.Error("partition stays offline on this broker", zap.Stringer("partition", l.name), zap.Error(err))
		}
	})
	return logs
}

// succeed opens the folder of an offline log for its successor.
func (l *Log) succeed(ctx context.Context, old *Log, spec *Spec, shared *recovery) (home, *partition.Partition, error) {
	h, err := old.findAgain(spec)
	if err != nil {
		return h, nil, err
	}
	failed := old.Partition()
	if failed == nil {
		p, err := l.open(ctx, spec, h, shared)
		return h, p, err
	}
	cfg, err := spec.Config()
	if err != nil {
		return h, nil, err
	}
	_ = failed.Close() // it repeats why the log is offline
	if err := old.replayJournal(); err != nil {
		return h, nil, fmt.Errorf("%w: %w", errNotReplayed, err)
	}
	failed.Abandon()
	if err := old.rewriteOnce(h.dir.FS()); err != nil {
		return h, nil, err
	}
	l.compacted.Store(old.CompactedOffset())
	l.savedStart.Store(old.savedStart.Load())
	l.startDoubt.Store(old.startDoubt.Load())
	l.trustedFrom.set(old.TrustedFrom())
	l.SetUnverifiedFrom(old.UnverifiedFrom())
	l.sync.doubtFrom.set(old.sync.doubtFrom.get())
	l.sync.doubtResolved.Store(old.sync.doubtResolved.Load())
	p, err := l.openFolder(ctx, h.dir, h.path, partition.Options{
		Config: cfg, RecoveryPoint: failed.RecoveryPoint(), LogStartOffset: failed.LogStartOffset(),
		HighWatermark: failed.HighWatermark(), NeedsUpkeep: l.needsUpkeep, Recoveries: shared.slots,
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
	case l.missingFolder() != nil && h.dir.InPlace():
		if p := l.Partition(); p != nil {
			p.Abandon()
		}
		h.dir.folders.Add(-1)
		return home{dir: h.dir}, errLost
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

// CheckFolder takes the log offline if its folder has been removed. Appends would otherwise go on, to a file that is open but has no name.
func (l *Log) CheckFolder(ctx context.Context) {
	_ = l.Do(ctx, Scrub, func(context.Context) error { // a deleted log needs no folder
		if err := l.missingFolder(); err != nil && !l.Deleted() {
			l.fail(err)
		}
		return nil
	})
}

func (l *Log) missingFolder() error {
	h := l.home()
	if _, err := h.dir.FS().Stat(h.path); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("its folder has been removed: %w", err)
	}
	return nil
}

// rewriteAfterFailedSync is rewriteUnsynced for a log that stays offline until a restart. The next process cannot know of the
// failure, and would take what it finds in the page cache for durable. If ctx ends first, Store.Close does it.
func (l *Log) rewriteAfterFailedSync(ctx context.Context) {
	if l.state.Load().phase != unsynced {
		return
	}
	err := l.Do(ctx, Reopen, func(context.Context) error {
		failed := l.Partition()
		_ = failed.Close() // it repeats why the log is offline
		l.advance(offline, nil)
		return rewriteUnsynced(l.files(), failed)
	})
	if err != nil && ctx.Err() == nil && !l.Deleted() {
		l.s.rare.Error("records may be in memory only after a failed sync; restart the machine or mount the disk again "+
			"before you restart the broker", zap.Stringer("partition", l.name), zap.String("dir", l.Dir().Path()), zap.Error(err))
	}
}

// rewriteOnce is rewriteUnsynced for an offline log, if a failed sync is the cause.
func (l *Log) rewriteOnce(fsys vfs.FS) (err error) {
	failed := l.Partition()
	if cause := failed.Err(); errors.Is(cause, segment.ErrSync) && !vfs.IsFileLimit(cause) && !l.sync.rewritten.Load() { // mutant: no-rewrite-at-reopen
		err = rewriteUnsynced(fsys, failed)
		l.sync.rewritten.Store(err == nil)
	}
	return err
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
		if err := errors.Join(rewrite(f, s.Size()), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// rewrite reads the first bytes of a file, drops them from the page cache, and writes them again durably.
func rewrite(f vfs.File, size int64) error {
	const chunk = 4 * vfs.CacheUnit
	buf := make([]byte, min(size, chunk))
	for pos := int64(0); pos < size; pos += chunk {
		n, err := f.ReadAt(buf[:min(chunk, size-pos)], pos)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if err := f.DropCache(pos, chunk); err != nil {
			return err
		}
		if _, err := f.WriteAt(buf[:n], pos); err != nil {
			return err
		}
	}
	return f.Sync()
}

// unsyncedSegments returns the segments from the recovery point on.
func unsyncedSegments(p *partition.Partition) []*segment.Segment {
	segments := p.Segments()
	for len(segments) > 1 && segments[1].Base() < p.RecoveryPoint() {
		segments = segments[1:]
	}
	return segments
}
