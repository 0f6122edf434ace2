package logstore

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/partition"
)

// syncState is what a log knows of the syncs that acknowledgements wait for.
type syncState struct {
	// wanted is set once the log should use the journal, and queued while it waits for its turn there.
	wanted, queued atomic.Bool
	// requestedEnd is the log end at the last request, which tells a new write from a repeated request.
	requestedEnd atomic.Int64
	// joining is set while the log waits for a round of the joiner.
	joining atomic.Bool
	// bypass is the journal.Bypass for which the next flush is counted.
	bypass atomic.Int32
	// renaming keeps syncs, which are no jobs, apart from the swap of a move. They would take its renamed files for missing.
	renaming sync.RWMutex
	// swapping is set while the owner may wait for the other disk of a move. The journal must not call it then.
	swapping atomic.Bool
	// doubtFrom is where the log ended after the replay of a damaged journal (enddoubt.go).
	doubtFrom     optionalOffset
	doubtResolved atomic.Bool
	// replayed is set once an offline log has got its entries from the journal, and rewritten once its failed sync was made up for.
	replayed, rewritten atomic.Bool
	// ended is notified after each sync, whose result is in failure.
	ended   loop.Broadcast
	failure atomic.Pointer[error]
}

// EnableJournals lets syncs use journal files, which Apache Kafka would not replay.
func (s *Store) EnableJournals(format journal.Format) {
	s.stampedJournals.Store(format == journal.Stamped)
	s.journals.Store(true)
}

// hasJournal reports whether the log's directory may have journal files.
func (l *Log) hasJournal() bool { return l.s.journals.Load() && !l.dir().inMemory }

// RequestSync has everything made durable that was appended to the log, in the cheapest way. Owner.Flushed follows. It does not block.
func (l *Log) RequestSync() {
	state := l.state.Load()
	tail, cause := state.partition.Durability().TailOrBypass()
	if cause != journal.NoBypass {
		l.bypassJournal(cause)
		return
	}
	j := state.dir.journal
	isLast := l.sync.requestedEnd.Swap(tail.End) != tail.End && j.writes.arrive()
	j.request(l)
	if isLast {
		j.requested.Wake()
	}
}

// bypassJournal has the log's own files synced.
func (l *Log) bypassJournal(cause journal.Bypass) {
	l.noteBypass(cause)
	if (cause == journal.Joining || cause == journal.Rolled) && l.usesJournal() {
		l.dir().joiner.request(l)
	} else {
		l.RequestFlush()
	}
}

// usesJournal reports whether the log's writes regularly wait for the journal. Another log may have so much to write that it would
// delay a round of the joiner.
func (l *Log) usesJournal() bool {
	return l.hasJournal() && l.Partition().Config().SyncsByCount()
}

// returnToJournal passes a request on to the journal, and reports false if that still cannot take it.
func (l *Log) returnToJournal() bool {
	state := l.state.Load()
	if _, cause := state.partition.Durability().TailOrBypass(); cause != journal.NoBypass {
		return false
	}
	l.sync.bypass.Store(int32(journal.NoBypass))
	state.dir.journal.request(l)
	return true
}

// flushAlone passes a request on to the flusher. A log that only joins the journal comes after those that writes wait for.
func (l *Log) flushAlone() {
	if l.hasUnsyncedRecords() {
		l.RequestFlush()
	} else {
		l.dir().flusher.AddRanked(l, 1)
	}
}

// AwaitSync syncs the log for as long as due reports true.
func (l *Log) AwaitSync(ctx context.Context, due func() bool) error {
	for due() {
		ended := l.sync.ended.Next()
		l.RequestSync()
		if err := l.s.o.Loops.Await(ctx, ended); err != nil {
			return err
		}
		if err := l.sync.failure.Load(); err != nil {
			return *err
		}
	}
	return nil
}

// prepareSyncs lets a log join the journal ahead of its first write, because that costs a sync of its own.
func (l *Log) prepareSyncs() {
	if l.usesJournal() && !l.Partition().Durability().Attached() {
		l.bypassJournal(journal.Joining)
	}
}

// joinAndFlush is Flush for a log that may want to join the journal. If that fails, the next sync is a Flush too, and tries again.
func (l *Log) joinAndFlush() {
	l.countBypass(false)
	if l.sync.wanted.Swap(false) && l.hasJournal() && !l.Partition().Durability().Attached() && !l.dir().Full() {
		l.HandleError(l.inPlace(func(p *partition.Partition) error { return p.Durability().Attach() }))
	}
	l.Flush()
}

// inPlace runs fn while the log's folder keeps its name.
func (l *Log) inPlace(fn func(*partition.Partition) error) error {
	l.sync.renaming.RLock()
	defer l.sync.renaming.RUnlock()
	return fn(l.Partition())
}

// reportSync passes on the result of a sync. The owner of a deleted log has answered its waiters already.
func (l *Log) reportSync(err error) {
	if err != nil {
		l.sync.failure.Store(new(err))
		l.needsUpkeep() // It tries again, because no later write may come to commit what acks=1 has answered.
	} else {
		l.sync.failure.Store(nil)
	}
	l.sync.ended.Notify()
	if !errors.Is(err, partition.ErrDeleted) {
		l.owner.Flushed(err)
	}
}
