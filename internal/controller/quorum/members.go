package quorum

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Role is what a member of the quorum does.
type Role int8

// The roles of a member.
const (
	// Gone members get nothing any more.
	Gone Role = iota
	// Follower members get the log and do not vote.
	Follower
	// Voter members vote and may lead.
	Voter
)

// Change gives one member another role.
type Change struct {
	Member model.MemberID
	To     Role
}

// ErrChanging refuses a membership change while another one is uncommitted. Nothing was written.
var ErrChanging = errors.New("another change of the members of the metadata quorum is in progress")

// SubmitChange is Submit for a batch that takes effect together with a change of the members: both or neither. The batch may
// be empty.
func (q *Quorum) SubmitChange(ctx context.Context, turn Turn, change Change, records []metadata.Record, done func(offset int64, err error)) error {
	kind := map[Role]pb.ConfChangeType{Gone: pb.ConfChangeRemoveNode, Follower: pb.ConfChangeAddLearnerNode, Voter: pb.ConfChangeAddNode}[change.To]
	cc := &pb.ConfChange{Type: kind.Enum(), NodeId: new(uint64(change.Member))}
	if len(records) > 0 {
		cc.Context = metadata.AppendBatch(nil, records)
	}
	return enqueue(ctx, q.proposals, &proposal{turn: turn, records: records, conf: cc, done: done})
}

// changing reports whether a change of the members is under way.
func (l *loopState) changing() bool {
	return slices.ContainsFunc(l.waiting, func(p *proposal) bool { return p.conf != nil })
}

// Member returns the id of this node's member of the quorum. It stays the same as long as the node keeps its log.
func (q *Quorum) Member() model.MemberID { return q.self }

// create makes the first segment. Its entries add the voters of a static quorum, identically on each of them, or the founders of a
// dynamic one. Nodes that join later start with an empty log and receive those entries like any others. If such a node becomes a
// founder after all, its blank log is reused.
func (q *Quorum) create(w *wal, blank bool) (*replayed, error) {
	if q.opts.Dynamic && !blank {
		w.member = model.NewMemberID(q.opts.NodeID, randomLogNumber())
	}
	begin := &appended{hard: &pb.HardState{}}
	first := func(m model.MemberID, records ...metadata.Record) error {
		cc := &pb.ConfChange{Type: pb.ConfChangeAddNode.Enum(), NodeId: new(uint64(m))}
		if len(records) > 0 {
			cc.Context = metadata.AppendBatch(nil, records)
		}
		data, err := proto.MarshalOptions{Deterministic: true}.Marshal(cc)
		if err != nil {
			return fmt.Errorf("first members: %w", err)
		}
		index := uint64(len(begin.entries) + 1)
		begin.entries = append(begin.entries, &pb.Entry{Type: pb.EntryConfChange.Enum(), Index: &index, Term: new(uint64(1)), Data: data})
		begin.hard = &pb.HardState{Term: new(uint64(1)), Vote: new(uint64), Commit: &index}
		return nil
	}
	for _, n := range lists.Sorted(q.opts.Voters) {
		if err := first(model.NewMemberID(n, 0)); err != nil {
			return nil, err
		}
	}
	founders := lists.SortedFunc(slices.Values(q.opts.Founders), func(a, b metadata.Controller) int { return cmp.Compare(a.Member, b.Member) })
	if q.opts.Founder != nil {
		founders = []metadata.Controller{*q.opts.Founder}
		founders[0].Member = w.member
	}
	for _, f := range founders {
		if f.Voter = true; f.Member.Node() == q.opts.NodeID {
			if blank && f.Member != w.member {
				return nil, errors.New("this node has been started as another member of the quorum: if its cluster has never run, format it again in new directories")
			}
			w.member = f.Member
		}
		if err := first(f.Member, &metadata.ControllerRecord{Controller: f}); err != nil {
			return nil, err
		}
	}
	log := &replayed{hard: begin.hard, entries: begin.entries}
	if blank {
		return log, w.append(begin)
	}
	return log, w.roll(begin)
}

// randomLogNumber returns a random number above 0.
func randomLogNumber() uint32 {
	var b [4]byte
	_, _ = rand.Read(b[:]) // documented never to fail
	return max(1, binary.BigEndian.Uint32(b[:]))
}

// decodeChange reads a change of the members with the records that belong to it; an entry of another type has no change.
func decodeChange(e *pb.Entry) (change pb.ConfChangeI, records []byte, err error) {
	switch e.GetType() {
	case pb.EntryNormal:
		return nil, e.GetData(), nil
	case pb.EntryConfChange:
		cc := &pb.ConfChange{}
		err = proto.Unmarshal(e.GetData(), cc)
		return cc, cc.GetContext(), err
	case pb.EntryConfChangeV2:
		cc := &pb.ConfChangeV2{}
		err = proto.Unmarshal(e.GetData(), cc)
		return cc, cc.GetContext(), err
	default:
		return nil, nil, fmt.Errorf("entry of type %d: %w", e.GetType(), ErrVersion)
	}
}

func (q *Quorum) applyChange(cc pb.ConfChangeI, index uint64) {
	if slices.ContainsFunc(cc.AsV2().GetChanges(), func(c *pb.ConfChangeSingle) bool { return c.GetType() != pb.ConfChangeRemoveNode }) {
		q.loop.storage.joined = index
		q.snapshotForNewMembers()
	}
	self := uint64(q.self)
	voted := slices.Contains(q.loop.conf.GetVoters(), self)
	q.setConf(q.loop.node.ApplyConfChange(cc))
	c := q.loop.conf
	q.log.Info("members of the metadata quorum changed", zap.Int32s("voters", nodesOf(c.GetVoters())), zap.Int32s("followers", nodesOf(c.GetLearners())))
	if voted && !slices.Contains(c.GetVoters(), self) {
		q.log.Warn("this controller is no voter of the metadata quorum any more: it stands for no election")
	}
}

// snapshotForNewMembers forces a snapshot if a new member may need one. Raft rejects a snapshot that does not list its receiver.
func (q *Quorum) snapshotForNewMembers() {
	if l := &q.loop; l.storage.before.index > 0 && l.storage.snap.index < l.storage.joined {
		l.sinceSnapshot = q.opts.SnapshotBytes
	}
}

func (q *Quorum) setConf(c *pb.ConfState) {
	q.loop.conf, q.loop.confChanged = c, true
	v := nodesOf(c.GetVoters())
	q.voters.Store(&v)
}

func nodeOf(raft uint64) int32 { return model.MemberID(raft).Node() }

func nodesOf(ids []uint64) []int32 {
	nodes := make([]int32, len(ids))
	for i, id := range ids {
		nodes[i] = nodeOf(id)
	}
	lists.Sort(nodes)
	return nodes
}
