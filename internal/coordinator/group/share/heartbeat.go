package share

import (
	"cmp"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/assignor"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

// Heartbeat is a valid ShareGroupHeartbeat request.
type Heartbeat struct {
	modern.Heartbeat
	// names is nil if the subscription is unchanged.
	names *modern.NameSet
}

// NewHeartbeat validates and prepares a request. It needs no shard. Errors wrap a *kerr.Error.
func NewHeartbeat(caller identity.Caller, req *kmsg.ShareGroupHeartbeatRequest) (*Heartbeat, error) {
	h := &Heartbeat{Heartbeat: modern.Heartbeat{Caller: caller, Group: req.GroupID, MemberID: req.MemberID, Epoch: req.MemberEpoch, Rack: req.RackID}}
	switch {
	case h.Epoch < modern.LeaveEpoch:
		return nil, coordinator.Refuse(kerr.InvalidRequest, "MemberEpoch is invalid.")
	case h.Epoch == modern.JoinEpoch && len(req.SubscribedTopicNames) == 0:
		return nil, coordinator.Refuse(kerr.InvalidRequest, "SubscribedTopicNames must be set in first request.")
	case req.SubscribedTopicNames != nil:
		h.names = new(modern.NewNameSet(req.SubscribedTopicNames))
	}
	return h, h.Validate()
}

// Heartbeat handles a request and fills in the response. It creates a group that does not exist. The job may be nil.
func (s *Groups) Heartbeat(now time.Time, h *Heartbeat, resp *kmsg.ShareGroupHeartbeatResponse) (r coordinator.Result, job *Job, err error) {
	g := s.findOrNew(h.Group)
	resp.MemberID, resp.MemberEpoch = &h.MemberID, h.Epoch
	r, err = g.Change(now, func() (err error) {
		if h.Epoch == modern.LeaveEpoch {
			return g.Leave(now, &h.Heartbeat)
		}
		job, err = g.heartbeat(now, h, resp, !s.isBusy(now, g.ID) && !now.Before(g.retryAt))
		return err
	})
	r.SkipLeaderCheck = err == nil && r.SkipCommitWait && resp.Assignment == nil // An answer without news needs no leadership check.
	return s.begin(now, r, job, err)
}

func (g *group) heartbeat(now time.Time, h *Heartbeat, resp *kmsg.ShareGroupHeartbeatResponse, mayInitialize bool) (*Job, error) {
	settings, ownsNothing := g.settings(), []unit{} // A member that owns nothing has nothing to revoke.
	if err := cmp.Or(g.CheckSize(&h.Heartbeat, settings.MaxSize), g.Admit(now, &h.Heartbeat, ownsNothing)); err != nil {
		return nil, err
	}
	meta := g.Updated(&h.Heartbeat)
	resubscribed := h.names != nil && *h.names != modern.Or(g.Members[h.MemberID], member{}).Details
	meta.Details = modern.Or(h.names, meta.Details)
	m := g.SetMetadata(h.MemberID, meta)

	var job *Job
	topicsChanged := resubscribed
	if resubscribed || g.checkedAt != g.TopicsVersion {
		missing := g.uninitialized()
		initializes := len(missing) > 0 && mayInitialize
		topicsChanged = resubscribed || g.hashTopics() != g.topicsHash
		switch {
		case topicsChanged:
			g.BumpEpoch()
		case initializes:
			g.bumpEpochForRetry()
		}
		if initializes {
			job = g.initialize(missing)
		} else if len(missing) == 0 && !g.IsChanging() {
			g.checkedAt = g.TopicsVersion
		}
	}
	if g.needsTarget() && g.AssignmentIsDue(now, settings.AssignmentInterval) {
		g.assign(now)
	}
	before, missedAnswer := m.Assigned, h.Epoch != m.Epoch
	g.Reconcile(m, ownsNothing, topicsChanged)
	resp.MemberEpoch, resp.HeartbeatIntervalMillis = m.Epoch, int32(settings.HeartbeatInterval.Milliseconds())
	if h.names != nil || missedAnswer || g.IsChanging() && !m.Assigned.SameUnits(before) {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, run := range modern.Runs(m.Assigned, splitUnit) {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: run.Key, Partitions: run.Partitions})
		}
	}
	return job, nil
}

// needsTarget reports whether the input of the assignor has changed since its last run (group/share.H16).
func (g *group) needsTarget() bool { return g.Epoch > g.AssignmentEpoch() && g.Epoch != g.retryEpoch }

// bumpEpochForRetry starts a group epoch that only fences an earlier initialization (group/share.H15).
func (g *group) bumpEpochForRetry() {
	targetIsCurrent := !g.needsTarget()
	g.BumpEpoch()
	if targetIsCurrent {
		g.retryEpoch = g.Epoch
	}
}

// uninitialized returns the subscribed partitions without state. A new partition of a known topic starts at offset 0, whatever
// share.auto.offset.reset says, or the records from before the group noticed it would be skipped.
func (g *group) uninitialized() (entries []sharestate.Entry) {
	for _, name := range lists.SortedKeys(g.topics) {
		t := g.Env.Image().Topic(name)
		if t == nil {
			continue
		}
		known, start := g.states[t.ID].initialized, model.NoOffset
		if len(known) > 0 {
			start = 0
		}
		for i := range int32(len(t.Partitions)) {
			if !contains(known, i) {
				entries = append(entries, NewEntry(t.ID, i, start))
			}
		}
	}
	return entries
}

// assignable returns the topics that exist, each up to its first partition without state (group/share.H13).
func (g *group) assignable(names []string) (topics []assignor.Topic) {
	for _, name := range names {
		if t := g.Env.Image().Topic(name); t != nil {
			known := g.states[t.ID].initialized
			if n := sort.Search(len(known), func(i int) bool { return int(known[i]) != i }); n > 0 {
				topics = append(topics, assignor.Topic{ID: t.ID, Partitions: int32(n)})
			}
		}
	}
	return topics
}

func (g *group) assign(now time.Time) {
	members, in, indexOf := g.SortedMembers(), &assignor.Group{}, map[modern.NameSet]int{}
	for _, m := range members {
		if _, known := indexOf[m.Details]; !known {
			indexOf[m.Details] = len(in.Subscriptions)
			in.Subscriptions = append(in.Subscriptions, g.assignable(g.names[m.Details].List))
		}
		in.Members = append(in.Members, assignor.Member{Subscription: indexOf[m.Details], Previous: m.Target.Units()})
	}
	g.Assign(now, members, assignor.Simple(in))
}
