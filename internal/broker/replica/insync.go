package replica

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/stragglers"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication/isr"
)

// inSync owns what a leader knows of its followers, and moves its high watermark. Package isr has the rules. Each method takes the lock.
type inSync struct {
	mu sync.Mutex
	// leader is nil on a follower, and for a partition with one replica.
	leader *isr.Leader
	sample stragglers.Sample
}

// assign applies the replicas and the ISR of the metadata. The caller holds the role exclusively, so the log end is that of the election.
func (s *inSync) assign(o *isr.Options, log *partition.Partition, p *metadata.Partition, leads bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !leads || len(p.Replicas) < 2 {
		s.leader = nil
		return
	}
	a := isr.Assignment{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, ISR: p.ISR}
	for i, id := range p.Replicas {
		a.Replicas = append(a.Replicas, isr.Replica{
			ID: id, Incarnation: p.Incarnations[i], Released: p.Directories[i] == model.ReleasedDirectory, Directory: p.Directories[i],
		})
	}
	now, end := time.Now(), log.LogEndOffset()
	s.sample.Reset(end)
	if s.leader == nil {
		s.leader = isr.New(o, log.Config().MinInsyncReplicas, a, end, now)
		return
	}
	s.leader.Update(a, end, now)
}

// fetched records a follower's position. It returns a proposal if the follower may join the ISR. sampled is called when all followers
// have copied a sampled write.
func (s *inSync) fetched(log *partition.Partition, f *isr.Fetch, sampled func(stragglers.Write, time.Time)) (p *isr.Proposal, outside bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader == nil {
		return nil, false, fmt.Errorf("node %d is none of its replicas: %w", f.Replica, kerr.NotLeaderForPartition)
	}
	o, now := log.Offsets(), time.Now()
	if w, complete := s.sample.Fetched(f.Replica, f.Offset, now); complete {
		sampled(w, now)
	}
	outside = !slices.Contains(s.leader.ISR(), f.Replica)
	p, err = s.leader.Fetched(*f, o.LogEnd, o.HighWatermark, now)
	return p, outside, err
}

// moveHighWatermark moves it to the offset that all in-sync replicas have, where this replica counts only up to countedEnd (replica.R3).
//
// While the ISR is below min.insync.replicas it does not move, so a write that was appended before waits until a follower is back or its
// time is up. That is what lets the controller elect a replica which has left the ISR since. tooFew is Apache Kafka's last check of that
// rule, for the records that the high watermark has passed.
func (s *inSync) moveHighWatermark(log *partition.Partition, p *metadata.Partition, countedEnd int64) (moved, tooFew bool) {
	if len(p.Replicas) < 2 {
		return log.RaiseHighWatermark(countedEnd), false // Callers do not exclude each other here, so a late one must not lower it.
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader == nil {
		return false, false
	}
	tooFew = s.leader.BelowMinAfter()
	o, now := log.Offsets(), time.Now()
	s.sample.Appended(o.LogEnd, p.Leader, s.leader.ISR(), now)
	// A new leader may have heard of a high watermark before its own sync. It never goes back, because consumers may have read that far.
	to := min(s.leader.Advance(o.LogEnd, o.HighWatermark, now), max(countedEnd, o.HighWatermark))
	return log.SetHighWatermark(to), tooFew
}

// belowMinimum reports whether the ISR is smaller than min.insync.replicas, and then returns its size.
func (s *inSync) belowMinimum() (size int, below bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader == nil || !s.leader.BelowMin() {
		return 0, false
	}
	return len(s.leader.ISR()), true
}

// with runs fn and reports true, if this replica leads and has followers.
func (s *inSync) with(fn func(*isr.Leader)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader != nil {
		fn(s.leader)
	}
	return s.leader != nil
}
