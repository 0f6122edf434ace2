package consumer

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// This file serves classic members of a consumer group. To such a member the coordinator looks like a group with another
// leader: JoinGroup reconciles it, SyncGroup returns its assignment, and Heartbeat tells it when to join again.
// All exported methods need a group that exists.

// Join handles JoinGroup. It calls reply at most once. If it does not, the operation fails with the log's error.
func (s *Groups) Join(now time.Time, c identity.Caller, req *kmsg.JoinGroupRequest, reply func(*kmsg.JoinGroupResponse)) coordinator.Result {
	g, resp := s.Table[req.Group], kmsg.NewPtrJoinGroupResponse()
	r, err := g.Change(now, func() error { return g.join(now, c, req, resp) })
	if err != nil {
		reply(kind.JoinError(coordinator.ErrorOf(err), resp.MemberID))
		return r
	}
	r.Then = func(now time.Time, err error) coordinator.Result {
		if err != nil {
			return coordinator.ReadOnly()
		}
		if m := g.Members[resp.MemberID]; m != nil && g.IsClassic(m) {
			g.RenewSession(now, m.ID)
			g.RebalanceDeadline(m).Set(now.Add(kind.Millis(m.RebalanceMs))) // for its SyncGroup
		}
		reply(resp)
		return coordinator.ReadOnly()
	}
	return r
}

func (g *group) join(now time.Time, c identity.Caller, req *kmsg.JoinGroupRequest, resp *kmsg.JoinGroupResponse) error {
	h := &modern.Heartbeat{Caller: c, MemberID: req.MemberID, InstanceID: req.InstanceID, RebalanceMs: max(req.RebalanceTimeoutMillis, 0)}
	if err := g.CheckSize(h, g.settings().MaxSize); err != nil {
		return err
	}
	protocols := kind.ProtocolsOf(req)
	if req.ProtocolType != kind.ConsumerProtocolType || g.commonProtocol(protocols) == nil || g.policyIs("disabled") && g.Members[h.MemberID] == nil {
		return kerr.InconsistentGroupProtocol
	}
	hadModernMembers := g.classicMembers < len(g.Members)
	if err := g.admitClassic(h, req.Version, resp); err != nil {
		return err
	}
	sub, ok := g.readSubscription(protocols[0].Metadata)
	if !ok {
		return kerr.InconsistentGroupProtocol
	}
	h.Rack = sub.rack
	meta := g.Updated(h)
	own := modern.Or(g.Members[h.MemberID], member{}).Details.classic
	if own == nil || own.sessionMs != req.SessionTimeoutMillis || !own.protocols.Equal(protocols) {
		own = &classicDetails{req.SessionTimeoutMillis, protocols}
	}
	meta.Details = details{subscription: subscription{names: sub.names}, classic: own}
	m := g.updateMember(now, h.MemberID, meta, sub.owned)
	g.RenewSession(now, m.ID)
	resp.MemberID, resp.Generation, resp.ProtocolType, resp.Protocol = m.ID, m.Epoch, &req.ProtocolType, &protocols[0].Name
	if hadModernMembers {
		g.maybeDowngrade(now, g.Epoch)
	}
	return nil
}

// admitClassic decides the member id of a join and stores it in h. Pending ids are not remembered, so a dynamic member may
// bring any id.
func (g *group) admitClassic(h *modern.Heartbeat, version int16, resp *kmsg.JoinGroupResponse) error {
	instance, isNew := modern.Or(h.InstanceID, ""), h.MemberID == ""
	if isNew {
		h.MemberID = g.Env.NewMemberID(cmp.Or(instance, h.Caller.ClientID))
	}
	switch {
	case !isNew && instance != "":
		_, err := g.Member(h.MemberID, h.InstanceID)
		return err
	case g.Static(instance) != nil:
		g.Replace(g.Static(instance), h.MemberID)
	case isNew && instance == "" && version >= kind.MemberIDRequiredVersion:
		resp.MemberID = h.MemberID
		return kerr.MemberIDRequired
	}
	return nil
}

// classicMember validates the sender of a SyncGroup or a Heartbeat, and renews its session.
func (g *group) classicMember(now time.Time, id string, instanceID *string, generation int32) (*member, error) {
	m, err := g.Member(id, instanceID)
	switch {
	case err != nil:
		return nil, err
	case !g.IsClassic(m):
		return nil, kerr.UnknownMemberID
	case generation != m.Epoch:
		return nil, kerr.IllegalGeneration
	}
	g.RenewSession(now, id)
	return m, nil
}

