package quorum

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

// followerContact remembers when a follower was last seen.
type followerContact struct {
	last time.Time
	// match is the follower's match index. caughtUp is when that last reached the end of the leader's log.
	match    uint64
	caughtUp time.Time
}

// Step takes a message from another node. It never blocks: when the loop is behind, the message is dropped, as on a
// lossy network. The message belongs to the quorum afterwards.
func (q *Quorum) Step(m *pb.Message) { _ = q.inbox.TryPut(m) }

// step runs in the loop.
func (q *Quorum) step(m *pb.Message) {
	if m.GetTo() != uint64(q.self) {
		// This includes messages for a log that this node has lost. They keep coming until that member is removed.
		q.log.Debug("dropped a metadata quorum message for another member", zap.Uint64("to", m.GetTo()))
		return
	}
	if q.isStranger(m) || q.isForeign(m) || q.hasDiverged(m) || q.handleRollCall(m) {
		return
	}
	if s := m.GetSnapshot(); m.GetType() == pb.MsgSnap {
		// Checked here so that a damaged one costs a message and not this node.
		if _, err := decodeSnapshot(s.GetData()); err != nil {
			q.log.Warn("dropped a damaged snapshot of the cluster metadata", zap.Int32("from", nodeOf(m.GetFrom())), zap.Error(err))
			return
		}
	}
	if q.handleLossReport(m) || !q.safeToStep(m) {
		return
	}
	err := q.loop.node.Step(m)
	if err != nil && !errors.Is(err, raft.ErrProposalDropped) && !errors.Is(err, raft.ErrStepPeerNotFound) {
		q.log.Warn("refused a metadata quorum message", zap.Int32("from", nodeOf(m.GetFrom())), zap.Error(err))
		return
	}
	if q.loop.soft.RaftState == raft.StateLeader {
		if raft.IsResponseMsg(m.GetType()) {
			q.trackFollower(m)
		}
	} else if m.GetFrom() == q.loop.soft.Lead {
		q.loop.before = Predecessor{ID: nodeOf(m.GetFrom()), Heard: time.Now()}
	}
}

func (q *Quorum) trackFollower(m *pb.Message) {
	l, from := &q.loop, m.GetFrom()
	if l.heard == nil {
		l.heard = map[uint64]*followerContact{}
	}
	h := l.heard[from]
	if h == nil {
		h = &followerContact{}
		l.heard[from] = h
	}
	h.last = time.Now()
	if m.GetType() == pb.MsgAppResp && !m.GetReject() {
		h.match = m.GetIndex()
	}
	if h.match >= l.storage.last() {
		h.caughtUp = h.last
	}
}

// ReportUnreachable tells raft that messages to a member are being lost, so that it stops sending ahead.
func (q *Quorum) ReportUnreachable(to model.MemberID) {
	q.post(func() { q.loop.node.ReportUnreachable(uint64(to)) })
}

// ReportSnapshot tells raft whether a MsgSnap arrived.
func (q *Quorum) ReportSnapshot(to model.MemberID, ok bool) {
	q.post(func() { q.loop.node.ReportSnapshot(uint64(to), snapshotStatus(ok)) })
}

func snapshotStatus(ok bool) raft.SnapshotStatus {
	if ok {
		return raft.SnapshotFinish
	}
	return raft.SnapshotFailure
}

// Resign asks the member that has the most of the log to lead instead of this one, if this one leads. It returns at once;
// until another one leads, proposals are refused.
func (q *Quorum) Resign(ctx context.Context) error {
	return q.call(ctx, func() { q.transferLeadership(raft.None) })
}

// ResignTo is Resign with a chosen successor.
func (q *Quorum) ResignTo(ctx context.Context, voter model.MemberID) error {
	return q.call(ctx, func() {
		if q.loop.soft.RaftState == raft.StateLeader {
			q.loop.node.TransferLeader(uint64(voter))
		}
	})
}

// transferLeadership transfers leadership to the most up-to-date active voter other than except.
func (q *Quorum) transferLeadership(except uint64) {
	l := &q.loop
	if l.soft.RaftState != raft.StateLeader {
		return
	}
	var transferee, match uint64
	for id, p := range l.node.Status().Progress {
		if id == uint64(q.self) || id == except || p.IsLearner || !p.RecentActive {
			continue
		}
		if transferee == raft.None || p.Match > match || (p.Match == match && q.precedes(id, transferee)) {
			transferee, match = id, p.Match
		}
	}
	if transferee != raft.None {
		l.node.TransferLeader(transferee)
	}
}

// precedes orders voters with equal logs, because the order of a map must decide nothing. Demoted nodes come last.
func (q *Quorum) precedes(a, b uint64) bool {
	img := q.Image()
	if img.Demoted(nodeOf(a)) != img.Demoted(nodeOf(b)) {
		return img.Demoted(nodeOf(b))
	}
	return a < b
}

// Replica is one member of the quorum as its leader sees it.
type Replica struct {
	ID int32
	// Member is its id in the quorum; zero for a node that only reads the log.
	Member model.MemberID
	// LogEndOffset is the offset after the last entry that the member is known to have, -1 if unknown.
	LogEndOffset int64
	// LastFetch is the time of its last message, LastCaughtUp when it last had the whole log. Zero means never.
	LastFetch, LastCaughtUp time.Time
}

// Description answers DescribeQuorum.
type Description struct {
	Leadership
	// HighWatermark is the offset behind the last committed entry.
	HighWatermark     int64
	Voters, Observers []Replica
}

// Describe returns the state of the quorum. Only the leader knows the progress of other members.
func (q *Quorum) Describe(ctx context.Context) (Description, error) {
	var d Description
	err := q.call(ctx, func() { d = q.describe() })
	return d, err
}

func (q *Quorum) describe() Description {
	l := &q.loop
	d := Description{Leadership: *q.leader.Load(), HighWatermark: int64(l.hard.GetCommit()) + 1}
	status := l.node.Status()
	now := time.Now()
	replica := func(id uint64) Replica {
		r := Replica{ID: nodeOf(id), Member: model.MemberID(id), LogEndOffset: model.NoOffset}
		if id == uint64(q.self) {
			r.LogEndOffset = int64(l.storage.last()) + 1
			r.LastFetch, r.LastCaughtUp = now, now
			return r
		}
		if pr, ok := status.Progress[id]; ok && pr.Match > 0 {
			r.LogEndOffset = int64(pr.Match) + 1
		}
		if h := l.heard[id]; h != nil {
			r.LastFetch, r.LastCaughtUp = h.last, h.caughtUp
		}
		return r
	}
	for _, id := range l.conf.GetVoters() {
		d.Voters = append(d.Voters, replica(id))
	}
	for _, id := range l.conf.GetLearners() {
		d.Observers = append(d.Observers, replica(id))
	}
	for id, o := range l.observers {
		if now.Sub(o.last) <= observerSession {
			d.Observers = append(d.Observers, Replica{ID: id, LogEndOffset: o.end, LastFetch: o.last, LastCaughtUp: o.caughtUp})
		}
	}
	byID := func(a, b Replica) int { return cmp.Compare(a.ID, b.ID) }
	lists.SortFunc(d.Voters, byID)
	lists.SortFunc(d.Observers, byID)
	return d
}
