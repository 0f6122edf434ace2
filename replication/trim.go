package replication

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition"
)

// A new log start costs several syncs, and retention moves starts all day. Writes to any partition of the fetcher would wait for them.
// So a follower that has caught up trims its log in the background and keeps fetching. Its requests report no log start meanwhile (replication.F6).
// One that has not caught up trims at once, because it must not enter the ISR with records whose deletion was acknowledged.

// trimPoll bounds the leader's wait while logs are trimmed, so that DeleteRecords learns of the end soon.
const trimPoll = 10 * time.Millisecond

// trim moves one log start and syncs it. It passes through the queue once for each step, so that one checkpoint covers many logs.
type trim struct {
	p  *followed
	to int64
	// own and err belong to the queue from startTrims until done is set.
	own   *followed
	err   error
	moved bool
	done  atomic.Bool
	// wanted is the leader's newest log start, and unreported the result of the trim before, or 0.
	wanted, unreported int64
}

// requestTrim schedules a trim, to follow the one that is under way for the partition. With offset 0 it only syncs.
func (f *fetcher) requestTrim(p *followed, to int64) {
	if p.trim == nil {
		p.trim = &trim{p: p, to: to}
		f.trimming = append(f.trimming, p.trim)
	}
	p.trim.wanted = max(to, p.trim.wanted)
	p.positionChanged()
}

// saveLogStart makes sure that the next request reports no log start that a crash could undo (replication.F6). A tier moves
// the start too, so the answers of the leader do not announce every move.
func (f *fetcher) saveLogStart(p *followed) error {
	switch {
	case p.trim != nil || p.logStart == p.Replica.SavedLogStart():
	case p.lag == steady && p.logStart > 0:
		f.requestTrim(p, 0)
	default:
		return p.Replica.SyncLogStart()
	}
	return nil
}

func (f *fetcher) startTrims() {
	for _, x := range f.trimming {
		if x.own == nil {
			x.own = &followed{Assignment: x.p.Assignment}
			f.trims.Add(x)
		}
	}
}

func (f *fetcher) runTrim(_ context.Context, x *trim) {
	if x.moved {
		x.err = errors.Join(x.err, x.own.Replica.SyncLogStart())
		x.done.Store(true)
		return
	}
	x.moved, x.err = true, x.own.change(func(l *partition.Partition, _ *LogChange) error { return f.adoptLogStart(x.own, l, x.to) })
	f.trims.Add(x)
}

// collectTrims has the next request report the log starts that have become durable.
func (f *fetcher) collectTrims() {
	list := f.trimming
	f.trimming = nil
	for _, x := range list {
		p := x.p
		if !x.done.Load() {
			f.trimming = append(f.trimming, x)
			continue
		}
		switch p.trim = nil; {
		case p.state != fetching: // it reads its position when it resumes
		case x.err != nil:
			f.handleError(p, x.err)
		case x.wanted > x.to:
			f.requestTrim(p, x.wanted)
			p.trim.unreported = x.own.logStart
			f.markChanged(p)
		case p.readPosition():
			p.positionChanged()
			f.markChanged(p)
		}
	}
}

// takeLogStart returns the log start for the next request. Between two trims it returns the result of the first one once. A start that
// keeps moving would otherwise never be reported. A repetition would make the leader answer every request at once.
func (p *followed) takeLogStart() int64 {
	if p.trim == nil {
		return p.logStart
	}
	start := cmp.Or(p.trim.unreported, model.NoOffset)
	p.trim.unreported = 0
	return start
}

// adoptLogStart copies the leader's log start, as far as the log is committed.
func (f *fetcher) adoptLogStart(p *followed, l *partition.Partition, leaders int64) error {
	if start := min(leaders, l.HighWatermark()); start > l.LogStartOffset() {
		return f.owner(p).RunTrim(func() error { return l.By(removal.LeaderStart(leaders)).SetLogStartOffset(start) })
	}
	return nil
}
