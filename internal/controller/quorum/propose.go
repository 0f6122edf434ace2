package quorum

import (
	"context"
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	pb "go.etcd.io/raft/v3/raftpb"
)

// Turn orders batches that depend on each other. A writer that decides on top of its own uncommitted batches numbers them within
// an epoch. Once one is refused, all later ones are too, until the writer reuses the refused number. So no committed batch
// depends on an uncommitted one.
type Turn struct {
	// Epoch is the leadership in which the batch was decided.
	Epoch int32
	// Number counts the writer's accepted batches in this epoch, from 1. 0 marks an independent batch, which is accepted in any
	// order.
	Number uint64
}

// anyTurn is the turn of a batch that depends on nothing.
var anyTurn = Turn{Epoch: -1}

// proposal is a batch or a change of membership on its way into the log.
type proposal struct {
	turn    Turn
	records []metadata.Record
	data    []byte
	conf    *pb.ConfChange
	// done is called exactly once, from the loop's goroutine or from that of Run.
	done func(offset int64, err error)
	// index is the proposal's position in the log, 0 until raft has assigned it.
	index uint64
}

// Submit puts a batch into the log if this node is active in the turn's epoch and it is its turn, and calls done once it
// is committed and applied here, or cannot be. done runs on the loop's goroutine: it must be quick and must not call
// Submit. Batches submitted by one goroutine are committed, and their done is called, in that order. Submit returns an
// error, and never calls done, when the batch could not be queued: ctx ended or Run has. The records must not be
// modified afterwards.
//
// An error of ErrMismatch means that the batch does not fit what was proposed before it and was left out. After
// ErrNotLeader it is unknown whether the batch will be committed.
func (q *Quorum) Submit(ctx context.Context, turn Turn, records []metadata.Record, done func(offset int64, err error)) error {
	if len(records) == 0 {
		return errors.New("metadata quorum: empty batch")
	}
	data := metadata.AppendBatch(nil, records)
	if len(data) > maxBatchBytes {
		return fmt.Errorf("metadata batch of %d bytes, at most %d are possible: %w", len(data), maxBatchBytes, kerr.PolicyViolation)
	}
	return enqueue(ctx, q.proposals, &proposal{turn: turn, records: records, data: data, done: done})
}

// Propose puts a batch into the log and waits until it is committed and applied here. When ctx ends first, the batch
// may still be committed.
func (q *Quorum) Propose(ctx context.Context, records []metadata.Record) (offset int64, err error) {
	return q.wait(ctx, func(done func(int64, error)) error { return q.Submit(ctx, anyTurn, records, done) })
}

// wait submits a proposal and waits for its outcome.
func (q *Quorum) wait(ctx context.Context, submit func(done func(int64, error)) error) (int64, error) {
	var offset int64
	var outcome error
	done := make(chan struct{})
	err := submit(func(at int64, err error) {
		offset, outcome = at, err
		close(done)
	})
	if err == nil {
		err = q.group.Await(ctx, done)
	}
	if err != nil {
		return model.NoOffset, err
	}
	return offset, outcome
}

// accept hands a proposal to raft. It runs in the loop.
func (q *Quorum) accept(p *proposal) {
	l := &q.loop
	now := q.leader.Load()
	inTurn := p.turn == anyTurn || p.turn.Epoch == now.Epoch && (p.turn.Number == 0 || p.turn.Number == l.accepted+1)
	if !now.Active || !inTurn {
		p.done(model.NoOffset, ErrNotLeader)
		return
	}
	if p.conf != nil && l.changing() {
		p.done(model.NoOffset, ErrChanging) // raft would put an empty entry in its place
		return
	}
	ahead, _, err := l.ahead.Apply(p.records)
	if err != nil {
		p.done(model.NoOffset, err) // quorum.Q4
		return
	}
	if p.conf != nil {
		err = l.node.ProposeConfChange(p.conf)
	} else {
		err = l.node.Propose(p.data)
	}
	if err != nil {
		// Too much is uncommitted, or leadership is being handed over. Nothing was written.
		p.done(model.NoOffset, fmt.Errorf("metadata quorum: %w: %w", err, ErrNotLeader))
		return
	}
	l.ahead, p.records, p.data = ahead, nil, nil
	l.waiting = append(l.waiting, p)
	if p.turn.Number > 0 {
		l.accepted = p.turn.Number
	}
}

// indexProposals learns where raft has put the accepted proposals. Nothing is accepted before the first, empty entry of
// a leader's term is applied; after that the entries of the term are exactly the accepted proposals, in order.
func (q *Quorum) indexProposals(entries []*pb.Entry) {
	l := &q.loop
	for _, e := range entries {
		if l.indexed == len(l.waiting) || e.GetTerm() != l.hard.GetTerm() {
			continue
		}
		p := l.waiting[l.indexed]
		if (p.conf != nil) != (e.GetType() != pb.EntryNormal) {
			panic(raftPanic{fmt.Sprintf("entry %d is not what was proposed", e.GetIndex())})
		}
		p.index = e.GetIndex()
		l.indexed++
	}
}

// popProposal removes and returns this node's proposal for entry e, or nil.
func (q *Quorum) popProposal(e *pb.Entry) *proposal {
	l := &q.loop
	if l.indexed == 0 || l.waiting[0].index != e.GetIndex() {
		return nil
	}
	p := l.waiting[0]
	l.waiting[0] = nil
	l.waiting = l.waiting[1:]
	l.indexed--
	if len(l.waiting) == 0 { // both images are equal now, so keep only one
		l.waiting, l.ahead = nil, q.Image()
	}
	return p
}
