package quorum

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/loop"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/model"
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// loopState belongs to the loop's goroutine.
type loopState struct {
	node    *raft.RawNode
	wal     *wal
	storage *storage
	// conf is the membership at applied, hard what raft wants remembered.
	conf        *pb.ConfState
	confChanged bool
	applied     position
	hard        *pb.HardState
	// durableCommit is the commit index that a restart would begin with.
	durableCommit uint64
	soft          raft.SoftState
	// nextTick is zero while raft's clock is stopped.
	nextTick time.Time
	early    earlyElection

	// ahead is the image with everything proposed in this term, committed or not; nil unless this node may decide (Q4).
	ahead *metadata.Image
	// accepted is the number of the last Turn that was accepted in this term.
	accepted uint64
	// waiting are the accepted proposals of this term that are not applied yet, in log order.
	waiting []*proposal
	// indexed is how many of them have an index.
	indexed int
	// readIndex is the read index that a follower must apply to be caught up. It is 0 until the leader has answered.
	readIndex uint64
	// asked counts the ReadIndex requests.
	asked uint64

	// knownCommit is the highest commit index received from a leader. ignoredTerm is the newest term whose leader overestimates
	// this member's log (lost.go).
	knownCommit, ignoredTerm uint64

	roll rollCall
	// damaged is nil unless a damaged copy of the log waits for its removal.
	damaged *damagedCopies
	// foreign are the voters whose last message came from another history.
	foreign []uint64
	// mustRewrite is set when a file was found damaged. awaitRewrite are the calls of Check that wait for its replacement.
	mustRewrite  bool
	awaitRewrite []chan<- error

	snapshotting bool
	// sinceSnapshot counts the log bytes written since the last snapshot was begun, snapshotBytes those of that snapshot.
	sinceSnapshot, snapshotBytes int64

	// before is the leader that this node followed last.
	before    Predecessor
	heard     map[uint64]*followerContact
	observers map[int32]*observerState
}

// snapshotResult is what the snapshot writer found.
type snapshotResult struct {
	at    position
	bytes int64
	took  time.Duration
	err   error
}

// Run drives the node until ctx ends (then it returns nil) or the node cannot go on: its log failed (Q6), or what was
// committed cannot be applied. It may be called once. When it returns, all proposals were answered and no goroutine is
// left.
func (q *Quorum) Run(ctx context.Context) error {
	if q.running.Swap(true) {
		return errors.New("quorum: Run was called before")
	}
	q.group.Go("metadata publisher", q.pub.run)
	err := q.guarded(func() error { return q.runThroughShortages(ctx) })
	q.stepDown(Leadership{LeaderID: model.NoLeader, Epoch: q.leader.Load().Epoch}, ErrClosed)
	q.proposals.Close(func(p *proposal) { p.done(model.NoOffset, ErrClosed) })
	q.calls.Close(func(c *loopCall) { c.cancel(ErrClosed) })
	q.answerRewrite(ErrClosed)
	q.pub.close()
	q.group.Wait()
	return errors.Join(err, q.loop.wal.close())
}

// guarded turns raft's own panics into errors, so that an impossible message from a peer causes an orderly stop. Other panics
// pass through.
func (q *Quorum) guarded(fn func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			rp, ok := p.(raftPanic)
			if !ok {
				panic(p)
			}
			err = fmt.Errorf("metadata quorum: raft: %s", rp.text)
		}
	}()
	return fn()
}

func (q *Quorum) run(ctx context.Context) error {
	if err := q.processReady(); err != nil {
		return err
	}
	q.loop.roll.began = time.Now()
	if q.loop.roll.waiting {
		q.callRoll()
	}
	err := q.upkeep()
	for err == nil && q.group.Sleep(ctx, min(q.untilTick(), q.untilCampaign()), q.wake) {
		if err = q.turn(); err == nil {
			err = q.upkeep()
		}
	}
	return err
}

// upkeep looks after this member's own log once a turn has been written.
func (q *Quorum) upkeep() error {
	if err := q.advanceRollCall(); err != nil {
		return err
	}
	q.dropDamaged()
	return errors.Join(q.rewriteIfDamaged(), q.checkHistory())
}

