package logstore

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition"
)

// A log moves to another directory (AlterReplicaLogDirs, KIP-113) in these steps, and stays in use meanwhile:
//
//	from/t-0                    to/t-0.ID-future       incarnations listed in "to"
//	in use                      being copied           -
//	in use, appends wait        complete, synced       -
//	in use, appends wait        complete, synced       t 0 N     from here on the copy can replace the original
//	from/t-0.ID-delete          complete               t 0 N
//	from/t-0.ID-delete          to/t-0, in use         t 0 N
//
// An incomplete copy resumes after a restart. The original is not compacted during a move (logstore.L4), so its compacted offset also holds for
// the copy.

// ErrMoveCanceled ends a move whose copy is no longer wanted.
var ErrMoveCanceled = errors.New("the move is over")

// dirMove is one move in progress. Only the one worker of the moves uses the fields that change and are not atomic.
type dirMove struct {
	log *Log
	to  *dir
	job *job
	// future is the copy, nil while it is not open. path is its folder, empty while there is none.
	future atomic.Pointer[partition.Partition]
	path   string
	// generation is that of the original when the copy last matched it.
	generation uint64
	unsynced   int // bytes
	// promised is the move's part of dir.incoming. shortage is set while it waits for space or file descriptors.
	promised int64
	shortage atomic.Pointer[error]
}

func (m *dirMove) canceled() bool { return m.job.ctx.Err() != nil }

// dirMoves holds the moves in progress.
type dirMoves struct {
	queue *loop.WorkQueue[*dirMove]
	pace  throttle.Pace
	mu    struct {
		sync.Mutex
		list []*dirMove
	}
}

func (ms *dirMoves) all() []*dirMove {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	return slices.Clone(ms.mu.list)
}

// request makes m the only wanted move of its log. A canceled move may be too far into its swap to stop, and m must then bring the log
// back. So m is queued behind it even if the log is still in m's directory.
func (ms *dirMoves) request(m *dirMove) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	same := func(other *dirMove) bool { return other.log == m.log && other.to == m.to && !other.canceled() }
	if slices.ContainsFunc(ms.mu.list, same) || !m.log.Moving() && m.log.dir() == m.to {
		return
	}
	ms.mu.list = append(ms.mu.list, m)
	m.job = m.log.enter(context.Background(), Move, func() { ms.queue.Add(m) }, nil)
	ms.queue.Add(m)
}

// has reports whether the request of a move is complete, and the move has not ended.
func (ms *dirMoves) has(m *dirMove) bool {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	return m.job != nil
}

// close leaves the copies to the next start, which scans them.
func (ms *dirMoves) close() {
	for _, m := range ms.all() {
		if p := m.future.Load(); p != nil {
			_ = p.Close()
		}
		ms.remove(m)
	}
}

func (ms *dirMoves) remove(m *dirMove) {
	ms.mu.Lock()
	j := m.job
	ms.mu.list = slices.DeleteFunc(ms.mu.list, func(other *dirMove) bool { return other == m })
	m.job = nil
	ms.mu.Unlock()
	j.end()
}

// Move starts to move an open log and returns at once. The log ends up in the directory of the last call, so a move to the log's own
// directory cancels the move in progress.
func (l *Log) Move(to Target) { l.s.moves.request(&dirMove{log: l, to: to.dir}) }

// Moving reports whether a move of the log has yet to end.
func (l *Log) Moving() bool {
	l.jobs.Lock()
	defer l.jobs.Unlock()
	return l.jobs.firstLocked(Move) != nil
}