// expectJoin gives a member its rebalance timeout to join again. Further heartbeats do not extend it.
func (g *group) expectJoin(now time.Time, m *member) *kerr.Error {
	if deadline := g.RebalanceDeadline(m); !deadline.Armed() {
		deadline.Set(now.Add(kind.Millis(m.RebalanceMs)))
	}
	return kerr.RebalanceInProgress
}

// Sync handles SyncGroup. It calls reply as Join does.
func (s *Groups) Sync(now time.Time, req *kmsg.SyncGroupRequest, reply func(*kmsg.SyncGroupResponse)) coordinator.Result {
	g, resp := s.Table[req.Group], &kmsg.SyncGroupResponse{ProtocolType: req.ProtocolType, Protocol: req.Protocol}
	r, err := g.Change(now, func() error {
		m, err := g.classicMember(now, req.MemberID, req.InstanceID, req.Generation)
		switch {
		case err != nil:
			return err
		case modern.Or(req.ProtocolType, kind.ConsumerProtocolType) != kind.ConsumerProtocolType,
			req.Protocol != nil && m.Details.classic.protocols.Metadata(*req.Protocol) == nil:
			return kerr.InconsistentGroupProtocol
		case m.Epoch < g.AssignmentEpoch() && m.State != modern.MemberUnrevoked:
			return g.expectJoin(now, m)
		}
		g.RebalanceDeadline(m).Cancel()
		resp.MemberAssignment = g.encodeAssignment(m)
		return nil
	})
	if err != nil {
		resp = kind.SyncError(coordinator.ErrorOf(err))
	}
	r.Then = func(_ time.Time, err error) coordinator.Result {
		if err == nil {
			reply(resp)
		}
		return coordinator.ReadOnly()
	}
	return r
}

// Heartbeat handles a classic Heartbeat and returns the error of its response. It may write a new target (consumer.N6).
func (s *Groups) Heartbeat(now time.Time, req *kmsg.HeartbeatRequest) (r coordinator.Result, answer *kerr.Error) {
	g := s.Table[req.Group]
	r, err := g.Change(now, func() error {
		m, err := g.classicMember(now, req.MemberID, req.InstanceID, req.Generation)
		if err != nil {
			return err
		}
		if g.updateTarget(now); g.mustRejoin(m) {
			answer = g.expectJoin(now, m)
		}
		return nil
	})
	return r, cmp.Or(coordinator.ErrorOf(err), answer)
}

// mustRejoin reports whether a join would bring a classic member forward. An eager member gives up everything for each
// join, so it waits until all its missing partitions are free.
func (g *group) mustRejoin(m *member) bool {
	if m.Epoch == g.AssignmentEpoch() && m.State == modern.MemberUnreleased {
		return !slices.ContainsFunc(m.Target, func(t modern.Grant[partition]) bool { return !m.Assigned.Has(t.Unit) && !g.IsFree(m, t.Unit) })
	}
	return m.Epoch != g.AssignmentEpoch() || m.State != modern.MemberStable
}

// Leave handles LeaveGroup in the form of version 3 and later. Tools use it to remove members of either protocol, static
// ones by their instance id alone.
func (s *Groups) Leave(now time.Time, req *kmsg.LeaveGroupRequest) (coordinator.Result, *kmsg.LeaveGroupResponse) {
	g, resp := s.Table[req.Group], kmsg.NewPtrLeaveGroupResponse()
	var leaving []*member
	var cause kind.Cause
	for _, l := range req.Members {
		answer := kmsg.LeaveGroupResponseMember{MemberID: l.MemberID, InstanceID: l.InstanceID}
		if m := g.Static(modern.Or(l.InstanceID, "")); m != nil && l.MemberID == "" {
			l.MemberID = m.ID
		}
		if m, err := g.Member(l.MemberID, l.InstanceID); err != nil {
			answer.ErrorCode = coordinator.ErrorOf(err).Code
		} else {
			leaving = append(leaving, m)
			cause = m.Cause(kind.ReasonLeft)
			cause.ClientReason = l.Reason
		}
		resp.Members = append(resp.Members, answer)
	}
	lists.SortFunc(leaving, func(a, b *member) int { return strings.Compare(a.ID, b.ID) })
	r, _ := g.Change(now, func() error {
		if len(leaving) > 0 {
			leaving = slices.Compact(leaving)
			cause.Others = len(leaving) - 1
			g.SetCause(cause)
			g.Remove(now, leaving...)
		}
		return nil
	})
	return r, resp
}
