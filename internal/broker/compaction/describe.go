package compaction

import (
	"slices"
	"time"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction/permit"
	"github.com/kbroker/kbroker/internal/broker/compaction/schedule"
	"github.com/kbroker/kbroker/internal/broker/compaction/status"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
)

// This file takes the snapshots from which package status makes descriptions, metrics and warnings.

// Status returns the source of this broker's metrics and health findings about compaction.
func (c *Compactor) Status() *status.Reporter { return c.status }

// States describes the compacted partitions that this broker leads, of the given topics or, if none is given, of all.
func (c *Compactor) States(topics []model.UUID) (states []private.CompactionState) {
	now := time.Now()
	for r := range c.compactedReplicas {
		if len(topics) > 0 && !slices.Contains(topics, r.log.TopicID()) {
			continue
		}
		if s, leads := r.state(now); leads {
			states = append(states, s)
		}
	}
	return states
}

// state decides and plans as a check does, so that the description cannot differ from what will happen.
func (r *Replica) state(now time.Time) (s private.CompactionState, leads bool) {
	decided := r.decide(now)
	leader, leads := r.leaderSnapshot(&decided)
	if !leads {
		return s, false
	}
	s = leader.State()
	shown := &r.disk().driver
	if t := decided.premises.tier; t != nil {
		shown = &t.driver
	}
	if j, err := shown.plan(&decided, now); err == nil {
		end := j.facts.Cleanable.End
		s.CleanableUpTo, s.Reason = end.Offset, boundOf(r.log.Partition(), end).String()
		if at, ok := r.permits().NextPermit(r.permitFacts(now)); ok { // The plan has only the tombstones that are permitted already.
			j.plan.Add(schedule.DeleteHorizon, at)
		}
		s.NextPass, s.NextReason = nextPass(&j.plan, &decided.removal)
	}
	s.Release, s.Stay = r.permitState(now), r.stay(&decided, now)
	return s, true
}

// stay says why the oldest tombstone of a user's topic is still there, or returns nil.
func (r *Replica) stay(decided *decision, now time.Time) *private.TombstoneStay {
	tombstones, known := r.tombstones(decided)
	if !known || model.IsInternalTopic(r.log.Name().Topic) {
		return nil
	}
	stay := r.permits().Stay(&tombstones, r.permitFacts(now))
	if stay != nil && decided.removal.Paused {
		stay.Why, stay.UntilMs = private.StaysUntilClockIsOK, -1
	}
	return stay
}

func (r *Replica) permitFacts(now time.Time) *permit.Facts {
	return permitOwner{r}.Facts(r.c.o.Image(), now)
}

// nextPass returns the time of the next work in Unix milliseconds, and its reason. The time is -1 if only an event can cause work.
func nextPass(p *schedule.Plan, removal *coord.Decision) (atMs int64, why string) {
	switch {
	case removal.Paused:
		return -1, "untrusted clock"
	case p.Due != schedule.Nothing:
		return removal.NowMs, p.Due.String()
	case !p.NextAt.IsZero():
		return p.NextAt.UnixMilli(), p.Next.String()
	}
	return -1, schedule.Nothing.String()
}

// boundOf returns why a pass cannot go beyond the end of the cleanable part.
//
// Say that the active segment begins at offset 100, where a transaction is still open. The cleaner names the active segment, but a roll
// would not help. So the operator is told of the transaction.
func boundOf(log *partition.Partition, end cleaner.Uncleanable) cleaner.Why {
	o := log.Offsets()
	waitsForRoll := end.Why == cleaner.ActiveSegment || end.Why == cleaner.NotUploaded
	if !waitsForRoll || o.LastStable == o.HighWatermark {
		return end.Why
	}
	segmentEnd, sealed := log.NextSegment(end.Offset)
	if o.LastStable <= end.Offset || (sealed && o.LastStable < segmentEnd) {
		return cleaner.OpenTransaction
	}
	return end.Why
}

// permitState returns nil if the partition's tombstones need no permit.
func (r *Replica) permitState(now time.Time) *private.ReleaseState {
	if !r.needsPermit(r.c.o.Image()) {
		return nil
	}
	return r.permits().Describe(r.permitFacts(now), activeSegmentBase(r.log.Partition()))
}

