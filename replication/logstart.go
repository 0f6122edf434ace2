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

// The leader answers a DeleteRecords up to offset 50 once every live replica has reported a log start of 50. If a crash took this replica
// back to 0 and it were elected, the deleted records would return. So a request reports only a durable log start (replication.F6).
//
// A new log start costs several syncs, and retention moves starts all day. Writes to any partition of the fetcher would wait for them. So a
// steady follower trims its log in the background and keeps fetching, and its requests report no log start meanwhile. Any other follower
// trims at once: its next request may take it into the ISR, and it must not arrive with records whose deletion was acknowledged.

// adoptLogStart copies the leader's log start, as far as the log is committed. The next responses bring the rest.
func (p *followed) adoptLogStart(l *partition.Partition, leaders int64) error {
	start := min(leaders, l.HighWatermark())
	if start <= l.LogStartOffset() {
		return nil
	}
	return p.Abilities.RunTrim(func() error { return l.By(removal.LeaderStart(leaders)).SetLogStartOffset(start) })
}

// syncLogStarts saves the log starts that the next request will report. A partition for which that fails backs off.
func (f *fetcher) syncLogStarts() {
	for _, p := range f.changed {
		if p.state != fetching {
			continue
		}
		err := f.saveLogStart(p)
		// The end of a verification is saved here too. The request may put the replica into the ISR, and a mark that came back after a
		// crash would then truncate committed records (replication.F9).
		if err == nil && p.Resumable != nil {
			err = p.Resumable.SyncUnverified()
		}
		if err != nil {
			f.backOff(p, err)
		}
	}
}

// saveLogStart compares with the saved start, and does not go by the responses, because a tier moves the start too.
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

// takeLogStart returns the log start for the next request. While one trim follows another, it returns the result of the earlier one,
// or a start that keeps moving would never be reported. It does so only once, because the leader answers at once if a start is behind its own.
func (p *followed) takeLogStart() int64 {
	if p.trim == nil {
		return p.logStart
	}
	start := cmp.Or(p.trim.unreported, model.NoOffset)
	p.trim.unreported = 0
	return start
}

// trimPoll bounds the leader's wait while logs are trimmed, so that DeleteRecords learns of the end soon.
const trimPoll = 10 * time.Millisecond

// trim moves one log start in the background, and syncs it.
type trim struct {
	p  *followed
	to int64
	// own, moved and result belong to the queue from startTrims until done is set.
	own    *followed
	moved  bool
	result outcome
	done   atomic.Bool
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

func (f *fetcher) startTrims() {
	for _, x := range f.trimming {
		if x.own == nil {
			x.own = &followed{Assignment: x.p.Assignment}
			f.trims.Add(x)
		}
	}
}

// runTrim takes one of two steps. A trim goes to the back of the queue between them, so that all starts move first, and one checkpoint
// then covers many logs.
func (f *fetcher) runTrim(_ context.Context, x *trim) {
	if !x.moved {
		x.moved = true
		x.result = x.own.change(func(l *partition.Partition) outcome { return failure(x.own.adoptLogStart(l, x.to)) })
		f.trims.Add(x)
		return
	}
	if err := x.own.Replica.SyncLogStart(); err != nil {
		x.result.kind = cmp.Or(x.result.kind, failed)
		x.result.err = errors.Join(x.result.err, err)
	}
	x.done.Store(true)
}

// collectTrims has the next request report the log starts that have become durable.
func (f *fetcher) collectTrims() {
	list := f.trimming
	f.trimming = nil
	for _, x := range list {
		if x.done.Load() {
			f.finishTrim(x.p, x)
		} else {
			f.trimming = append(f.trimming, x)
		}
	}
}

func (f *fetcher) finishTrim(p *followed, x *trim) {
	p.trim = nil
	switch {
	case p.state != fetching: // It reads its position when it resumes.
	case x.result.kind != done:
		f.proceed(p, x.result)
	case x.wanted > x.to: // The leader's start has moved again.
		f.requestTrim(p, x.wanted)
		p.trim.unreported = x.own.logStart
		f.markChanged(p)
	default:
		if p.readPosition() {
			p.positionChanged()
			f.markChanged(p)
		}
	}
}
