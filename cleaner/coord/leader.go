package coord

import "slices"

// Replica identifies one copy of a partition's log. The controller gives a broker a new incarnation whenever its copy has to begin
// again, as after the loss of a disk, or when the broker is added to the assignment.
//
// The broker's id alone would not do (R6). Say that broker 3 has reported 200 and then loses its disk. It copies the log again from a
// leader that has not compacted yet, and so has k=old at offset 40 once more. If its report still counted, the tombstone at 150 could go
// before broker 3 has got that far.
type Replica struct {
	ID          int32
	Incarnation int64
}

// follower is what a leader has heard from one replica in the present epoch.
type follower struct {
	Replica
	// heard is set by its first report. progress and overdue are the highest that it has reported.
	heard    bool
	progress Progress
	overdue  int64
	// knows is what its newest process has confirmed. The leader sends a request while that is out of date.
	knows knowledge
}

// knowledge is what one process of a follower has learned from the leader's requests.
type knowledge struct {
	brokerEpoch int64
	limits      Limits
	wanted      int64
}

func (f *follower) hasIncarnation(incarnation int64) bool {
	return f.Incarnation == incarnation // mutant: R6
}

// find returns the index of a broker in followers, or -1. A follower's list is empty.
func (m *Machine) find(id int32) int {
	return slices.IndexFunc(m.followers, func(f follower) bool { return f.ID == id })
}

// BecomeLeader makes this replica the leader in an epoch, or updates a leader's assignment. others are all assigned replicas except
// this one, whether they are running or not. It reports whether the limits have moved.
//
// A replica that has left the assignment stops counting at once, which can raise the limits. One that has joined it, or has a new
// incarnation, keeps them where they are until it has reported. The caller must not let that replica fetch before this call.
func (m *Machine) BecomeLeader(epoch int32, incarnation, logEnd int64, others []Replica) (moved bool) {
	if epoch != m.epoch || !m.leading {
		m.enterEpoch(epoch, incarnation, logEnd)
	}
	m.leading = true
	if m.distrustsLimits { // DistrustLimits gives the reason.
		m.limits = m.limits.lowered(m.own.asLimits())
	}
	m.followers = reassigned(m.followers, others)
	return m.raiseLimits()
}

// reassigned returns the followers of a new assignment. Only those that are still the same copy keep their reports.
func reassigned(before []follower, replicas []Replica) []follower {
	after := make([]follower, len(replicas))
	for i, r := range replicas {
		after[i] = follower{Replica: r}
		same := slices.IndexFunc(before, func(f follower) bool { return f.ID == r.ID && f.hasIncarnation(r.Incarnation) })
		if same >= 0 {
			after[i] = before[same]
		}
	}
	return after
}

// HandleReport records the report of a broker. It reports whether the limits have moved.
func (m *Machine) HandleReport(id int32, r Report) (moved bool) {
	i := m.find(id)
	if i < 0 {
		return false
	}
	// The follower may have truncated its log since that epoch, and have other records below the reported offsets now (R2).
	if r.LeaderEpoch != m.epoch { // mutant: R2
		return false
	}
	f := &m.followers[i]
	if !f.hasIncarnation(r.Incarnation) { // The report describes a log that is gone; see Replica.
		return false
	}
	// Reports can overtake each other, so a lower offset is taken for an earlier one.
	f.heard = true
	f.progress = f.progress.raised(r.Progress)
	f.overdue = max(f.overdue, r.Overdue)
	f.knows = f.knows.after(r)
	return m.raiseLimits()
}

// after returns what a follower knows once a report has arrived.
func (k knowledge) after(r Report) knowledge {
	switch {
	case r.BrokerEpoch > k.brokerEpoch: // It has restarted, and has forgotten what its former process knew.
		return knowledge{brokerEpoch: r.BrokerEpoch, limits: r.Limits, wanted: r.Wanted}
	case r.BrokerEpoch == k.brokerEpoch:
		return knowledge{brokerEpoch: k.brokerEpoch, limits: k.limits.raised(r.Limits), wanted: max(k.wanted, r.Wanted)}
	}
	return k // The report of a former process with the same log has arrived late.
}

