package quorum

import (
	"bytes"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// A member may restart with less log than it has acknowledged: its disk was replaced in a static quorum, or lost synced data. The
// leader sends only entries after the acknowledged index, and raft probes a member's log only at the start of a term. So the
// member reports the loss and ignores this leader. The leader then transfers leadership, or loses its majority and is elected
// again.
//
// Until the member has caught up, its vote could elect a candidate that lacks committed entries. So it refuses candidates whose
// log ends before the commit index that it knows, and it does not campaign.

// lostLog is the context of the heartbeat response by which a member reports that it has lost entries.
var lostLog = []byte("lost log")

// safeToStep reports whether raft may see a message, given that this member may have lost entries.
func (q *Quorum) safeToStep(m *pb.Message) bool {
	l := &q.loop
	switch m.GetType() {
	case pb.MsgHeartbeat:
		if m.GetTerm() < l.hard.GetTerm() {
			return true // raft's answer deposes the sender, which would otherwise pass its leadership between two such members for ever
		}
		if commit, last := m.GetCommit(), l.storage.last(); commit > last { // the leader names nothing that was not confirmed
			q.reportLoss(m, last)
		}
	case pb.MsgApp, pb.MsgSnap:
	case pb.MsgVote, pb.MsgPreVote:
		return m.GetIndex() >= l.knownCommit && l.roll.mayVoteFor(m)
	default:
		return true
	}
	l.knownCommit = max(l.knownCommit, m.GetCommit())
	return m.GetTerm() != l.ignoredTerm
}

// reportLoss tells the leader that it is mistaken about this member's log.
func (q *Quorum) reportLoss(m *pb.Message, last uint64) {
	l := &q.loop
	if m.GetTerm() > l.ignoredTerm {
		l.ignoredTerm = m.GetTerm()
		q.log.Error("this controller has lost a part of the metadata log: the disk was replaced, or has lost what was synced. It gets everything anew "+
			"from the next leader", zap.Int32("leader", nodeOf(m.GetFrom())), zap.Uint64("had", m.GetCommit()), zap.Uint64("has", last))
	}
	q.send(&pb.Message{
		Type: pb.MsgHeartbeatResp.Enum(), From: new(uint64(q.self)), To: new(m.GetFrom()), Term: new(m.GetTerm()), Context: lostLog,
	})
}

// handleLossReport reports whether a message is a loss report. A leader that receives one transfers leadership.
func (q *Quorum) handleLossReport(m *pb.Message) bool {
	if m.GetType() != pb.MsgHeartbeatResp || !bytes.Equal(m.GetContext(), lostLog) {
		return false
	}
	if l := &q.loop; l.soft.RaftState == raft.StateLeader && m.GetTerm() == l.hard.GetTerm() {
		q.log.Warn("a controller has lost its metadata log: another one has to lead so that it gets everything anew", zap.Int32("controller", nodeOf(m.GetFrom())))
		q.transferLeadership(m.GetFrom())
	}
	return true
}

// dropUnsafeCampaign drops the vote requests of a member that lacks committed entries.
func (q *Quorum) dropUnsafeCampaign(messages []*pb.Message) []*pb.Message {
	l := &q.loop
	if l.storage.last() >= l.knownCommit && !l.roll.waiting && l.storage.end().compare(l.roll.newest) >= 0 {
		return messages
	}
	return slices.DeleteFunc(slices.Clone(messages), func(m *pb.Message) bool {
		return m.GetType() == pb.MsgVote || m.GetType() == pb.MsgPreVote
	})
}
