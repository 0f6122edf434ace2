package balancer

import "slices"

// A throttle also counts the ordinary replication of the moving partitions. If a partition with three replicas gets 10 MB a second, its
// leader sends 30 MB a second to the two followers and the new replica, and only the rest of the throttle copies old records.

// headroom is how many times larger than that traffic the throttle should be. Write rates are only estimates, and they change.
const headroom = 2

// link is one direction of a broker's traffic, which has a throttle of its own.
type link struct {
	broker  int32
	sending bool
}

// traffic is the bytes per second that new writes take from each throttle.
type traffic map[link]int64

func trafficOf(moves ...Move) traffic {
	t := traffic{}
	for i := range moves {
		t.add(&moves[i])
	}
	return t
}

func (t traffic) add(m *Move) {
	added := m.Added()
	if len(added) == 0 {
		return
	}
	sources := m.sources()
	t[link{sources[0], true}] += m.Rate * int64(len(sources)-1+len(added))
	for _, id := range added {
		t[link{id, false}] += m.Rate
	}
}

func (t traffic) peak() (rate int64) {
	for _, r := range t {
		rate = max(rate, r)
	}
	return rate
}

// hasRoomFor reports whether more traffic leaves the headroom on every link that it would have to share.
func (t traffic) hasRoomFor(more traffic, throttle int64) bool {
	for l, rate := range more {
		if rate > 0 && t[l] > 0 && t[l]+rate > throttle/headroom {
			return false
		}
	}
	return true
}

// briefSeconds is about what it takes to measure write rates, or to follow two turns.
const briefSeconds = 2

// AreBrief reports whether moves that start together end so soon that scheduling them would only delay them.
func AreBrief(moves []Move, throttle int64) bool {
	seconds := CostOf(moves, throttle).Seconds
	return seconds >= 0 && seconds <= briefSeconds
}

// Admit divides waiting moves into those that can start beside the running ones, and the rest. If none is running, at least one starts.
// A move that is too busy for the throttle even by itself comes last, because it would hold up the others for good.
func Admit(running, waiting []Move, throttle int64) (now, later []Move) {
	if throttle == 0 || AreBrief(slices.Concat(running, waiting), throttle) {
		return waiting, nil
	}
	canEnd := func(m Move) bool { return trafficOf(m).peak() < throttle }
	othersFirst := slices.ContainsFunc(running, canEnd) || slices.ContainsFunc(waiting, canEnd)
	used := trafficOf(running...)
	for _, m := range waiting {
		if (canEnd(m) || !othersFirst) && used.hasRoomFor(trafficOf(m), throttle) {
			used.add(&m)
			now = append(now, m)
		} else {
			later = append(later, m)
		}
	}
	return now, later
}

// AmpleThrottle returns a throttle under which some moves can end together, and others one after another.
func AmpleThrottle(together, inTurn []Move) int64 {
	peak := trafficOf(together...).peak()
	for _, m := range inTurn {
		peak = max(peak, trafficOf(m).peak())
	}
	return headroom * peak
}

// CostInTurns is CostOf for moves that start when Admit lets them. It leaves out that a log may grow while its move waits.
func CostInTurns(moves []Move, throttle int64) Cost {
	c := CostOf(moves, 0)
	if throttle > 0 && AmpleThrottle(nil, moves)/headroom >= throttle {
		c.Seconds = -1
		return c
	}
	for len(moves) > 0 {
		var turn []Move
		turn, moves = Admit(nil, moves, throttle)
		c.Seconds += CostOf(turn, throttle).Seconds
	}
	return c
}

// Estimate returns the cost of moves that take turns or start together, and a throttle under which they end.
func Estimate(moves []Move, throttle int64, inTurns bool) (c Cost, ampleThrottle int64) {
	if inTurns {
		return CostInTurns(moves, throttle), AmpleThrottle(nil, moves)
	}
	return CostOf(moves, throttle), AmpleThrottle(moves, nil)
}
