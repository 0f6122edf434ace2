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

// dirMove is one move in progress. Only moveLoop uses the fields that change and are not atomic.
type dirMove struct {
	log      *Log
	to       *dir
	canceled atomic.Bool
	// future is the copy, nil while it is not open. path is its folder, empty while there is none.
	future atomic.Pointer[partition.Partition]
	path   string
	// generation is that of the original when the copy last matched it.
	generation uint64
	unsynced   int // bytes
	// promised is the move's part of dir.incoming. retryAt and shortage are set while it waits for space or file descriptors.
	promised int64
	retryAt  time.Time
	shortage atomic.Pointer[error]
}

// dirMoves holds the moves in progress.
type dirMoves struct {
	hint loop.Hint
	pace throttle.Pace
	mu   struct {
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
	for _, other := range ms.mu.list {
		if other.log != m.log || other.canceled.Load() {
			continue
		}
		if other.to == m.to {
			return
		}
		other.canceled.Store(true)
	}
	if m.log.moves.Load() > 0 || m.log.dir() != m.to {
		m.log.moves.Add(1)
		ms.mu.list = append(ms.mu.list, m)
	}
	ms.hint.Wake()
}

func (ms *dirMoves) remove(m *dirMove) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.mu.list = slices.DeleteFunc(ms.mu.list, func(other *dirMove) bool { return other == m })
	m.log.moves.Add(-1)
}

// Move starts to move an open log and returns at once. The log ends up in the directory of the last call, so a move to the log's own
// directory cancels the move in progress.
func (l *Log) Move(to Target) { l.s.moves.request(&dirMove{log: l, to: to.dir}) }

// BeginRewrite reserves the log for a change of its segments, until EndRewrite. It fails while the log is Busy: a copy could hold a value
// and miss the tombstone that compaction removes behind it (logstore.L4). A move that is requested later waits.
func (l *Log) BeginRewrite() bool {
	l.s.moves.mu.Lock()
	defer l.s.moves.mu.Unlock()
	return l.moves.Load() == 0 && !l.rewriting.Swap(true)
}

// EndRewrite ends a successful BeginRewrite.
func (l *Log) EndRewrite() { l.rewriting.Store(false) }

// Busy reports whether the log is being moved or rewritten.
func (l *Log) Busy() bool { return l.moves.Load() > 0 || l.rewriting.Load() }

// resumeMoves continues the moves of the previous process. The copy of a compacted log starts over. The original may have been compacted
// while the target was offline, and a value copied earlier would then lack its tombstone.
func (s *Store) resumeMoves(logs []*Log) {
	for _, f := range s.unclaimed.drain(&s.unclaimed.copies) {
		i := slices.IndexFunc(logs, func(l *Log) bool { return l.topicID == f.TopicID && l.name.Partition == f.Partition })
		if i < 0 || f.Damage != nil || logs[i].Partition() == nil || logs[i].dir() == f.dir || logs[i].moves.Load() > 0 {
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

// rewritePoll is how often a waiting move checks whether the rewrite of its log has ended.
const rewritePoll = time.Second

// moveLoop copies one chunk of each moving log in turn, within replica.alter.log.dirs.io.max.bytes.per.second.
func (s *Store) moveLoop(ctx context.Context) {
	for wait := loop.Forever; s.o.Loops.Sleep(ctx, wait, s.moves.hint); {
		wait = loop.Forever
		throttled := s.moves.pace.Delay(s.o.Config().Replication.AlterDirRate, time.Now())
		for _, m := range s.moves.all() {
			if ctx.Err() != nil {
				break
			}
			wait = min(wait, s.stepMove(ctx, m, throttled))
		}
	}
	for _, m := range s.moves.all() {
		if p := m.future.Load(); p != nil {
			_ = p.Close() // the next start scans it
		}
	}
}

// stepMove copies the next chunk, or swaps the logs after the last one. It returns the time until the next step.
func (s *Store) stepMove(ctx context.Context, m *dirMove, throttled time.Duration) time.Duration {
	if m.canceled.Load() || m.log.deleted.Load() || m.log.dir() == m.to { // earlier moves of the log have ended, so its directory is final
		s.endMove(m, ErrMoveCanceled)
		return loop.Forever
	}
	if m.mustWait() {
		return rewritePoll
	}
	if delay := max(throttled, time.Until(m.retryAt)); delay > 0 {
		return delay
	}
	n, err := 0, m.log.Partition().Err()
	if err == nil {
		err = m.admit()
	}
	if err == nil {
		err = m.openFuture(ctx)
	}
	if err == nil {
		m.shortage.Store(nil)
		n, err = m.copyChunk(m.log.Partition())
	}
	if m.metDamage(err) {
		return rewritePoll
	}
	if err == nil && n > 0 {
		s.moves.pace.Record(n, s.o.Config().Replication.AlterDirRate, time.Now())
		return 0
	}
	if err == nil {
		err = s.completeMove(ctx, m)
	}
	if vfs.IsTransient(err) && m.log.Partition().Err() == nil {
		return s.postpone(m, err)
	}
	if vfs.IsTransient(err) {
		m.log.interruptedMove.Store(m.to)
	}
	s.endMove(m, err)
	return loop.Forever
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
	if err != nil && !errors.Is(err, ErrMoveCanceled) {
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
