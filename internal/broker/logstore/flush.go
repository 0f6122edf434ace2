package logstore

import (
	"context"
	"math"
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
	*loop.WorkQueue[*Log]
	// pacing is set while a goroutine is in writeBack. The others must stay free for the syncs that requests wait for.
	pacing atomic.Bool
	stream throttle.Stream
	// times may be nil.
	times prometheus.Observer
}

const (
	// flushersPerDir is the number of logs of a directory that background work syncs at a time. Several syncs take a disk little longer
	// than one.
	flushersPerDir = 8
	// awaitedFlushersPerDir is that number for the flusher. Large writes wait for it, and syncs that run together share one commit of
	// the file system.
	awaitedFlushersPerDir = 64
)

func newFlusher(name string, loops *loop.Group) *flusher {
	f := &flusher{}
	f.WorkQueue = loop.NewWorkQueue(loops, loop.WorkOptions[*Log]{
		Name: name, Workers: func() int { return loops.Parallelism(awaitedFlushersPerDir) },
		Drain: true, // waiters are owed an answer
		Run: func(ctx context.Context, l *Log) {
			f.writeBack(ctx, l)
			l.joinAndFlush()
			l.rewriteAfterFailedSync(ctx)
		},
	})
	return f
}

// writeBack writes a log's rolled segments at the background rate, which leaves little for the sync. It ends when another flush is
// requested, so the unsynced data cannot pile up.
func (f *flusher) writeBack(ctx context.Context, l *Log) {
	o, cfg := &l.s.o, l.Partition().Config()
	awaited := cfg.SyncsByCount() || cfg.FlushInterval != math.MaxInt64 || l.sync.wanted.Load()
	if awaited || !o.Background.Holding(time.Now()) || f.pacing.Swap(true) {
		return
	}
	defer f.pacing.Store(false)
	l.Partition().WriteBack(func(n int) bool {
		if pause := o.Background.Pause(&f.stream, n, time.Now()); pause > 0 && !o.Loops.Sleep(ctx, pause, nil) {
			return false
		}
		return !f.Pending(l)
	})
}

// RequestFlush schedules a Flush in the background. It does not block.
func (l *Log) RequestFlush() { l.dir().flusher.Add(l) }

// Flush syncs the log's own files and passes the result to Owner.Flushed. A deleted log is skipped.
func (l *Log) Flush() {
	p, began := l.Partition(), time.Now()
	synced := p.RecoveryPoint()
	err := l.inPlace((*partition.Partition).Flush)
	if p.RecoveryPoint() > synced { // a flush without work would hide a slow disk
		l.dir().flusher.observe(began)
	}
	l.flushed(err)
}

func (l *Log) flushed(err error) {
	if l.HandleError(err); err == nil {
		l.BoundsChanged()
	}
	l.reportSync(err)
}

func (f *flusher) observe(began time.Time) {
	if f.times != nil {
		f.times.Observe(time.Since(began).Seconds())
	}
}