// turn handles what has arrived. Items that are drained together share one write and one sync. Raft's output is processed
// after each queue, because proposals and calls rely on an up-to-date leadership and log.
func (q *Quorum) turn() error {
	if r := q.finishedSnapshot.Swap(nil); r != nil {
		if err := q.snapshotDone(*r); err != nil {
			return err
		}
	}
	q.inbox.Drain(maxDrain, q.step)
	q.tickIfDue()
	q.campaignIfDue()
	if err := q.processReady(); err != nil {
		return err
	}
	if q.proposals.Len() > 0 {
		q.proposals.Drain(maxDrain, q.accept)
		if err := q.processReady(); err != nil {
			return err
		}
	}
	if q.calls.Len() == 0 {
		return nil
	}
	q.calls.Drain(maxCalls, (*loopCall).run)
	return q.processReady()
}

// untilTick returns how long the loop may sleep. It starts and stops raft's clock (Q7).
func (q *Quorum) untilTick() time.Duration {
	l := &q.loop
	if q.alone() && l.soft.RaftState == raft.StateLeader {
		l.nextTick = time.Time{}
		return loop.Forever
	}
	if l.nextTick.IsZero() {
		l.nextTick = time.Now().Add(q.opts.Tick)
	}
	return max(0, time.Until(l.nextTick))
}

// tickIfDue ticks at most once. Making up for the ticks that a stalled process has missed would start a needless election.
func (q *Quorum) tickIfDue() {
	l := &q.loop
	if l.nextTick.IsZero() {
		return
	}
	if late := time.Since(l.nextTick); late >= 0 {
		l.nextTick = l.nextTick.Add(late.Truncate(q.opts.Tick) + q.opts.Tick)
		q.tick()
	}
}

// processReady does everything that raft asks for, until there is nothing left but to wait.
func (q *Quorum) processReady() error {
	for q.loop.node.HasReady() || q.loop.confChanged {
		if q.loop.node.HasReady() {
			if err := q.handleReady(); err != nil {
				return err
			}
			continue
		}
		q.loop.confChanged = false
		if q.alone() && q.loop.soft.RaftState == raft.StateFollower {
			// The only voter need not wait for an election timeout.
			if err := q.loop.node.Campaign(); err != nil {
				return fmt.Errorf("metadata quorum: %w", err)
			}
		}
	}
	return nil
}

// tick advances raft's clock. A follower that has not caught up also asks for the read index, on every tick because messages may
// be lost.
func (q *Quorum) tick() {
	if q.loop.roll.waiting {
		q.callRoll()
		return
	}
	q.loop.node.Tick()
	if q.loop.readIndex == 0 && !q.pub.opened() && q.loop.soft.Lead != raft.None {
		// Requests are told apart by their context, also those of different members.
		q.loop.asked++
		id := binary.BigEndian.AppendUint64(nil, uint64(q.self))
		q.loop.node.ReadIndex(binary.BigEndian.AppendUint64(id, q.loop.asked))
	}
}

// alone reports whether this node is the whole membership.
func (q *Quorum) alone() bool {
	c := q.loop.conf
	return len(c.GetVoters()) == 1 && c.GetVoters()[0] == uint64(q.self) &&
		len(c.GetVotersOutgoing())+len(c.GetLearners())+len(c.GetLearnersNext()) == 0
}

// handleReady is the one place that writes, sends and applies, in this order (Q1).
func (q *Quorum) handleReady() error {
	l := &q.loop
	rd, hard := l.node.Ready(), l.hard
	if err := q.persist(rd); err != nil {
		l.hard = hard // raft may restart from it
		return err
	}
	if rd.SoftState != nil {
		l.soft = *rd.SoftState
	}
	for _, r := range rd.ReadStates {
		l.readIndex = max(r.Index, 1)
	}
	q.updateLeadership()
	q.send(q.dropUnsafeCampaign(rd.Messages)...)
	if len(rd.Entries) > 0 {
		q.indexProposals(rd.Entries)
	}
	if err := q.apply(rd.CommittedEntries); err != nil {
		return err
	}
	l.node.Advance(rd)
	q.maybeSnapshot()
	return nil
}

// persist makes rd durable. A hard state that only advances the commit index can wait for the next write, because a restarted
// node learns the index again. A committed membership change cannot wait: the members that would have to confirm it again may be
// gone for good.
func (q *Quorum) persist(rd raft.Ready) error {
	l := &q.loop
	a := &appended{hard: l.hard, entries: rd.Entries}
	changed := len(rd.Entries) > 0 || slices.ContainsFunc(rd.CommittedEntries, func(e *pb.Entry) bool {
		return e.GetType() != pb.EntryNormal && e.GetIndex() > l.durableCommit
	})
	if h := rd.HardState; !raft.IsEmptyHardState(h) {
		changed = changed || h.GetTerm() != l.hard.GetTerm() || h.GetVote() != l.hard.GetVote()
		a.hard, l.hard = h, h
	}
	if !raft.IsEmptySnap(rd.Snapshot) {
		p, err := q.restoreSnapshot(rd.Snapshot)
		if err != nil {
			return err
		}
		a.reset, changed = &p, true
	}
	if !changed {
		return nil
	}
	before := l.wal.end
	if err := l.wal.append(a); err != nil { // mutant: volatile-raft
		return err
	}
	l.durableCommit = a.hard.GetCommit()
	l.sinceSnapshot += l.wal.end - before
	if a.reset != nil {
		l.storage.reset(*a.reset)
	}
	l.storage.append(rd.Entries)
	return nil
}

