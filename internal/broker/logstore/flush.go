package logstore

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/partition"
)

// flusher implements group commit for one directory. One sync covers every earlier append to the log, so a slower disk forms larger groups.
// Several goroutines share the queue, so a log with much to write delays no other.
type flusher struct {
	hint loop.Hint
	// pacing is set while a goroutine is in writeBack. The others must stay free for the syncs that requests wait for.
	pacing atomic.Bool
	stream throttle.Stream
	// times may be nil.
	times prometheus.Observer

	mu struct {
		sync.Mutex
		queue []*Log // in order of arrival
		// requested holds the logs that are queued or being flushed. The value is true if a flush has yet to start.
		requested map[*Log]bool
	}
}

// flushersPerDir is the number of logs of a directory that are synced at a time. Several syncs take a disk little longer than one.
const flushersPerDir = 8

func newFlusher() *flusher {
	f := &flusher{hint: loop.NewHint()}
	f.mu.requested = map[*Log]bool{}
	return f
}

// request asks for a flush of l. It does not block.
func (f *flusher) request(l *Log) {
	f.mu.Lock()
	defer f.mu.Unlock()
	again, running := f.mu.requested[l]
	if again {
		return
	}
	f.mu.requested[l] = true
	if !running {
		f.mu.queue = append(f.mu.queue, l)
		f.hint.Wake()
	}
}

// next removes a log from the queue, or returns nil. The caller flushes it and calls done.
func (f *flusher) next() *Log {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.mu.queue) == 0 {
		f.mu.queue = nil
		return nil
	}
	l := f.mu.queue[0]
	f.mu.queue[0] = nil
	f.mu.queue = f.mu.queue[1:]
	f.mu.requested[l] = false
	if len(f.mu.queue) > 0 {
		f.hint.Wake()
	}
	return l
}

// done ends a flush. It queues the log again if another flush was requested meanwhile.
func (f *flusher) done(l *Log) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.requested[l] {
		f.mu.queue = append(f.mu.queue, l)
	} else {
		delete(f.mu.requested, l)
	}
}

// run flushes until ctx ends, then flushes once more what is left, since waiters are owed an answer.
func (f *flusher) run(ctx context.Context, loops *loop.Group) {
	for alive := true; alive; {
		alive = loops.Sleep(ctx, loop.Forever, f.hint)
		for l := f.next(); l != nil; l = f.next() {
			f.writeBack(ctx, l)
			l.Flush()
			if l.owesRewrite.Swap(false) {
				l.rewriteAfterFailedSync(ctx)
			}
			f.done(l)
		}
	}
}

// writeBack writes a log's rolled segments at the background rate, which leaves little for the sync. It ends when another flush is
// requested, so the unsynced data cannot pile up.
func (f *flusher) writeBack(ctx context.Context, l *Log) {
	o, cfg := &l.s.o, l.Partition().Config()
	if cfg.FlushMessages != math.MaxInt64 || cfg.FlushInterval != math.MaxInt64 || !o.Background.Holding(time.Now()) || f.pacing.Swap(true) {
		return
	}
	defer f.pacing.Store(false)
	l.Partition().WriteBack(func(n int) bool {
		if pause := o.Background.Pause(&f.stream, n, time.Now()); pause > 0 && !o.Loops.Sleep(ctx, pause, nil) {
			return false
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		return !f.mu.requested[l]
	})
}

// RequestFlush schedules a Flush in the background. It does not block.
func (l *Log) RequestFlush() { l.dir().flusher.request(l) }

// Flush syncs the log and passes the result to Owner.Flushed. A deleted log is skipped.
func (l *Log) Flush() {
	p, began := l.Partition(), time.Now()
	synced := p.RecoveryPoint()
	err := p.Flush()
	if times := l.dir().flusher.times; times != nil && p.RecoveryPoint() > synced { // a flush without work would hide a slow disk
		times.Observe(time.Since(began).Seconds())
	}
	switch {
	case errors.Is(err, partition.ErrDeleted):
		return
	case err != nil:
		l.HandleError(err)
	default:
		l.BoundsChanged()
	}
	l.owner.Flushed(err)
}
