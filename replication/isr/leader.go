package isr

import (
	"slices"
	"time"
)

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
	// The controller refuses a proposal of an older partition epoch, so newer metadata settles it either way. Metadata of the same epoch does
	// not (isr.R8). Kafka drops the proposal then too, and stops waiting for a follower that the controller may be adding.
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
			// The controller has removed it, perhaps because its broker has failed. It was caught up a moment ago, so isr.R2 would make
			// writes wait for it for another replica.lag.time.max.ms. It has to catch up again first (isr.R12).
			f.caughtUp, f.fetched, f.session = never, never, nil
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

// beginEpoch starts a leader epoch (isr.R10). The members of the ISR get the full time to show up. On a new leader their log ends are -1, so
// the high watermark stands until each has fetched. A broker that was already leading keeps their last positions.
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

// EpochStart returns the leader's log end when its epoch began.
func (l *Leader) EpochStart() int64 { return l.start }

// Epochs returns the leader epoch and the partition epoch.
func (l *Leader) Epochs() (leader, partition int32) { return l.epoch, l.partEpoch }

// ISR returns the committed in-sync replicas in the controller's order. The caller must not change it.
func (l *Leader) ISR() []int32 { return l.isr }
