package classic

import (
	"bytes"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// Sync handles a SyncGroup request. It calls reply exactly once (classic.G2): at once, or when the leader's assignment is committed
// (classic.G3) or has failed. It keeps parts of the request.
func (s *Groups) Sync(now time.Time, req *kmsg.SyncGroupRequest, reply func(*kmsg.SyncGroupResponse)) coordinator.Result {
	g := s.Table[req.Group]
	if err := validateSync(g, req); err != nil {
		reply(kind.SyncError(err))
		return coordinator.ReadOnly()
	}
	m := g.byID[req.MemberID]
	s.markSynced(g, m)
	if g.state == Stable {
		return s.replyOnceCommitted(g, g.syncResponse(m), reply)
	}
	m.answerSync(kind.SyncError(kerr.RebalanceInProgress)) // The member has given up on its earlier request.
	m.sync = reply
	if m.id != g.leader || g.assigned == g.generation {
		return coordinator.ReadOnly() // The assignment has yet to arrive or to be committed.
	}
	return s.assign(now, g, req)
}

// replyOnceCommitted waits only just after a load or a conversion. A load reads to the end of the log, so a stable group may have an assignment that the
// previous coordinator has not committed, and that the next one would lack.
func (s *Groups) replyOnceCommitted(g *group, resp *kmsg.SyncGroupResponse, reply func(*kmsg.SyncGroupResponse)) coordinator.Result {
	if g.replayedEnd <= s.env.HighWatermark() {
		reply(resp)
		return coordinator.ReadOnly()
	}
	return coordinator.Result{Then: func(_ time.Time, err error) coordinator.Result {
		if err != nil {
			resp = kind.SyncError(coordinator.ErrorOf(err))
		}
		reply(resp)
		return coordinator.ReadOnly()
	}}
}

func validateSync(g *group, req *kmsg.SyncGroupRequest) *kerr.Error {
	if g == nil || g.state == Empty {
		return kerr.UnknownMemberID
	}
	if err := g.validateMember(req.MemberID, req.InstanceID); err != nil {
		return err
	}
	otherProtocol := req.Protocol != nil && g.protocol != nil && *req.Protocol != *g.protocol
	switch {
	case req.Generation != g.generation:
		return kerr.IllegalGeneration
	case otherProtocol && g.converted: // The consumer group has told each member the protocol that it prefers.
		return kerr.RebalanceInProgress
	case otherProtocol, req.ProtocolType != nil && *req.ProtocolType != g.protocolType:
		return kerr.InconsistentGroupProtocol
	case g.state == PreparingRebalance:
		return kerr.RebalanceInProgress
	}
	return nil
}

// assign writes the leader's assignment. Members that it omits get an empty one. A generation has only one assignment: if a
// retry could write another, the next coordinator would hand that one to late members.
func (s *Groups) assign(now time.Time, g *group, req *kmsg.SyncGroupRequest) coordinator.Result {
	g.assigned = g.generation
	parts, size := make(map[string][]byte, len(g.members)), 0
	for _, a := range req.GroupAssignment {
		if g.byID[a.MemberID] != nil {
			size += len(a.MemberAssignment)
			parts[a.MemberID] = bytes.Clone(a.MemberAssignment) // The original would keep the whole request in memory.
		}
	}
	if size > max(g.assignmentBytes, len(g.members)*kind.OrdinaryMemberBytes) && s.env.CheckRoom(g.id, true) != nil {
		s.resetAssignments(now, g, kerr.GroupMaxSizeReached)
		return s.prepareRebalance(now, g, kind.Cause{Reason: "the coordinator has no room for the assignment"})
	}
	assigned := g.snapshot()
	for i, m := range g.members {
		assigned.Members[i].Assignment = parts[m.id]
	}
	return s.persist(g, assigned, func(now time.Time, err error) coordinator.Result {
		if g.state != CompletingRebalance || g.generation != req.Generation {
			return coordinator.ReadOnly() // Another rebalance has begun and has answered the parked syncs.
		}
		if err != nil {
			s.resetAssignments(now, g, coordinator.ErrorOf(err))
			return s.prepareRebalance(now, g, s.explainUnwritten(g, err))
		}
		for _, m := range g.members {
			m.assignment = parts[m.id]
		}
		g.assignmentBytes = size
		s.recount(g)
		s.transitionTo(now, g, Stable)
		s.stats.Rebalances.Add(1)
		for _, m := range g.members {
			if m.answerSync(g.syncResponse(m)) {
				m.renewSession(now)
			}
		}
		return coordinator.ReadOnly()
	})
}

// explainUnwritten returns the cause of the rebalance after a failed write. A record that is too large fails in every generation, and
// the members only get UNKNOWN_SERVER_ERROR, as from Kafka. So the log and the group's history have to give the remedy.
func (s *Groups) explainUnwritten(g *group, err error) kind.Cause {
	if !errors.Is(err, kerr.MessageTooLarge) {
		return kind.Cause{Reason: "the assignment could not be written: " + coordinator.ErrorOf(err).Message}
	}
	const reason = "the group's subscriptions and assignments do not fit into one record: " +
		"raise max.message.bytes of " + model.GroupMetadataTopic + ", or give the consumers group.protocol=consumer"
	s.env.Logger.Warn(reason, zap.String("group", g.id), zap.Int("members", len(g.members)), zap.Error(err))
	return kind.Cause{Reason: reason}
}

func (g *group) syncResponse(m *member) *kmsg.SyncGroupResponse {
	r := kmsg.NewPtrSyncGroupResponse()
	protocolType := g.protocolType
	r.ProtocolType, r.Protocol, r.MemberAssignment = &protocolType, g.protocol, m.assignment
	if r.MemberAssignment == nil {
		r.MemberAssignment = []byte{}
	}
	return r
}

// Heartbeat handles a Heartbeat request and returns the error of its response.
func (s *Groups) Heartbeat(now time.Time, req *kmsg.HeartbeatRequest) (coordinator.Result, *kerr.Error) {
	err := s.heartbeat(now, req)
	if g := s.Table[req.Group]; err == nil && s.topicsChanged(g) {
		return s.prepareRebalance(now, g, kind.Cause{Reason: kind.ReasonTopics}), kerr.RebalanceInProgress
	}
	return coordinator.ReadOnly(), err
}

func (s *Groups) heartbeat(now time.Time, req *kmsg.HeartbeatRequest) *kerr.Error {
	g := s.Table[req.Group]
	if g == nil {
		return kerr.UnknownMemberID
	}
	if err := g.validateMember(req.MemberID, req.InstanceID); err != nil {
		return err
	}
	if req.Generation != g.generation {
		return kerr.IllegalGeneration
	}
	g.byID[req.MemberID].renewSession(now)
	if g.state == PreparingRebalance {
		return kerr.RebalanceInProgress
	}
	return nil
}
