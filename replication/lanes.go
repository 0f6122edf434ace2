package replication

import "time"

// A response is handled as a whole, and the next request acknowledges all of it. So a small write waits for the megabytes of any other
// partition of its fetcher, on the leader's disk, on the wire and on this disk. Each fetcher therefore has a twin with a connection of its
// own, the bulk lane, for partitions that catch up or are flooded. Partitions change lanes only where heavy and light ones meet, or
// to ask for more (window.go).
//
// Partitions that sync their appends have two such lanes of their own, so that the others never wait for a sync.

const (
	// heavyBytes is the size from which the records of one partition in one response are heavy.
	heavyBytes = 256 << 10
	// heavyTime makes fewer records heavy if storing them takes this long.
	heavyTime = 2 * time.Millisecond
	// laneStreak is how many responses in a row must be wrong for the lane before a partition leaves it.
	laneStreak = 3
	// laneMemory is how long a lane counts as used after a response that suits it.
	laneMemory = 5 * time.Second
	// laneRest keeps a partition that has returned from the bulk lane out of it. A move may interrupt a request, so it must be rare.
	laneRest = 10 * time.Second
)

// lane is what a fetcher knows of its traffic. It is pure.
type lane struct {
	bulk bool
	// users are the partitions whose responses suited the lane.
	users laneUsers
	// smallWrites are those that may be in the ISR, are not flooded, and had less than heavyBytes in a response.
	smallWrites laneUsers
	// awaitedAt is when it last had records of a partition that may be in the ISR.
	awaitedAt time.Time
}

type laneUse struct {
	key Key
	at  time.Time
}

// laneUsers are the last two partitions that have used a lane in some way, the newest first.
type laneUsers [2]laneUse

// other returns the last use by another partition.
func (u *laneUsers) other(key Key) laneUse {
	if u[0].key == key {
		return u[1]
	}
	return u[0]
}

func (u *laneUsers) add(key Key, now time.Time) { *u = laneUsers{{key, now}, u.other(key)} }

// laneHistory is what a partition remembers for the choice of its lane.
type laneHistory struct {
	streak   int
	returned time.Time
}

// observe records a response with records, and reports whether its partition should change lanes.
func (l *lane) observe(key Key, h *laneHistory, heavy bool, now time.Time) (move bool) {
	other := l.users.other(key)
	if heavy == l.bulk {
		h.streak = 0
		l.users.add(key, now)
		return false
	}
	h.streak++
	alone := now.Sub(other.at) > laneMemory // It delays no other partition, and none delays it.
	if h.streak < laneStreak || alone || now.Sub(h.returned) < laneRest {
		return false
	}
	h.streak = 0
	if l.bulk {
		h.returned = now
	}
	return true
}

// weigh takes note of records that the fetcher has been storing since begin, and decides whether their partition changes lanes.
func (f *fetcher) weigh(p *followed, bytes, responseBytes int, begin time.Time) {
	if p.lag == steady {
		f.lane.awaitedAt = begin
		if bytes < heavyBytes && p.window == nil {
			f.lane.smallWrites.add(p.Key, begin)
		}
	}
	heavy := bytes >= heavyBytes || time.Since(begin) >= heavyTime
	move := p.synced != p.Abilities.SyncsAppends()
	if !move {
		move = f.widen(p, bytes, responseBytes)
	}
	if !move {
		move = f.lane.observe(p.Key, &p.lanes, heavy, begin)
	}
	if move {
		f.leaving = append(f.leaving, p)
	}
}

// changeLanes hands the partitions that the last response has singled out to the twin fetcher. It runs between a response and the next
// request, so two requests never ask for the same offset (replication.F7). A partition with a running trim stays, because this fetcher
// has to collect that.
func (f *fetcher) changeLanes() {
	for _, p := range f.leaving {
		if (p.state == fetching || p.state == paused) && p.trim == nil {
			f.setState(p, dropped)
			f.m.changeLane(*p)
		}
	}
	f.leaving = nil
}

// changeLane passes a partition on with its state, unless it has been released or reassigned meanwhile.
func (f *Fetchers) changeLane(p followed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.closed || f.mu.assignments[p.Key] != p.Assignment {
		return
	}
	a := *p.Assignment
	a.synced = a.Abilities.SyncsAppends()
	if a.synced == p.synced {
		a.bulk = !a.bulk
	}
	f.mu.assignments[a.Key], p.Assignment, p.marked = &a, &a, false
	f.submitLocked(f.fetcherOfLocked(&a), []change{{key: a.Key, moved: &p}})
}