// restoreSnapshot stores a snapshot of the leader and replaces the image. The caller resets the log.
func (q *Quorum) restoreSnapshot(s *pb.Snapshot) (position, error) {
	p := position{s.GetMetadata().GetIndex(), s.GetMetadata().GetTerm()}
	snap, err := decodeSnapshot(s.GetData())
	if err == nil && snap.position != p {
		err = fmt.Errorf("snapshot of %v where %v was announced: %w", snap.position, p, ErrCorrupt)
	}
	if err != nil {
		return p, fmt.Errorf("snapshot from the leader: %w", err)
	}
	if err := installSnapshot(q.opts.FS, q.opts.Dir, p, s.GetData()); err != nil {
		return p, err
	}
	q.log.Info("installed a snapshot of the cluster metadata", zap.Uint64("index", p.index),
		zap.Int("bytes", len(s.GetData())))
	q.loop.applied, q.loop.snapshotBytes = p, int64(len(s.GetData()))
	q.setConf(snap.conf)
	q.setImage(snap.image, metadata.Diff(q.Image(), snap.image))
	return p, nil
}

// apply brings committed entries into the image and answers their proposals.
func (q *Quorum) apply(entries []*pb.Entry) error {
	for _, e := range entries {
		if e.GetIndex() <= q.loop.applied.index {
			continue // covered by a snapshot
		}
		if err := q.applyEntry(e); err != nil {
			return fmt.Errorf("metadata log entry %d of epoch %d: %w", e.GetIndex(), e.GetTerm(), err)
		}
		q.loop.applied = position{e.GetIndex(), e.GetTerm()}
		q.updateLeadership()
		if p := q.popProposal(e); p != nil {
			p.done(int64(e.GetIndex()), nil)
		}
	}
	return q.recordLevel()
}

// recordLevel starts a segment when kbroker.version has risen, so that the head locks older binaries out.
func (q *Quorum) recordLevel() error {
	l := &q.loop
	level := q.Image().Feature(metadata.FeatureKbrokerVersion)
	if level <= l.wal.level {
		return nil
	}
	recorded := l.wal.level
	l.wal.level = level
	err := l.wal.roll(&appended{hard: l.hard})
	if err != nil {
		l.wal.level = recorded
	}
	return err
}

func (q *Quorum) applyEntry(e *pb.Entry) error {
	change, batch, err := decodeChange(e)
	if err != nil {
		return err
	}
	if change != nil {
		q.applyChange(change, e.GetIndex())
	}
	return q.applyBatch(e, batch)
}

func (q *Quorum) applyBatch(e *pb.Entry, batch []byte) error {
	img, d, err := applyRecords(q.Image(), batch, int64(e.GetIndex()), int32(e.GetTerm()))
	if err == nil {
		q.setImage(img, d)
	}
	return err
}

// applyRecords returns the image after an entry. Its batch may be empty: a new leader's first entry and changes of the
// members only move the image's position.
func applyRecords(img *metadata.Image, batch []byte, index int64, epoch int32) (*metadata.Image, *metadata.Delta, error) {
	b := metadata.ReplayEntry(img)
	if len(batch) > 0 {
		records, err := metadata.DecodeBatch(batch)
		if err != nil {
			return nil, nil, err
		}
		for _, r := range records {
			if err := b.Apply(r); err != nil {
				return nil, nil, err
			}
		}
	}
	return b.Finish(index, epoch)
}

func (q *Quorum) setImage(img *metadata.Image, d *metadata.Delta) {
	q.image.Store(img)
	q.pub.put(img, d)
}

