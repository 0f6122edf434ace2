package isr

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// UnknownBrokerEpoch is the broker epoch of a fetch that carries none (versions before 15).
const UnknownBrokerEpoch int64 = -1

// Broker is the state of a broker in the cluster image.
type Broker struct {
	Epoch int64
	// Alive means registered and not fenced.
	Alive        bool
	ShuttingDown bool
	// Kafka is set for an Apache Kafka broker, whose fetches carry no incarnation.
	Kafka bool
}

// Cluster looks up brokers in the owner's newest image. It is called under the owner's locks on every advance of the high watermark, so it
// must be fast and must not call back.
type Cluster interface {
	Broker(id int32) Broker
}

// Options are shared by all partitions that a broker leads.
type Options struct {
	// Self is this broker, the leader. SelfEpoch returns its broker epoch, for proposals.
	Self      int32
	SelfEpoch func() int64
	Cluster   Cluster
	// Barred reports whether a replica in a log directory of a live broker must stay out of the ISR (isr.R13). It is called like
	// Cluster and may be nil.
	Barred func(broker int32, directory [16]byte, belowMinInSync bool) bool
	// Slow reports whether a broker may join only an ISR that is too small or has a single member. It is called like Cluster and
	// may be nil.
	Slow func(broker int32) bool
	// Lag is replica.lag.time.max.ms.
	Lag time.Duration
	// Base is earlier than every time passed in, for example the start of the process. Times are stored relative to it.
	Base time.Time
}

// Replica is a member of the assignment.
type Replica struct {
	ID int32
	// Incarnation is the number that the controller gave this copy (isr.R9).
	Incarnation int64
	// Released is set while compaction no longer waits for the replica. It must not fetch then (isr.R11).
	Released bool
	// Directory is the id of its log directory, for Options.Barred.
	Directory [16]byte
}

// Assignment is the state of the partition in the cluster image.
type Assignment struct {
	LeaderEpoch, PartitionEpoch int32
	// Replicas is the whole assignment, those being added and removed and the leader included.
	Replicas []Replica
	// ISR includes the leader.
	ISR []int32
}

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

// Leader is the bookkeeping of one partition led by this broker, from the time it becomes leader until it no longer is.
// It is not safe for concurrent use.
type Leader struct {
	o                *Options
	epoch, partEpoch int32
	start            int64   // log end when the epoch began
	isr              []int32 // committed, in the controller's order
	replicas         int32
	minConfigured    int32
	followers        []follower
	pending          *Proposal
	proposals        uint64
	// uncertain is set once the pending proposal was resent. The controller may still apply an earlier copy.
	uncertain bool
}

// New returns the bookkeeping of a broker that has just become leader with the given log end. MinInSync is the topic's
// min.insync.replicas.
func New(o *Options, minInSync int32, a Assignment, logEnd int64, now time.Time) *Leader {
	l := &Leader{o: o, minConfigured: minInSync}
	l.assign(a)
	l.beginEpoch(a, logEnd, now)
	return l
}

// Update applies newer metadata that still names this broker as leader. Older metadata changes nothing and is reported as
// not applied. LogEnd matters when the leader epoch is new.
func (l *Leader) Update(a Assignment, logEnd int64, now time.Time) bool {
	if a.LeaderEpoch < l.epoch || a.PartitionEpoch < l.partEpoch {
		return false
	}
	newEpoch, newer := a.LeaderEpoch > l.epoch, a.PartitionEpoch > l.partEpoch
	if newEpoch || newer {
		l.pending = nil
	}
	l.assign(a)
	if newEpoch {
		l.beginEpoch(a, logEnd, now)
	}
	return true
}

// assign adopts the replicas and the ISR, and keeps the state of unchanged incarnations (isr.R9). A pending proposal survives only if all its
// members are still assigned (isr.R8).
func (l *Leader) assign(a Assignment) {
	old := l.followers
	l.followers = make([]follower, 0, max(0, len(a.Replicas)-1))
	for _, r := range a.Replicas {
		if r.ID == l.o.Self {
			continue
		}
		f := follower{id: r.ID, incarnation: r.Incarnation, logStart: -1, logEnd: -1, leaderEnd: -1, fetched: never, caughtUp: never}
		for i := range old {
			if old[i].id == r.ID && old[i].incarnation == r.Incarnation {
				f = old[i]
			}
		}
		if f.inSync && !slices.Contains(a.ISR, r.ID) {
			f.caughtUp, f.fetched, f.session = never, never, nil // isr.R12
		}
		f.released, f.directory = r.Released, r.Directory
		l.followers = append(l.followers, f)
	}
	l.replicas, l.partEpoch = int32(len(a.Replicas)), a.PartitionEpoch
	l.setISR(a.ISR)
	if l.pending != nil {
		for _, m := range l.pending.ISR {
			if m.Broker != l.o.Self && l.find(m.Broker) == nil {
				l.pending = nil
				return
			}
		}
	}
}

