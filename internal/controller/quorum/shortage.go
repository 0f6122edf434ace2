package quorum

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// Raft cannot take back a Ready, so a member whose write has failed for lack of space or file descriptors restarts raft
// from what is durable. To the others that looks like a restart of the process: it has sent nothing that rests on the
// failed write (quorum.Q1), and it leads again only in a new term. It stays silent until its log can be written.

const (
	// writeRetry is the pause between two attempts to write the log.
	writeRetry = time.Second
	// trialBytes must fit into the log before the member takes part again. With less room it could win an election and
	// then fail at its first entries.
	trialBytes = 16 << 10
)

// WriteError returns why this member cannot write its log at present, or nil.
func (q *Quorum) WriteError() error {
	if err := q.writeErr.Load(); err != nil {
		return *err
	}
	return nil
}

// runThroughShortages is run, except that it waits out the errors that pass (quorum.Q6).
func (q *Quorum) runThroughShortages(ctx context.Context) error {
	log := logging.Limit(q.log, time.Minute, 1)
	for {
		err := q.run(ctx)
		if !vfs.IsTransient(err) { // mutant: full-disk-ends-quorum
			return err
		}
		log.Error("the metadata log cannot be written; this controller leaves the quorum to the others until it can",
			zap.String("dir", q.opts.Dir), zap.Error(err))
		if err := q.waitOut(ctx, err); err != nil || ctx.Err() != nil {
			return err
		}
		log.Info("the metadata log can be written again")
	}
}

// waitOut restarts raft, and returns when the log can be written or ctx has ended.
func (q *Quorum) waitOut(ctx context.Context, cause error) error {
	q.writeErr.Store(&cause)
	reset, err := q.restartRaft()
	if err != nil {
		return err
	}
	for q.standBy(ctx, writeRetry) {
		err := q.loop.wal.repair()
		if err == nil && reset != nil {
			err = q.loop.wal.append(&appended{hard: q.loop.hard, reset: reset})
		}
		if !vfs.IsTransient(err) {
			q.writeErr.Store(nil)
			q.wake.Wake() // for a snapshot that was finished meanwhile
			return err
		}
		q.writeErr.Store(&err)
	}
	return nil
}

// restartRaft makes this member a follower that knows no leader. If a leader's snapshot was stored but the log was not
// reset to it, it returns the position of that snapshot, and the caller must write the reset.
func (q *Quorum) restartRaft() (reset *position, err error) {
	l := &q.loop
	if term, err := l.storage.Term(l.applied.index); err != nil || term != l.applied.term {
		reset = new(l.applied)
		l.storage.reset(l.applied)
	}
	l.hard = hardStateAt(l.hard, l.applied)
	l.storage.hard, l.storage.conf = l.hard, l.conf
	config := q.raftConfig(l.storage)
	config.Applied = l.applied.index
	if l.node, err = raft.NewRawNode(config); err != nil {
		return nil, fmt.Errorf("metadata quorum: %w", err)
	}
	l.soft, l.early, l.nextTick = raft.SoftState{}, earlyElection{}, time.Time{}
	l.confChanged = true // an only voter campaigns at once
	q.updateLeadership()
	return reset, nil
}

// standBy drops messages, refuses proposals and answers calls for a while. It reports whether ctx is still alive.
func (q *Quorum) standBy(ctx context.Context, d time.Duration) bool {
	for until := time.Now().Add(d); time.Now().Before(until); {
		if !q.group.Sleep(ctx, time.Until(until), q.wake) {
			return false
		}
		q.inbox.Drain(maxDrain, func(*pb.Message) {})
		q.proposals.Drain(maxDrain, q.accept)
		q.calls.Drain(maxCalls, (*loopCall).run)
	}
	return true
}

// repair removes what a failed append or roll has left, and checks that there is room.
func (w *wal) repair() error {
	next := w.path(w.segments[len(w.segments)-1].number + 1)
	if err := w.fs.Remove(next); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := w.fs.SyncDir(w.dir); err != nil {
		return err
	}
	if w.file == nil {
		if err := w.openLast(false); err != nil {
			return err
		}
	}
	if err := w.cutAtEnd(); err != nil {
		return err
	}
	_, err := w.file.WriteAt(make([]byte, trialBytes), w.end) // after a crash this is a torn write (quorum.Q2)
	if err == nil {
		err = w.file.Sync()
	}
	return errors.Join(err, w.cutAtEnd())
}

func (w *wal) cutAtEnd() error {
	if err := w.file.Truncate(w.end); err != nil {
		return err
	}
	return w.file.Sync()
}
