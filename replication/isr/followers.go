package isr

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// never stands for a time before all others.
const never = math.MinInt64

// follower is one remote replica. Times are monotonic nanoseconds since Options.Base, so a step of the wall clock does not make followers
// look late.
type follower struct {
	id                int32
	inSync            bool // in the committed ISR
	proposed          bool // in the ISR of the pending proposal, if there is one
	heard             bool // brokerEpoch is known
	released          bool
	directory         [16]byte
	incarnation       int64
	brokerEpoch       int64
	session           Session // nil when every fetch names the partition
	logStart, logEnd  int64   // -1 until it fetches
	leaderEnd         int64   // the leader's log end at its last fetch
	fetched, caughtUp int64
}

// Fetch is a follower's request for the records from Offset on, which implies that it has all earlier ones. The request must have passed
// the leader epoch check and must not diverge. A follower that asks for 120, and has other records than the leader from 110 on, would
// otherwise acknowledge ten records that it has never seen.
type Fetch struct {
	Replica     int32
	Incarnation int64
	// BrokerEpoch is UnknownBrokerEpoch when the request carries none.
	BrokerEpoch      int64
	Offset, LogStart int64
	// KnowsEpoch is set when the request carried the current leader epoch.
	KnowsEpoch bool
	// Session is nil when there is none.
	Session Session
}

// Session is a follower's fetch session (KIP-227). While a partition has no new records, each request that omits it counts as a fetch from
// the same offset (isr.R4). It is called under the owner's locks.
type Session interface {
	// LastFetch returns the time of the last such request, or zero.
	LastFetch() time.Time
}

// Fetched records a follower's position. logEnd is the leader's log end when the request was read. It returns a proposal if the follower
// may join the ISR. An error goes to the follower, which retries with newer metadata.
func (l *Leader) Fetched(r Fetch, logEnd, highWatermark int64, now time.Time) (*Proposal, error) {
	f := l.find(r.Replica)
	if err := l.checkSender(f, r); err != nil {
		return nil, err
	}
	l.applySession(f)
	at := l.sinceBase(now)
	// Under steady writes, a healthy follower is never at the log end: it asks for 100 when the leader has 110, and for 110 when that has 120.
	// So a request for the log end of its previous fetch shows that it was caught up as of that fetch (isr.R4).
	switch {
	case r.Offset >= logEnd:
		f.caughtUp = max(f.caughtUp, at)
	case r.Offset >= f.leaderEnd:
		f.caughtUp = max(f.caughtUp, f.fetched)
	}
	f.logStart, f.logEnd, f.leaderEnd, f.fetched = r.LogStart, r.Offset, max(f.leaderEnd, logEnd), at
	f.brokerEpoch, f.heard, f.session = r.BrokerEpoch, true, r.Session

	if f.inSync || l.pending != nil || !l.eligible(f) {
		return nil, nil
	}
	// A member of the ISR needs all committed records, and a new leader's high watermark may be too low to tell (isr.R5). Say that the former
	// leader has acknowledged up to 120, and that this one had heard only of 100. A follower at 100 could join, be elected, and lose twenty
	// records. All of them lie below the start of this epoch.
	if f.logEnd < highWatermark || f.logEnd < l.start { // mutant: early-join
		return nil, nil
	}
	return l.propose(append(slices.Clone(l.isr), f.id)), nil
}

// checkSender refuses a fetch that does not come from the replica that the metadata names. f is nil if that has none on the broker.
//
// A request for offset 100 can be delayed while its sender loses its disk, or crashes and loses its unsynced end. If it counted, a replica
// without those records would join the ISR. The incarnation shows the first case (isr.R9), and the broker epoch the second (KIP-903).
func (l *Leader) checkSender(f *follower, r Fetch) error {
	// Compaction no longer waits for a released replica, so it could copy k=old and never see the tombstone (isr.R11).
	if f == nil || f.released || r.Incarnation > f.incarnation {
		return l.unknownReplica(r)
	}
	b := l.o.Cluster.Broker(r.Replica)
	cannotTell := r.Incarnation == 0 && b.Kafka
	if r.Incarnation < f.incarnation && !cannotTell {
		return fmt.Errorf("replica incarnation %d of broker %d is outdated, it is %d now: %w",
			r.Incarnation, r.Replica, f.incarnation, kerr.NotLeaderForPartition)
	}
	if r.BrokerEpoch != UnknownBrokerEpoch && b.Alive && b.Epoch > r.BrokerEpoch {
		return fmt.Errorf("broker epoch %d of broker %d is outdated, it is %d now: %w",
			r.BrokerEpoch, r.Replica, b.Epoch, kerr.NotLeaderForPartition)
	}
	return nil
}