func (l *Leader) setISR(isr []int32) {
	l.isr = slices.Clone(isr)
	for i := range l.followers {
		l.followers[i].inSync = slices.Contains(isr, l.followers[i].id)
	}
}

// beginEpoch starts a leader epoch (isr.R10). A broker that was already leading keeps the followers' last positions as an estimate.
func (l *Leader) beginEpoch(a Assignment, logEnd int64, now time.Time) {
	l.epoch, l.start = a.LeaderEpoch, logEnd
	for i := range l.followers {
		f := &l.followers[i]
		f.caughtUp, f.fetched, f.session = never, never, nil
		if f.inSync {
			f.caughtUp = l.sinceBase(now)
		}
	}
}

func (l *Leader) sinceBase(now time.Time) int64 { return int64(now.Sub(l.o.Base)) }

func (l *Leader) find(id int32) *follower {
	for i := range l.followers {
		if l.followers[i].id == id {
			return &l.followers[i]
		}
	}
	return nil
}

// Fetch is a follower's request for the records from Offset on, which implies that it has all earlier ones. The request must have passed
// the leader epoch check and must not diverge.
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

// applySession counts the requests that a follower's session has sent since the last call.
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

// Fetched records a follower's position. logEnd is the leader's log end when the request was read. It returns a proposal if the follower
// may join the ISR (isr.R5). An error goes to the follower, which retries with newer metadata.
func (l *Leader) Fetched(r Fetch, logEnd, highWatermark int64, now time.Time) (*Proposal, error) {
	f := l.find(r.Replica)
	if f == nil || f.released || r.Incarnation > f.incarnation {
		return nil, l.unknownReplica(r)
	}
	if r.Incarnation < f.incarnation && (r.Incarnation != 0 || !l.o.Cluster.Broker(r.Replica).Kafka) {
		return nil, fmt.Errorf("replica incarnation %d of broker %d is outdated, it is %d now: %w",
			r.Incarnation, r.Replica, f.incarnation, kerr.NotLeaderForPartition)
	}
	if b := l.o.Cluster.Broker(r.Replica); r.BrokerEpoch != UnknownBrokerEpoch && b.Alive && b.Epoch > r.BrokerEpoch {
		return nil, fmt.Errorf("broker epoch %d of broker %d is outdated, it is %d now: %w",
			r.BrokerEpoch, r.Replica, b.Epoch, kerr.NotLeaderForPartition)
	}
	l.applySession(f)
	at := l.sinceBase(now)
	switch { // isr.R4
	case r.Offset >= logEnd:
		f.caughtUp = max(f.caughtUp, at)
	case r.Offset >= f.leaderEnd:
		f.caughtUp = max(f.caughtUp, f.fetched)
	}
	f.logStart, f.logEnd, f.leaderEnd, f.fetched = r.LogStart, r.Offset, max(f.leaderEnd, logEnd), at
	f.brokerEpoch, f.heard, f.session = r.BrokerEpoch, true, r.Session
	if l.pending != nil || f.inSync || !l.eligible(f) || f.logEnd < highWatermark || f.logEnd < l.start { // mutant: early-join
		return nil, nil
	}
	return l.propose(append(slices.Clone(l.isr), f.id)), nil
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

// eligible reports whether the state of a replica's broker allows it to be in the ISR (isr.R5, isr.R13).
func (l *Leader) eligible(f *follower) bool {
	if l.o.Barred != nil && l.o.Barred(f.id, f.directory, l.BelowMin()) {
		return false
	}
	if l.o.Slow != nil && len(l.isr) > 1 && !l.BelowMin() && l.o.Slow(f.id) {
		return false
	}
	b := l.o.Cluster.Broker(f.id)
	return b.Alive && !b.ShuttingDown && f.heard && (f.brokerEpoch == UnknownBrokerEpoch || f.brokerEpoch == b.Epoch)
}

func (l *Leader) caughtUp(f *follower, logEnd, at int64) bool {
	return f.logEnd == logEnd || f.caughtUp != never && at-f.caughtUp <= int64(l.o.Lag)
}

// Tick looks for members of the ISR that have fallen behind and returns the proposal to leave them out (isr.R6). It is called
// every half of Options.Lag.
func (l *Leader) Tick(logEnd int64, now time.Time) *Proposal {
	if l.pending != nil {
		return nil
	}
	var late []int32
	for i := range l.followers {
		f := &l.followers[i]
		if l.applySession(f); f.inSync && !l.caughtUp(f, logEnd, l.sinceBase(now)) {
			late = append(late, f.id)
			f.session = nil // the session counts again once a fetch includes the partition
		}
	}
	if late == nil {
		return nil
	}
	return l.propose(slices.DeleteFunc(slices.Clone(l.isr), func(id int32) bool { return slices.Contains(late, id) }))
}

// StallReason is the reason why the high watermark cannot advance.
type StallReason int

// The limits.
const (
	LogEnd    StallReason = iota // everything in the leader's log is replicated
	InSync                       // a member of the maximal ISR (isr.R1)
	Joining                      // a replica that is about to join (isr.R2)
	MinInSync                    // too few replicas in sync (isr.R3)
)

// String returns the label value for metrics.
func (l StallReason) String() string {
	return [...]string{"log end", "in-sync replica", "joining replica", "min.insync.replicas"}[l]
}

// WatermarkBound is how far the high watermark may advance, and which replica stops it there.
type WatermarkBound struct {
	// Offset is exclusive. It is 0 for MinInSync, because the high watermark must not move at all.
	Offset int64
	Why    StallReason
	// Replica is the leader itself for LogEnd and MinInSync.
	Replica int32
}

// Bound computes the limit of the high watermark for the leader's log end. It does not allocate.
func (l *Leader) Bound(logEnd int64, now time.Time) WatermarkBound {
	b := WatermarkBound{logEnd, LogEnd, l.o.Self}
	if l.BelowMin() { // mutant: below-min-isr
		return WatermarkBound{0, MinInSync, l.o.Self}
	}
	at := l.sinceBase(now)
	for i := range l.followers {
		f := &l.followers[i]
		switch {
		case f.logEnd >= b.Offset:
		case f.inSync || l.pending != nil && f.proposed: // mutant: ignore-joiner
			b = WatermarkBound{f.logEnd, InSync, f.id}
		case l.caughtUp(f, logEnd, at) && l.eligible(f):
			b = WatermarkBound{f.logEnd, Joining, f.id}
		}
	}
	return b
}

// Advance returns the new high watermark, which is never lower than the given one (isr.R3). Call it after every event and every append. It does
// not allocate.
func (l *Leader) Advance(logEnd, highWatermark int64, now time.Time) int64 {
	if len(l.followers) == 0 {
		return max(highWatermark, logEnd)
	}
	return max(highWatermark, l.Bound(logEnd, now).Offset)
}

// SetMinInSync changes min.insync.replicas.
func (l *Leader) SetMinInSync(n int32) { l.minConfigured = n }

// RaiseMinInSync is SetMinInSync for a higher value; a lower one changes nothing.
func (l *Leader) RaiseMinInSync(n int32) { l.minConfigured = max(l.minConfigured, n) }

func (l *Leader) minInSync() int { return int(min(l.minConfigured, l.replicas)) }

// BelowMin reports whether the committed ISR is too small. A write with acks=all is then refused before the append (NOT_ENOUGH_REPLICAS),
// and the high watermark does not move.
func (l *Leader) BelowMin() bool { return len(l.isr) < l.minInSync() }

// BelowMinAfter reports the same for the maximal ISR. It applies to a write that the high watermark has passed: the write is in the log,
// but on too few replicas (NOT_ENOUGH_REPLICAS_AFTER_APPEND).
func (l *Leader) BelowMinAfter() bool {
	n := len(l.isr)
	if l.pending != nil {
		for i := range l.followers {
			if f := &l.followers[i]; f.proposed && !f.inSync {
				n++
			}
		}
	}
	return n < l.minInSync()
}

// LowWatermark returns the lowest log start of the leader (given) and of the replicas whose brokers are alive; -1 while
// one of those has not fetched yet. DeleteRecords waits for it.
func (l *Leader) LowWatermark(logStart int64) int64 {
	for i := range l.followers {
		if f := &l.followers[i]; f.logStart < logStart && l.o.Cluster.Broker(f.id).Alive {
			logStart = f.logStart
		}
	}
	return logStart
}

// EpochStart returns the leader's log end when its epoch began.
func (l *Leader) EpochStart() int64 { return l.start }

// Epochs returns the leader epoch and the partition epoch.
func (l *Leader) Epochs() (leader, partition int32) { return l.epoch, l.partEpoch }

// ISR returns the committed in-sync replicas in the controller's order. The caller must not change it.
func (l *Leader) ISR() []int32 { return l.isr }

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

// FollowerHighWatermark is a follower's own high watermark after a fetch: the leader's, as far as its log goes.
func FollowerHighWatermark(leaders, logEnd int64) int64 { return min(leaders, logEnd) }

// CommonEnd returns the offset to which a log must be truncated if the log that it copies ends a leader epoch at end, and has no
// later epoch in common with it.
func CommonEnd(log interface {
	LogEndOffset() int64
	EpochEnd(epoch int32) (int32, int64)
}, epoch int32, end int64) int64 {
	if _, own := log.EpochEnd(epoch); own >= 0 {
		end = min(end, own)
	}
	return min(end, log.LogEndOffset())
}