// raiseLimits raises the limits to the lowest progress of all replicas, as far as the metadata have recorded it. It never lowers them.
func (m *Machine) raiseLimits() (moved bool) {
	lowest, known := m.lowestProgress()
	if !known {
		return false
	}
	before := m.limits
	m.limits = m.limits.raised(m.recorded.bound(lowest))
	return m.limits != before
}

// lowestProgress returns how far all replicas have compacted. That is not known until each has reported in this epoch (R1).
//
// It waits for replicas that are down or out of sync too, because those are the ones that miss tombstones. Say that brokers 1 and 2 have
// compacted up to 200, and broker 3 has been down since offset 120. Then the limits stay where they were, and so does the tombstone at
// 150, until broker 3 has returned and compacted, or has left the assignment.
func (m *Machine) lowestProgress() (lowest Limits, known bool) {
	lowest = m.own.asLimits()
	for i := range m.followers {
		f := &m.followers[i]
		if !f.heard {
			return Limits{}, false // mutant: ignore-silent-replica
		}
		lowest = lowest.lowered(f.progress.asLimits())
	}
	return lowest, true
}

// PendingRequest returns the request for a follower. It is due if the follower has not reported in this epoch, lacks the present limits,
// or does not know how far it has to compact. A follower that is only behind is not asked, because it reports after its next pass.
func (m *Machine) PendingRequest(id int32) (r Request, due bool) {
	i := m.find(id)
	if i < 0 {
		return Request{}, false
	}
	f := &m.followers[i]
	r.Question, due = m.PendingQuestion(id)
	r.Wanted = m.Wanted()
	lacksWanted := r.Wanted > max(f.progress.CleanUpTo, f.knows.wanted)
	return r, due || lacksWanted
}

// PendingQuestion is PendingRequest without Request.Wanted. A caller that sends only questions never makes a follower compact.
func (m *Machine) PendingQuestion(id int32) (q Question, due bool) {
	i := m.find(id)
	if i < 0 {
		return Question{}, false
	}
	f := &m.followers[i]
	return Question{LeaderEpoch: m.epoch, Limits: m.limits}, !f.heard || !f.knows.limits.reach(m.limits)
}

// RepeatQuestion makes the request for a follower due until it reports again.
func (m *Machine) RepeatQuestion(id int32) {
	if i := m.find(id); i >= 0 {
		m.followers[i].knows.limits = Limits{-1, -1}
	}
}

// FollowerProgress is the leader's view of one follower.
type FollowerProgress struct {
	// Replica is the broker id. Reported is false until it has reported in this leader epoch.
	Replica  int32
	Reported bool
	Progress
}

func (f *follower) view() FollowerProgress {
	return FollowerProgress{Replica: f.ID, Reported: f.heard, Progress: f.progress}
}

// Followers returns the leader's view of the other replicas. It is empty on a follower.
func (m *Machine) Followers() []FollowerProgress {
	views := make([]FollowerProgress, len(m.followers))
	for i := range m.followers {
		views[i] = m.followers[i].view()
	}
	return views
}

// BlockedBy returns the follower that is furthest behind, for descriptions and warnings. It returns false on a follower, and if the limits
// wait only for the leader's own cleaner.
func (m *Machine) BlockedBy() (FollowerProgress, bool) {
	if len(m.followers) == 0 {
		return FollowerProgress{}, false
	}
	slowest := &m.followers[0]
	for i := range m.followers {
		if f := &m.followers[i]; f.isBehind(slowest) {
			slowest = f
		}
	}
	if slowest.heard && slowest.progress.asLimits().reach(m.own.asLimits()) {
		return FollowerProgress{}, false
	}
	return slowest.view(), true
}

// isBehind counts a silent follower as further behind than any that has reported.
func (f *follower) isBehind(other *follower) bool {
	if f.heard != other.heard {
		return other.heard
	}
	return f.progress.CleanUpTo+f.progress.TxnFreeUpTo < other.progress.CleanUpTo+other.progress.TxnFreeUpTo
}
