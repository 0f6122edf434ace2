package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/partition"
)

// followed is one partition at its fetcher, in one assignment. A new leader epoch begins with a new one.
type followed struct {
	*Assignment
	position

	state       fetchState
	index       int                // in fetcher.active, while it is fetching
	pausedUntil time.Time          // while it is paused
	cancelJob   context.CancelFunc // while it is detached
	backoff     time.Duration
	failedAt    time.Time // of the first failure since a response was applied

	moved     LogChange // by the change of the log that is running, or else by the last one
	agreement agreement
	lag       lag

	// These belong to request.go. highWatermark is read with the position.
	listing             listing
	marked              bool // it is in fetcher.changed
	awaitsHighWatermark bool
	highWatermark       int64

	checks    leaderChecks // check.go
	trim      *trim        // logstart.go; nil unless its log start is being moved or synced
	epochs    leaderEpochs // epochs.go
	meetAt    int64        // pace.go
	lanes     laneHistory  // lanes.go
	window    *window      // window.go; nil unless it is behind or flooded
	oneLeader bool         // takeover_gaps.go
}

// position is what a request reports about a log. offset is its end.
type position struct {
	offset, logStart int64
	lastEpoch        int32
}

func positionOf(l *partition.Partition) position {
	o := l.Offsets()
	return position{offset: o.LogEnd, logStart: o.LogStart, lastEpoch: l.LatestEpoch()}
}

// agreement is what the replica has been told in this assignment. It only rises.
type agreement uint8

const (
	unmatched agreement = iota
	matched             // Follower.MatchedLeader
	caughtUp            // Follower.CaughtUp
)

// lag compares the log with the leader's high watermark in the last response. A follower does not go by the ISR in its metadata, which may
// be out of date.
type lag uint8

const (
	reached lag = iota // the log has all that is committed, as far as is known
	behind             // it lacks committed records, so it is not in the ISR
	steady             // it had them all even before the response, and has not been paused since, so writes probably wait for it
)

// fetchState is what a fetcher does with a partition.
type fetchState uint8

const (
	dropped  fetchState = iota // no fetcher has it
	fetching                   // the requests include it
	paused
	detached // a job works on its log
)

// mayBecome lists the states that can follow each state.
var mayBecome = [...][]fetchState{
	dropped:  {dropped, fetching, detached},
	fetching: {dropped, paused, detached},
	paused:   {dropped, fetching, detached},
	detached: {dropped, paused, detached},
}

// setState ends a partition's state and begins another.
func (f *fetcher) setState(p *followed, to fetchState) {
	if !slices.Contains(mayBecome[p.state], to) {
		panic(fmt.Sprintf("%s cannot change from fetch state %d to %d", p.Name, p.state, to))
	}
	switch p.state {
	case dropped:
		f.parts[p.Key] = p
	case fetching: // The last active partition takes its index.
		last := len(f.active) - 1
		f.active[p.index], f.active[last].index = f.active[last], p.index
		f.active = slices.Delete(f.active, last, last+1)
		f.session.forget(p)
		if p.lag == steady { // It may leave the ISR before it fetches again.
			p.lag = reached
		}
	case paused: // resumeDue takes it off the list.
	case detached:
		p.cancelJob()
		f.m.preparing.End(p)
	}
	p.state = to
	switch to {
	case dropped:
		delete(f.parts, p.Key)
		f.m.failing.End(p)
	case fetching:
		p.index, f.active = len(f.active), append(f.active, p)
		f.noteUnsynced(p)
		f.markChanged(p)
	case paused:
		f.paused = append(f.paused, p)
	case detached:
		f.m.failing.End(p) // A long job must not be blamed on an earlier failure.
	}
}

// A response can arrive after an election. Say that this replica has become the leader and has acknowledged offset 100, and a late
// response of the former leader says to truncate to 90. So the functions below reach the log only through Follower.WhileFollowing, which
// refuses another leader epoch and holds off the next election until they return (replication.F1).

// notFollowing is the outcome if Follower.WhileFollowing refuses.
var notFollowing = outcome{kind: reassigned, err: errors.New("the replica does not follow in this epoch any more")}

// readPosition reads the position from the log. It returns false if the assignment is outdated.
func (p *followed) readPosition() bool {
	return p.Replica.WhileFollowing(p.LeaderEpoch, func(l *partition.Partition) {
		p.position, p.highWatermark = positionOf(l), l.HighWatermark()
	})
}

// withLog runs fn on the log, and then reads the position again.
func (p *followed) withLog(fn func(*partition.Partition) outcome) outcome {
	o := notFollowing
	p.Replica.WhileFollowing(p.LeaderEpoch, func(l *partition.Partition) { o = p.afterUse(l, fn(l)) })
	return o
}

// change is withLog, and then tells the replica what has moved. fn may add to that in p.moved.
func (p *followed) change(fn func(*partition.Partition) outcome) outcome {
	p.moved = LogChange{}
	defer p.announceMoves()
	return p.withLog(func(l *partition.Partition) outcome {
		defer p.noteMoves(l, l.Offsets())
		return fn(l)
	})
}

// logCall holds the arguments of fetcher.changeLog.
type logCall struct {
	p      *followed
	answer *answer
	step   func(*fetcher, *followed, *partition.Partition, *answer) outcome
	result outcome
	run    func(*partition.Partition)
}

// changeLog is followed.change for an answer. It reuses one closure, because a new one would be allocated for each partition in each response.
func (f *fetcher) changeLog(p *followed, a *answer, step func(*fetcher, *followed, *partition.Partition, *answer) outcome) outcome {
	c := &f.call
	if c.run == nil {
		c.run = func(l *partition.Partition) {
			before := l.Offsets()
			o := c.step(f, c.p, l, c.answer)
			c.p.noteMoves(l, before)
			c.result = c.p.afterUse(l, o)
		}
	}
	c.p, c.answer, c.step, c.result = p, a, step, notFollowing
	p.moved = LogChange{}
	p.Replica.WhileFollowing(p.LeaderEpoch, c.run)
	c.p, c.answer = nil, nil // An idle fetcher must not keep the response or a deleted replica in memory.
	p.announceMoves()
	return c.result
}

// afterUse reads the position again, and passes o on unless the log has gone offline.
func (p *followed) afterUse(l *partition.Partition, o outcome) outcome {
	if err := l.Err(); err != nil {
		return outcome{kind: offline, err: fmt.Errorf("the follower's log cannot be used: %w", err)}
	}
	now, highWatermark := positionOf(l), l.HighWatermark()
	if now != p.position || (p.awaitsHighWatermark && highWatermark != p.highWatermark) {
		p.positionChanged()
	}
	p.position, p.highWatermark = now, highWatermark
	return o
}

func (p *followed) noteMoves(l *partition.Partition, before partition.Offsets) {
	m, after := &p.moved, l.Offsets()
	m.LogEnd = after.LogEnd != before.LogEnd
	m.HighWatermark = after.HighWatermark != before.HighWatermark || after.LastStable != before.LastStable
	m.LogStart = m.LogStart || after.LogStart != before.LogStart
	m.Truncated = m.Truncated || after.LogEnd < before.LogEnd
}

// announceMoves runs outside WhileFollowing, because the replica wakes its readers and may take its role lock.
func (p *followed) announceMoves() {
	onlyLag := LogChange{Behind: p.moved.Behind, CatchUpTo: p.moved.CatchUpTo}
	if p.moved != onlyLag {
		p.Replica.LogChanged(p.moved)
	}
}