// updateLeadership derives the leader, and whether this node is active and caught up, from raft's state.
func (q *Quorum) updateLeadership() {
	l := &q.loop
	term := l.hard.GetTerm()
	now := Leadership{LeaderID: nodeOf(l.soft.Lead), Epoch: int32(term)}
	now.Active = l.soft.RaftState == raft.StateLeader && l.applied.term == term
	if now.Active {
		now.Before = l.before
	}
	was := *q.leader.Load()
	if was != now {
		q.storeLeadership(was, now)
	}
	// An entry of this leader's own term comes after everything that was committed before it. The leadership is stored first, or a
	// goroutine that CaughtUp wakes could find no leader.
	if !q.pub.opened() && (now.Active || l.readIndex > 0 && l.applied.index >= l.readIndex) {
		close(q.caughtUp)
		q.pub.open()
	}
	if was != now {
		q.announceLeadership(was, now)
	}
}

func (q *Quorum) storeLeadership(was, now Leadership) {
	if was.Active && (!now.Active || now.Epoch != was.Epoch) {
		q.stepDown(now, ErrNotLeader)
	}
	if now.Active && q.loop.ahead == nil {
		q.loop.ahead = q.Image()
	}
	q.leader.Store(&now)
}

func (q *Quorum) announceLeadership(was, now Leadership) {
	for _, fn := range q.watchers {
		fn()
	}
	switch {
	case now.LeaderID != model.NoLeader && (was.LeaderID != now.LeaderID || was.Epoch != now.Epoch):
		q.log.Info("metadata quorum leader", zap.Int32("leader", now.LeaderID), zap.Int32("epoch", now.Epoch))
	case now.LeaderID == model.NoLeader && was.LeaderID != model.NoLeader:
		q.log.Warn("the metadata quorum has no leader", zap.Int32("epoch", now.Epoch))
	}
}

// stepDown fails all waiting proposals. The next leader may still commit them.
func (q *Quorum) stepDown(now Leadership, why error) {
	q.leader.Store(&now)
	l := &q.loop
	waiting := l.waiting
	l.ahead, l.waiting, l.indexed, l.accepted, l.heard = nil, nil, 0, 0, nil
	for _, p := range waiting {
		p.done(model.NoOffset, why)
	}
}

// smallLog is how many bytes a log may have before there is any need for a snapshot. Its entries take twice as much in memory.
const smallLog = 256 << 10

// maybeSnapshot starts a snapshot once the log has grown by twice the size of the last one. That keeps memory and start time in
// proportion to the cluster's size instead of its history. It waits until the node has caught up, because an earlier snapshot
// would cover only a prefix.
func (q *Quorum) maybeSnapshot() {
	l := &q.loop
	if l.snapshotting || l.sinceSnapshot < min(q.opts.SnapshotBytes, max(smallLog, 2*l.snapshotBytes)) || l.applied.index <= l.storage.snap.index || !q.pub.opened() {
		return
	}
	l.snapshotting, l.sinceSnapshot = true, 0
	s := &snapshot{position: l.applied, conf: l.conf, image: q.Image()}
	q.group.Go("metadata snapshot", func() {
		begin := time.Now()
		n, err := writeSnapshot(q.opts.FS, q.opts.Dir, s)
		q.finishedSnapshot.Store(&snapshotResult{at: s.position, bytes: n, took: time.Since(begin), err: err})
		q.wake.Wake()
	})
}

// keepBytes is how much of the log that a snapshot covers is kept for lagging nodes. A node that lacks more than a snapshot's
// size is better served by the snapshot.
func (q *Quorum) keepBytes() uint64 {
	if q.alone() && len(q.loop.observers) == 0 {
		return 0
	}
	return uint64(min(q.opts.SnapshotBytes/4, q.loop.snapshotBytes))
}

// snapshotDone drops the log that a finished snapshot covers. A failed snapshot is retried after more log is written; until then
// the log is merely longer.
func (q *Quorum) snapshotDone(r snapshotResult) error {
	l := &q.loop
	l.snapshotting = false
	if r.err != nil {
		q.log.Error("could not write a snapshot of the cluster metadata", zap.Error(r.err))
		return nil //nolint:nilerr // the node can go on without it
	}
	if r.at.index <= l.storage.snap.index {
		return nil // the leader sent a newer one meanwhile
	}
	q.log.Debug("wrote a snapshot of the cluster metadata", zap.Uint64("index", r.at.index), zap.Int64("bytes", r.bytes),
		zap.Duration("took", r.took))
	l.snapshotBytes = r.bytes
	l.storage.compact(r.at, q.keepBytes())
	q.snapshotForNewMembers()
	if err := l.wal.roll(&appended{hard: l.hard}); err != nil {
		return err
	}
	if err := l.wal.removeBefore(r.at.index); err != nil {
		return err
	}
	return removeSnapshotsBefore(q.opts.FS, q.opts.Dir, r.at)
}
