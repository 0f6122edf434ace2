package share

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

const (
	simRecords  = 600
	simBatchLen = 6
)

var simRules = inflight.Rules{LockDuration: 20 * time.Second, MaxLocks: 40, DeliveryLimit: 4, DeadLetters: true}

// simRecord is what the members have seen of one offset.
type simRecord struct {
	deliveries int16
	// accepted is set when a leader takes an acceptance, confirmed when the member learns of its success.
	accepted, confirmed, rejected, deadLetter, compacted bool
}

type simLock struct {
	owner inflight.Owner
	until time.Time
}

// simLeader goes on working after it is deposed, until the persister fences it.
type simLeader struct {
	epoch  int32
	window *inflight.Window
	locks  map[int64]simLock
	// unconfirmed holds the accepted offsets that wait for a round.
	unconfirmed []int64
}

// simDelivery is what a member may acknowledge: late, twice, or never.
type simDelivery struct {
	leader *simLeader
	owner  inflight.Owner
	sharestate.Batch
}

type simulation struct {
	*rig
	faulty     bool
	records    [simRecords]simRecord
	leaders    []*simLeader
	deliveries []simDelivery
	// delayed holds writes that may arrive at any later time, also repeatedly.
	delayed  []sharestate.State
	counters *inflight.Counters
}

func (s *simulation) fault(oneIn int) bool { return s.faulty && s.rng.IntN(oneIn) == 0 }

func (s *simulation) elect() *simLeader {
	epoch := int32(len(s.leaders))
	state, err := s.do(sharestate.Read, testKey, sharestate.State{LeaderEpoch: epoch})
	require.NoError(s, err)
	s.leaders = append(s.leaders, &simLeader{epoch: epoch, window: inflight.Load(state, simRules, s.counters), locks: map[int64]simLock{}})
	return s.leaders[epoch]
}

// round stores a leader's changes. The request or its answer may be lost.
func (s *simulation) round(l *simLeader) bool {
	update, waiting, err := l.window.Changes(), l.unconfirmed, error(kerr.RequestTimedOut)
	update.LeaderEpoch, l.unconfirmed = l.epoch, nil
	if !s.fault(8) {
		_, err = s.do(sharestate.Write, testKey, update)
	}
	if err != nil || s.fault(8) {
		s.delayed = append(s.delayed, update)
		l.window.MarkDirty()
		return false
	}
	for _, o := range waiting {
		s.records[o].confirmed = true
	}
	if letters := l.window.DeadLetters(); !s.fault(2) {
		for _, letter := range letters {
			for o := letter.FirstOffset; o <= letter.LastOffset; o++ {
				r := &s.records[o]
				require.True(s, r.rejected || r.deliveries >= simRules.DeliveryLimit, "offset %d is given up too early", o)
				r.deadLetter = true
			}
		}
		l.window.Archive(letters)
	}
	return true
}

func (s *simulation) fetch(l *simLeader, owner inflight.Owner) {
	l.window.Expire(s.now, simRules)
	if !s.round(l) {
		return
	}
	next, _ := l.window.Next(simRules)
	a := l.window.Acquire(s.now, simRules, inflight.Demand{Owner: owner, MaxRecords: 1 + s.rng.Int64N(15), Strict: s.fault(2), BatchSize: 8})
	for first := next - next%simBatchLen; first < simRecords && a.WantsMore(); first += simBatchLen {
		if !s.records[first].compacted {
			a.Offer(first, first+simBatchLen-1)
		}
	}
	for _, b := range a.Finish() {
		require.LessOrEqual(s, b.DeliveryCount, simRules.DeliveryLimit)
		for o := b.FirstOffset; o <= b.LastOffset; o++ {
			require.False(s, s.records[o].confirmed || s.records[o].deadLetter, "offset %d is delivered again", o)
			require.False(s, s.now.Before(l.locks[o].until), "offset %d has two owners", o)
			s.records[o].deliveries++
			l.locks[o] = simLock{owner, s.now.Add(simRules.LockDuration)}
		}
		s.deliveries = append(s.deliveries, simDelivery{l, owner, b})
	}
}

func (s *simulation) acknowledge(d simDelivery) {
	l, types := d.leader, slices.Repeat([]int8{inflight.Accept}, int(d.Len()))
	for i := range types {
		if s.fault(4) {
			types[i] = []int8{inflight.Release, inflight.Release, inflight.Reject, inflight.Renew}[s.rng.IntN(4)]
		}
	}
	if l.window.Acknowledge(s.now, simRules, d.owner, []inflight.Ack{{First: d.FirstOffset, Last: d.LastOffset, Types: types}}) != nil {
		return
	}
	for i, ackType := range types {
		o := d.FirstOffset + int64(i)
		switch delete(l.locks, o); ackType {
		case inflight.Accept:
			s.records[o].accepted, l.unconfirmed = true, append(l.unconfirmed, o)
		case inflight.Reject:
			s.records[o].rejected = true
		case inflight.Renew:
			l.locks[o] = simLock{d.owner, s.now.Add(simRules.LockDuration)}
		}
	}
}

func (s *simulation) step() {
	s.now = s.now.Add(time.Second)
	l, owner := s.leaders[len(s.leaders)-1], inflight.Owner(1+s.rng.IntN(4))
	if s.fault(8) {
		l = s.leaders[max(len(s.leaders)-2, 0)]
	}
	switch n := s.rng.IntN(40); {
	case n == 0:
		s.elect()
	case n == 1:
		s.prune()
		s.failOver()
	case n == 2:
		l.window.ReleaseAll(simRules, owner)
		maps.DeleteFunc(l.locks, func(_ int64, lock simLock) bool { return lock.owner == owner })
	case n == 3: // Compaction keeps the last batch.
		next, _ := l.window.Next(simRules)
		for i, first := int64(0), (next/simBatchLen+s.rng.Int64N(3))*simBatchLen; i < simBatchLen && first < simRecords-simBatchLen; i++ {
			s.records[first+i].compacted = true
		}
	case n < 8 && len(s.delayed) > 0:
		_, _ = s.do(sharestate.Write, testKey, s.delayed[max(len(s.delayed)-1-s.rng.IntN(5), 0)]) // Its sender has given up.
	case n < 28 && len(s.deliveries) > 0:
		s.acknowledge(s.deliveries[max(len(s.deliveries)-1-s.rng.IntN(4), 0)])
	default:
		s.fetch(l, owner)
	}
}

// Members come, go, stall and repeat themselves, leaders and coordinators move, and writes are lost, delayed and repeated.
// No record has two owners, none is delivered after its acknowledgement was confirmed, and none is lost (sharestate.H1, H3 to inflight.H6).
func TestSharePartitionSimulation(t *testing.T) {
	var counters inflight.Counters
	for seed := range uint64(48) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &simulation{rig: newRig(t, seed), faulty: true, counters: &counters}
			_, err := s.do(sharestate.Initialize, testKey, sharestate.State{})
			require.NoError(t, err)
			s.elect()
			for range 700 {
				s.step()
			}
			s.faulty = false
			for l, i := s.elect(), 0; s.shard.states[testKey].StartOffset < simRecords; i++ {
				require.Less(t, i, simRecords, "the partition is stuck")
				s.deliveries = nil
				s.fetch(l, 1)
				for _, d := range s.deliveries {
					s.acknowledge(d)
				}
			}
			for o, r := range s.records {
				require.True(t, r.accepted || r.deadLetter || r.compacted, "offset %d is lost", o)
			}
		})
	}
	for e := range counters {
		require.Positive(t, counters[e].Load(), inflight.Event(e))
	}
}
