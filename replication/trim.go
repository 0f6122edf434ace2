package replication

import (
	"cmp"
	"errors"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition"
)

// A new log start costs several syncs, and retention moves starts all day. Writes to any partition of the fetcher would wait for them.
// So a follower that has caught up trims its log in the background and keeps fetching. Its requests report no log start meanwhile (replication.F6).
// One that has not caught up trims at once, because it must not enter the ISR with records whose deletion was acknowledged.

// trimPoll bounds the leader's wait while logs are trimmed, so that DeleteRecords learns of the end soon.
const trimPoll = 10 * time.Millisecond

// trim is a move of one log start. The job owns reached and err while it runs, and reads only the partition's Assignment.
type trim struct {
	p           *followed
	to, reached int64
	err         error
}

// trims runs one job at a time, so that one checkpoint covers many logs.
type trims struct {
	waiting, running []trim
	done             chan struct{} // nil if no job runs
}

// request schedules a trim, to follow the one that is under way for the partition.
func (t *trims) request(p *followed, to int64) {
	if p.trimTo == 0 {
		t.waiting = append(t.waiting, trim{p: p, to: to})
	}
	p.trimTo, p.stale = max(to, p.trimTo), true
}

// saveLogStart makes sure that the next request reports no log start that a crash could undo (replication.F6). The follower's own retention moves
// the start too, so the answers of the leader do not announce every move.
func (f *fetcher) saveLogStart(p *followed) error {
	switch {
	case p.trimTo > 0 || p.logStart == p.Replica.SavedLogStart():
		return nil
	case p.steady && p.logStart > 0:
		f.trims.request(p, p.logStart)
		return nil
	default:
		return p.Replica.SyncLogStart()
	}
}

// collectTrims takes the results of a job that has ended.
func (f *fetcher) collectTrims() {
	t := &f.trims
	select {
	case <-t.done:
		for _, x := range t.running {
			f.trimmed(x)
		}
		t.running, t.done = nil, nil
	default:
	}
}

// startTrims starts the next job if none runs.
func (f *fetcher) startTrims() {
	t := &f.trims
	if t.done != nil || len(t.waiting) == 0 {
		return
	}
	list, done := t.waiting, make(chan struct{})
	*t = trims{running: list, done: done}
	f.m.loops.Go("log starts", func() {
		defer close(done)
		for i := range list {
			list[i].moveStart()
		}
		for i := range list {
			list[i].err = errors.Join(list[i].err, list[i].p.Replica.SyncLogStart())
		}
	})
}

func (x *trim) moveStart() {
	own := followed{Assignment: x.p.Assignment}
	x.err = own.withLog(func(l *partition.Partition) error { return adoptLogStart(l, x.to) })
	x.reached = own.logStart
	if !errors.Is(x.err, errNotFollowing) {
		own.Replica.LogChanged(LogChange{LogStart: true})
	}
}

// trimmed has the next request report the new log start.
func (f *fetcher) trimmed(x trim) {
	p, wanted := x.p, x.p.trimTo
	p.trimTo, p.trimmedTo = 0, 0
	switch {
	case p.index < 0: // a paused partition reads its position when it resumes
	case x.err != nil:
		f.handleError(p, x.err)
	case wanted > x.to:
		p.trimmedTo = x.reached
		f.trims.request(p, wanted)
		f.markChanged(p)
	case p.readPosition():
		p.stale = true
		f.markChanged(p)
	}
}

// takeLogStart returns the log start for the next request. Between two trims it returns the result of the first one once. A start that
// keeps moving would otherwise never be reported. A repetition would make the leader answer every request at once.
func (p *followed) takeLogStart() int64 {
	if p.trimTo == 0 {
		return p.logStart
	}
	start := cmp.Or(p.trimmedTo, model.NoOffset)
	p.trimmedTo = 0
	return start
}

// adoptLogStart copies the leader's log start, as far as the log is committed.
func adoptLogStart(l *partition.Partition, leaders int64) error {
	if start := min(leaders, l.HighWatermark()); start > l.LogStartOffset() {
		return l.SetLogStartOffset(start)
	}
	return nil
}