func (r *Replica) leaderSnapshot(decided *decision) (l status.Leader, leads bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.leadsLocked() {
		return l, false
	}
	l = status.Leader{
		Partition: r.id(), Broker: r.c.o.NodeID, Facts: decided.facts, Decision: decided.removal,
		Progress: decided.progress, TierCleanUpTo: compactionOf(decided.manifest).CleanUpTo,
		MinLag: decided.premises.minLag, Summary: r.summaryLocked(),
	}
	img := r.c.o.Image()
	for _, f := range r.mu.machine.Followers() {
		broker := img.Broker(f.Replica)
		l.Followers = append(l.Followers, status.Follower{
			Report:   f,
			Down:     broker == nil || broker.Fenced,
			InSync:   slices.Contains(r.mu.state.ISR, f.Replica),
			JoinedMs: r.joinedMsLocked(f.Replica),
		})
	}
	return l, true
}

func (r *Replica) summaryLocked() status.Summary {
	d := r.disk()
	state := &d.driver.state
	s := status.Summary{
		Retained: d.inventory.retained, Surveyed: d.inventory.surveyed,
		LastPass: state.history.LastPass, Failures: state.failures, Failure: state.failure, Load: state.load(),
	}
	if t := r.tier.Load(); t != nil {
		t.addToSummaryLocked(&s)
	}
	return s
}

func (s *driverState) load() status.Load {
	return status.Load{DirtyRatio: s.dirtyRatio, PassTook: s.history.PassTook, OverdueSince: s.overdueSince}
}

// noteJoinsLocked records when replicas join the ISR. It must be called before the new state replaces the old one.
func (r *Replica) noteJoinsLocked(p *metadata.Partition) {
	if !r.compacted() || slices.Equal(p.ISR, r.mu.state.ISR) {
		return
	}
	joined := make([]int64, len(p.ISR))
	for i, id := range p.ISR {
		joined[i] = time.Now().UnixMilli()
		if slices.Contains(r.mu.state.ISR, id) {
			joined[i] = r.joinedMsLocked(id)
		}
	}
	r.disk().joinedMs = joined
}

// joinedMsLocked returns since when this broker has seen a replica in the ISR, or 0 if the topic was not compacted then.
func (r *Replica) joinedMsLocked(id int32) int64 {
	i, joined := slices.Index(r.mu.state.ISR, id), r.disk().joinedMs
	if i < 0 || i >= len(joined) {
		return 0
	}
	return joined[i]
}

// Offsets returns how far this replica has compacted, and how far all replicas have.
func (r *Replica) Offsets() (coord.Progress, coord.Limits) {
	decided := r.decideWithoutPermit(time.Now())
	return decided.progress, decided.removal.Copies
}

// LastPass returns when the last pass of this process over the disk or the tier has ended, or the zero time.
func (r *Replica) LastPass() (last time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d := r.local.Load(); d != nil {
		last = d.driver.state.history.LastPass
	}
	if t := r.tier.Load(); t != nil && t.driver.state.history.LastPass.After(last) {
		last = t.driver.state.history.LastPass
	}
	return last
}

func (c *Compactor) describedReplicas(yield func(status.Replica) bool) {
	for r := range c.compactedReplicas {
		if !yield(described{r}) {
			return
		}
	}
}

// described is a replica as package status sees it.
type described struct{ r *Replica }

func (d described) Name() model.TopicPartition { return d.r.log.Name() }
func (d described) Usable() bool               { return d.r.usable() }

func (d described) Summary() status.Summary {
	d.r.mu.Lock()
	defer d.r.mu.Unlock()
	return d.r.summaryLocked()
}

func (d described) Leader(now time.Time) (status.Leader, bool) {
	decided := d.r.decideWithoutPermit(now)
	return d.r.leaderSnapshot(&decided)
}

func (d described) DelayedPermit(now time.Time) *private.ReleaseState {
	if !d.r.permits().Waits() {
		return nil
	}
	return d.r.permitState(now)
}