// resumeMoves continues the moves of the previous process. The copy of a compacted log starts over. The original may have been compacted
// while the target was offline, and a value copied earlier would then lack its tombstone.
func (s *Store) resumeMoves(logs []*Log) {
	for _, f := range s.unclaimed.drain(&s.unclaimed.copies) {
		i := slices.IndexFunc(logs, func(l *Log) bool { return l.topicID == f.TopicID && l.name.Partition == f.Partition })
		if i < 0 || f.Damage != nil || logs[i].Partition() == nil || logs[i].dir() == f.dir || logs[i].Moving() {
			f.dir.discardCopy(f.TopicPartition, f.Path)
			continue
		}
		m := &dirMove{log: logs[i], to: f.dir, path: f.Path}
		if m.log.Partition().Config().CleanupCompact || m.log.CompactedOffset() > 0 {
			f.dir.discardCopy(f.TopicPartition, f.Path)
			m.path = ""
		}
		s.moves.request(m)
	}
}

// stepMove does the next step of a move, within replica.alter.log.dirs.io.max.bytes.per.second. The moves take turns.
func (s *Store) stepMove(ctx context.Context, m *dirMove) {
	l, queue := m.log, s.moves.queue
	switch delay := s.moves.pace.Delay(s.o.Config().Replication.AlterDirRate, time.Now()); {
	case !s.moves.has(m):
	case m.canceled():
		s.endMove(m, ErrMoveCanceled)
	case !m.job.mayRun(): // it is woken
	case l.dir() == m.to: // earlier moves of the log have ended, so its directory is final
		s.endMove(m, ErrMoveCanceled)
	case l.Partition().Err() != nil:
		s.endMove(m, l.Partition().Err())
	case len(l.Partition().Damage()) > 0:
		queue.Retry(m)
	case delay > 0:
		queue.AddAt(m, time.Now().Add(delay))
	default:
		switch done, err := s.copyOrSwap(ctx, m); {
		case err == nil && !done:
			queue.Add(m)
		case errors.Is(err, context.Canceled): // the broker stops
		case m.metDamage(err):
			queue.Retry(m)
		case vfs.IsTransient(err) && l.Partition().Err() == nil:
			s.postpone(m, err)
		default:
			s.endMove(m, err)
		}
	}
}

// copyOrSwap copies the next chunk, or swaps the logs after the last one.
func (s *Store) copyOrSwap(ctx context.Context, m *dirMove) (done bool, err error) {
	if err := m.admit(); err != nil {
		return false, err
	}
	if err := m.openFuture(ctx); err != nil {
		return false, err
	}
	m.shortage.Store(nil)
	n, err := m.copyChunk(m.log.Partition())
	if err != nil || n > 0 {
		s.moves.pace.Record(n, s.o.Config().Replication.AlterDirRate, time.Now())
		return false, err
	}
	return true, s.completeMove(ctx, m)
}

// openFuture creates or opens the copy, unless it is open.
func (m *dirMove) openFuture(ctx context.Context) (err error) {
	if m.future.Load() != nil {
		return nil
	}
	l, isNew := m.log, m.path == ""
	if isNew {
		if m.path, err = m.to.CreateFuture(l.name, l.topicID); err != nil {
			return err
		}
		l.s.o.Logger.Info("replica moves to another log directory", zap.Stringer("partition", l.name), zap.String("to", m.to.Path()))
	}
	p, err := l.openFolder(ctx, m.to, m.path, partition.Options{Config: l.Partition().Config(), CleanShutdown: isNew})
	m.future.Store(p)
	return err
}

// endMove forgets a move and deletes its copy, unless that has become the log.
func (s *Store) endMove(m *dirMove, err error) {
	if vfs.IsTransient(m.log.Partition().Err()) {
		m.log.interruptedMove.Store(&Target{m.to})
	}
	if err != nil && !errors.Is(err, ErrMoveCanceled) && !m.canceled() {
		s.o.Logger.Error("replica cannot be moved to another log directory and stays where it is", zap.Stringer("partition", m.log.name),
			zap.String("to", m.to.Path()), zap.Error(err))
	}
	m.promise(0)
	s.moves.remove(m)
	m.log.owner.SegmentsChanged()
	if p := m.future.Load(); p != nil {
		p.Abandon()
	}
	if m.path != "" {
		m.to.discardCopy(m.log.name, m.path)
	}
}
