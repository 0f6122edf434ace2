package consumer

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// Heartbeat is a valid ConsumerGroupHeartbeat request.
type Heartbeat struct {
	modern.Heartbeat
	req   *kmsg.ConsumerGroupHeartbeatRequest
	names modern.NameSet
	// owned is nil if the request does not list the member's partitions.
	owned []partition
}

// NewHeartbeat validates and prepares a request. It needs no shard (consumer.N8). Errors wrap a *kerr.Error.
func NewHeartbeat(cfg *config.Config, caller identity.Caller, req *kmsg.ConsumerGroupHeartbeatRequest) (*Heartbeat, error) {
	h := &Heartbeat{req: req, names: modern.NewNameSet(req.SubscribedTopicNames), Heartbeat: modern.Heartbeat{Caller: caller, Group: req.Group,
		MemberID: req.MemberID, Epoch: req.MemberEpoch, InstanceID: req.InstanceID, Rack: req.RackID, RebalanceMs: req.RebalanceTimeoutMillis}}
	switch err, joins := h.Validate(), h.Epoch == modern.JoinEpoch; {
	case err != nil:
		return nil, err
	case joins && (req.Topics == nil || len(req.Topics) > 0):
		return nil, coordinator.Refuse(kerr.InvalidRequest, "TopicPartitions must be empty when (re-)joining.")
	case joins && req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		return nil, coordinator.Refuse(kerr.InvalidRequest, "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	}
	if name := req.ServerAssignor; name != nil {
		if known := config.AssignorNames(cfg.ConsumerGroups.Assignors); !slices.Contains(known, *name) {
			return nil, coordinator.Refuse(kerr.UnsupportedAssignor, "ServerAssignor %.200s is not supported. Supported assignors: %s.", *name, strings.Join(known, ", "))
		}
	}
	if req.Topics != nil {
		h.owned = []partition{}
	}
	for _, t := range req.Topics {
		h.owned = appendPartitions(h.owned, t.TopicID, t.Partitions)
	}
	return h, validateRegex(modern.Or(req.SubscribedTopicRegex, ""))
}

func appendPartitions(list []partition, topic model.UUID, indexes []int32) []partition {
	for _, index := range indexes {
		list = append(list, joinPartition(topic, index))
	}
	return list
}

// isFull reports whether the request repeats everything. A client sends such a request when it joins or has missed an answer.
func (h *Heartbeat) isFull() bool {
	return h.RebalanceMs >= 0 && h.owned != nil && (h.req.SubscribedTopicNames != nil || h.req.SubscribedTopicRegex != nil)
}

// Answer is the outcome of a heartbeat.
type Answer struct {
	Response *kmsg.ConsumerGroupHeartbeatResponse
	// Resolution is nil unless the caller must resolve regular expressions.
	Resolution *Resolution
}

// ConsumerGroupHeartbeat handles a request. It creates a group that does not exist. previous is the classic group
// that has the id now and is to be converted, or nil.
func (s *Groups) ConsumerGroupHeartbeat(now time.Time, h *Heartbeat, previous *kind.ClassicGroup) (coordinator.Result, Answer, error) {
	g := s.Table[h.Group]
	if g == nil {
		g = newGroup(s.Host, h.Group)
	}
	a := Answer{Response: &kmsg.ConsumerGroupHeartbeatResponse{MemberID: &h.MemberID, MemberEpoch: h.Epoch}}
	r, err := g.Change(now, func() error {
		if h.Epoch < 0 {
			return g.Leave(now, &h.Heartbeat)
		}
		if previous != nil {
			delete(previous.Deadlines, h.MemberID) // The sender is alive.
			if err := g.upgrade(previous); err != nil {
				return err
			}
		}
		return g.heartbeat(now, h, &a)
	})
	r.SkipLeaderCheck = err == nil && r.SkipCommitWait && a.Response.Assignment == nil // An answer without news needs no leadership check.
	return r, a, err
}

func (g *group) heartbeat(now time.Time, h *Heartbeat, a *Answer) error {
	settings := g.settings()
	if err := g.CheckSize(&h.Heartbeat, settings.MaxSize); err != nil {
		return err
	}
	if err := g.checkMatchesFit(now, h); err != nil {
		return err
	}
	if err := g.Admit(now, &h.Heartbeat, h.owned); err != nil {
		return err
	}
	var before assignment
	if m := g.Members[h.MemberID]; m != nil {
		before = m.Assigned
	}
	meta := g.Updated(&h.Heartbeat)
	d := &meta.Details
	d.classic, d.regex, d.assignor = nil, modern.Or(h.req.SubscribedTopicRegex, d.regex), modern.Or(h.req.ServerAssignor, d.assignor)
	if h.req.SubscribedTopicNames != nil {
		d.names = h.names
	}
	m, resp := g.updateMember(now, h.MemberID, meta, h.owned), a.Response
	resp.MemberEpoch, resp.HeartbeatIntervalMillis = m.Epoch, int32(settings.HeartbeatInterval.Milliseconds())
	if h.isFull() || g.IsChanging() && !m.Assigned.SameUnits(before) {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for _, run := range modern.Runs(m.Assigned, splitPartition) {
			resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: run.Key, Partitions: run.Partitions})
		}
	}
	if d.regex != "" { // Other members may lack the right to describe the matching topics.
		a.Resolution = g.startResolution(now, settings.RegexRefreshInterval)
	}
	return nil
}