// unknownReplica returns the error for a follower that is not in this leader's metadata. One of the two has an old image and will catch up.
func (l *Leader) unknownReplica(r Fetch) error {
	cause := kerr.NotLeaderForPartition
	if r.KnowsEpoch {
		cause = kerr.UnknownLeaderEpoch
	}
	return fmt.Errorf("broker %d with replica incarnation %d is not a replica that this leader knows of: %w",
		r.Replica, r.Incarnation, cause)
}

// applySession counts the requests that a follower's session has sent since the last call. They do not name an idle partition. Without
// them, the first write after a quiet hour would find its followers an hour late.
func (l *Leader) applySession(f *follower) {
	if f.session == nil {
		return
	}
	if t := f.session.LastFetch(); !t.IsZero() && l.sinceBase(t) > f.fetched {
		f.fetched = l.sinceBase(t)
		if f.logEnd >= f.leaderEnd {
			f.caughtUp = max(f.caughtUp, f.fetched)
		}
	}
}

// eligible reports whether the state of a replica's broker allows it to be in the ISR.
func (l *Leader) eligible(f *follower) bool {
	// A broker with a faulty or slow disk has left the ISR so that writes need not wait for it. It must not come straight back (isr.R13).
	if l.o.Barred != nil && l.o.Barred(f.id, f.directory, l.BelowMin()) {
		return false
	}
	needed := len(l.isr) <= 1 || l.BelowMin()
	if l.o.Slow != nil && !needed && l.o.Slow(f.id) {
		return false
	}
	// The controller would refuse any other broker. A position from before a restart says nothing about the log after it (isr.R5).
	b := l.o.Cluster.Broker(f.id)
	sameProcess := f.heard && (f.brokerEpoch == UnknownBrokerEpoch || f.brokerEpoch == b.Epoch)
	return b.Alive && !b.ShuttingDown && sameProcess
}

// caughtUp reports whether a follower has the whole log, or had it within replica.lag.time.max.ms (isr.R4). So one that stops
// fetching an idle partition stays in the ISR, where it does no harm, until the next write or until the controller fences its broker.
func (l *Leader) caughtUp(f *follower, logEnd, at int64) bool {
	return f.logEnd == logEnd || (f.caughtUp != never && at-f.caughtUp <= int64(l.o.Lag))
}

// Tick looks for members of the ISR that have fallen behind and returns the proposal to leave them out (isr.R6). Writes wait for them until
// the controller has agreed. It is called every half of Options.Lag.
func (l *Leader) Tick(logEnd int64, now time.Time) *Proposal {
	if l.pending != nil {
		return nil
	}
	var late []int32
	for i := range l.followers {
		f := &l.followers[i]
		l.applySession(f)
		if f.inSync && !l.caughtUp(f, logEnd, l.sinceBase(now)) {
			late = append(late, f.id)
			f.session = nil // The session counts again once a fetch includes the partition.
		}
	}
	if late == nil {
		return nil
	}
	return l.propose(slices.DeleteFunc(slices.Clone(l.isr), func(id int32) bool { return slices.Contains(late, id) }))
}

// Follower describes a remote replica.
type Follower struct {
	ID     int32
	InSync bool
	// LogStart and LogEnd are -1 until it has fetched in this leadership.
	LogStart, LogEnd int64
	// Behind is how long ago it was known to be caught up; negative when that is not known.
	Behind time.Duration
}

// Followers iterates over the remote replicas in the order of the assignment.
func (l *Leader) Followers(now time.Time) iter.Seq[Follower] {
	return func(yield func(Follower) bool) {
		for i := range l.followers {
			f := &l.followers[i]
			l.applySession(f)
			behind := time.Duration(-1)
			if f.caughtUp != never {
				behind = time.Duration(l.sinceBase(now) - f.caughtUp)
			}
			if !yield(Follower{f.id, f.inSync, f.logStart, f.logEnd, behind}) {
				return
			}
		}
	}
}
