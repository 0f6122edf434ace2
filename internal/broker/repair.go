package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/replication"
)

// One worker repairs all holes of the broker, one at a time. So repairs take one connection to each broker and the memory of one response.

// The pause after a failed repair doubles within these bounds. Lost records are asked for less often: only a change of the assignment
// or a restored file can bring them back.
const (
	minRepairBackoff  = 100 * time.Millisecond
	maxRepairBackoff  = 5 * time.Second
	lostRepairBackoff = 5 * time.Minute
	// resignInterval keeps replicas that all cannot repair themselves from passing the leadership around.
	resignInterval = time.Minute
)

// repairReplica tries each hole of a replica once.
func (b *Broker) repairReplica(ctx context.Context, r *replica) {
	s := &b.damage
	switch {
	case r == nil:
		s.endRound()
		return
	case !r.hasRole() && !r.stored.Deleted():
		s.repairs.AddAt(r, time.Now().Add(minRepairBackoff))
		return
	case s.reader == nil:
		s.reader = replication.NewRangeReader(b.o.Peers, b.Config().Replication.SocketTimeout)
		s.repairs.Add(nil)
	}
	r.stored.CheckFolder(ctx)
	s.mu.Lock()
	d := s.mu.replicas[r]
	if s.mu.repairing = d; d == nil {
		s.mu.Unlock()
		return
	}
	s.refreshLocked(d)
	holes, request, acceptLoss := slices.Clone(d.holes), d.requested, s.acceptsLossLocked(r)
	fresh, recent := d.tierAnswersLocked()
	s.mu.Unlock()
	resign, rest := false, time.Duration(0)
	for _, h := range holes {
		job := &repair{r: r, hole: h.Damage, reader: s.reader, acceptLoss: acceptLoss, wasLost: h.lost(), freshTier: fresh, recentTier: recent}
		err := job.run(ctx)
		job.reportLoss()
		if ctx.Err() != nil {
			break
		}
		if errors.Is(err, logstore.ErrBusy) && h.obstacle == nil { // a scrub must wait for a real attempt
			request = d.served
			break
		}
		s.countGivenUp(job)
		job.onDisks = job.resultOnDisks(err)
		if err != nil && !job.needsTier {
			err = job.leaveToTier(ctx, err)
		}
		if job.needsTier { // The hole keeps its state, and a scrub waits, until the answer brings the next attempt.
			s.askTier(d)
			request = d.served
			continue
		}
		s.finish(d, job, err)
		resign, rest = resign || job.needsOtherLeader(err), max(rest, job.rest(err))
	}
	r.compaction.Check()
	if s.scheduleRetry(d, request, rest, resign) {
		r.resign("it cannot repair damaged records", func(p *metadata.Partition) bool { return len(p.ISR) > 1 })
	}
}

// endRound closes the connections, and lets the next round ask the brokers again that did not answer.
func (s *damageState) endRound() {
	if s.reader != nil {
		s.reader.Close()
		s.reader = nil
	}
}

// hasRole reports whether the first image has been applied to the replica, which names its sources.
func (r *replica) hasRole() bool { return r.partitionState() != unassigned }

// finish records the result of an attempt.
func (s *damageState) finish(d *damagedReplica, job *repair, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	log := d.r.b.log.With(damageFields(d.r, job.hole)...)
	s.refreshLocked(d)
	for i := range d.holes {
		h := &d.holes[i]
		if err == nil || !overlap(h.Damage, job.hole) {
			continue
		}
		before := *h
		h.obstacle, h.onDisks = err, job.onDisks
		switch {
		case h.lost() && !before.lost():
			d.r.b.log.Error("no replica has these damaged records; "+repairTheDiskFirst(h.Unreadable)+
				"readers stop there until kbroker scrub TOPIC --accept-loss gives them up", damageFields(d.r, h.Damage)...)
		case before.obstacle == nil:
			log.Warn("damaged records cannot be repaired yet; trying again", zap.Error(err))
		}
	}
	if err == nil && job.givenUp.count == 0 {
		s.repaired.Add(1)
		log.Info("damaged records were repaired", zap.Int32s("from_brokers", job.used))
	}
}

// scheduleRetry ends an attempt that served a request. It reports whether the wish to resign may be acted on.
func (s *damageState) scheduleRetry(d *damagedReplica, request int, rest time.Duration, resign bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, repeated := time.Now(), d.served == request
	d.served, s.mu.repairing = request, nil
	switch {
	case len(d.holes) == 0:
	case !resign && !slices.ContainsFunc(d.holes, func(h hole) bool { return !h.lost() }):
		s.repairs.AddAt(d.r, now.Add(max(rest, d.lostBackoff(now))))
	case rest > 0:
		s.repairs.AddAt(d.r, now.Add(max(rest, maxRepairBackoff)))
	default:
		s.repairs.Retry(d.r)
	}
	repeated = repeated || rest > maxRepairBackoff // readers must not wait that long for a second attempt
	if !resign || !repeated || now.Sub(d.resignedAt) < resignInterval {
		return false
	}
	d.resignedAt = now
	return true
}

// lostBackoff returns the pause before lost records are looked for again. A disk that failed to read them may recover at any time,
// so then the pause grows with the time since the damage was found.
func (d *damagedReplica) lostBackoff(now time.Time) time.Duration {
	if !slices.ContainsFunc(d.holes, func(h hole) bool { return h.Unreadable }) {
		return lostRepairBackoff
	}
	return min(max(now.Sub(d.foundAt), minRepairBackoff), lostRepairBackoff)
}

// repair is one attempt to repair one hole.
type repair struct {
	r          *replica
	hole       partition.Damage
	reader     *replication.RangeReader
	acceptLoss bool
	// wasLost is set if no replica had the records at the last attempt.
	wasLost bool
	// freshTier and recentTier are the results of tierAnswersLocked. needsTier is set if the attempt has missed one.
	freshTier, recentTier *tierAnswer
	needsTier             bool

	// intact is set if the tier takes the place of the other replicas.
	intact *tier.IntactPart
	want   replication.Range
	// firstHeld is the first offset that a source has, or the end of the hole.
	firstHeld int64
	// missing is why a part of the hole was left, and failed is set if this replica could not store what it got.
	missing error
	failed  bool
	// onDisks is why no other disk can close the hole, if the attempt has shown that. tierMayLack is set if an object may be damaged too.
	onDisks     error
	tierMayLack bool
	// refused is set if missing says why the transactions at the hole keep it from being given up.
	refused bool
	used    []int32
	// gaps are the offsets that the sources have skipped, and givenUp those that are lost for good.
	gaps, givenUp lostOffsets
	// presumed are the offsets from the start of each transaction that has lost its marker up to the hole.
	presumed lostOffsets
	written  int64 // bytes
}

// run returns nil if the hole is closed.
func (j *repair) run(ctx context.Context) error {
	r := j.r
	j.tierMayLack = r.tierMayLack(j.hole)
	staysOnDisk := j.tierMayLack && (j.acceptLoss || r.mayRepairBelowFloor())
	if uploaded := r.uploadedBelow(); !staysOnDisk && j.hole.From < min(uploaded, r.log().FetchFloor()) && uploaded < j.hole.To {
		defer func(whole partition.Damage) { j.hole = whole }(j.hole)
		j.hole.From, j.tierMayLack = uploaded, false // Once that part is repaired and uploaded, the segment can be dropped.
		return cmp.Or(j.fill(ctx), errAwaitsDrop)
	}
	return j.fill(ctx)
}

// fill closes the hole with what other replicas or the tier have, or with a gap if its loss is accepted.
func (j *repair) fill(ctx context.Context) error {
	r := j.r
	j.want = r.rangeFor(j.hole)
	if err := j.describeDisk(); err != nil {
		return err
	}
	if j.intact = j.wholeInTier(j.freshTier); j.intact == nil {
		if err := j.search(ctx); err != nil {
			return err
		}
	}
	if err := j.admit(); err != nil {
		j.failed = true
		return err
	}
	return r.stored.Try(ctx, logstore.Repair, func() { r.b.damage.repairs.Add(r) }, j.store)
}

// search sets firstHeld, and fails if nothing can be done. It comes first, so that nothing is rewritten or canceled while no source has anything.
func (j *repair) search(ctx context.Context) error {
	r := j.r
	if j.hole.From < j.want.FetchFloor && len(j.want.Sources) > 0 && !j.want.TierMayLack { // T14
		if j.tierMayLack {
			return errFloorNeedsLevel
		}
		return errBelowFetchFloor
	}
	j.firstHeld = j.hole.From
	readable := j.hole.Unreadable && r.log().ReadableAgain(j.hole)
	for !readable && j.firstHeld < j.hole.To {
		piece, err := j.read(ctx, j.firstHeld)
		if err == nil {
			break
		}
		j.firstHeld = piece.Next
	}
	if j.firstHeld == j.hole.To && !j.mayGiveUp() {
		return j.missing
	}
	return nil
}

// store closes the hole as far as it can.
func (j *repair) store(ctx context.Context) error {
	r := j.r
	if j.floorHasChanged() {
		return seglog.ErrChanged
	}
	r.compaction.RepairingFromCompacted(j.hole.From, j.sourcesCleanUpTo()) // mutant: stale-progress
	r.noteRefill()
	err := r.stored.SyncCompactedOffset()
	switch {
	case err != nil:
	case j.intact != nil:
		err = j.rewrite(ctx, j.hole, j.intact.Copy, false)
	case j.firstHeld < j.hole.To:
		err = j.replace(ctx)
	}
	if err == nil && j.mayGiveUp() {
		err = j.giveUp(ctx)
	}
	r.stored.HandleError(err)
	r.stored.RequestFlush()
	r.wakeReaders(anything)
	var refused *partition.RefusedError
	switch {
	case errors.Is(err, seglog.ErrChanged) || errors.As(err, &refused):
		return err
	case err != nil:
		j.failed = true
		return fmt.Errorf("broker %d cannot store the records: %w", r.b.o.NodeID, err)
	case slices.ContainsFunc(r.log().Damage(), func(d partition.Damage) bool { return overlap(d, j.hole) }):
		return cmp.Or(j.missing, errors.New("the log is still damaged there"))
	}
	return nil
}

// replace rewrites the hole. If the log refuses a source's records, the next source goes first. A gap that every replica shows is the work
// of compaction, although the topic is not compacted now.
func (j *repair) replace(ctx context.Context) (err error) {
	onlyGaps := true
	for range max(1, len(j.want.Sources)) { // records that can be read again need no source
		var refused *partition.RefusedError
		err = j.rewrite(ctx, j.hole, j.source, false)
		if !errors.As(err, &refused) || len(j.want.Sources) == 0 {
			break
		}
		onlyGaps = onlyGaps && refused.Gap
		j.want.Sources = append(j.want.Sources[1:], j.want.Sources[0])
	}
	var refused *partition.RefusedError
	unexplained := errors.As(err, &refused) && onlyGaps && !j.want.Incomplete
	if unexplained {
		j.r.b.log.Error("no replica has all of the damaged offsets; the repair takes those that are left", damageFields(j.r, j.hole)...)
		err = j.rewrite(ctx, j.hole, j.source, true)
	}
	// A replica that has given the records up first shows a gap too. Each sign alone may have a harmless cause.
	if err == nil && (j.wasLost && (j.acceptLoss || unexplained) || j.acceptLoss && unexplained) {
		j.givenUp = j.gaps
	}
	var nothing *partition.DamageError
	if errors.As(err, &nothing) { // the sources have failed since the search, and missing says how
		return nil
	}
	return err
}

// source implements partition.RepairSource.
func (j *repair) source(ctx context.Context, from, to int64) (batches []byte, next int64, err error) {
	skip := partition.Damage{From: from, To: min(j.firstHeld, to)}
	if from < j.hole.From || from >= j.firstHeld {
		j.want.To = to
		piece, err := j.read(ctx, from)
		if err == nil {
			j.noteGaps(from, piece)
			return piece.Batches, piece.Next, nil
		}
		skip.To = piece.Next
	}
	return nil, 0, cmp.Or[error](ctx.Err(), &partition.DamageError{Damage: skip})
}

func (j *repair) noteGaps(from int64, piece replication.Piece) {
	for b, err := range record.Split(piece.Batches) {
		if err != nil { // the log refuses the piece
			return
		}
		j.gaps.add(from, b.BaseOffset())
		from = b.NextOffset()
	}
	j.gaps.add(from, piece.Next)
}

// read keeps the reason for a missing piece. One that may pass outweighs a loss.
func (j *repair) read(ctx context.Context, from int64) (replication.Piece, error) {
	piece, err := j.reader.Read(ctx, &j.want, from)
	switch err = j.explainFloor(piece.Source, err); {
	case err == nil && !slices.Contains(j.used, piece.Source):
		j.used = append(j.used, piece.Source)
	case err != nil && (j.missing == nil || !errors.Is(err, replication.ErrNoCopy)):
		j.missing = err
	}
	return piece, err
}

// needsOtherLeader reports whether an in-sync follower would serve the partition better: it has records that this replica cannot take,
// or the hole is not committed and keeps it from fetching.
func (j *repair) needsOtherLeader(err error) bool {
	hw := j.r.log().HighWatermark()
	uncommitted := slices.ContainsFunc(j.r.log().Damage(), func(d partition.Damage) bool { return d.To > hw })
	return err != nil && (j.failed && len(j.used) > 0 || errors.Is(err, replication.ErrOtherHistory) || uncommitted)
}

// rangeFor lists the other replicas as sources, those in sync first.
func (r *replica) rangeFor(hole partition.Damage) replication.Range {
	want := replication.Range{Key: r.key(), To: hole.To, EpochAt: r.log().EpochAt, SyncedEpoch: r.syncedEpoch()}
	p := r.partitionState()
	img := r.b.newest.Load()
	var others []replication.Source
	for i, id := range p.Replicas {
		if id == r.b.o.NodeID || p.Directories[i] == model.ReleasedDirectory { // a released log may lack tombstones
			continue
		}
		registered := img.Broker(id)
		s := replication.Source{Broker: id, Incarnation: p.Incarnations[i], InSync: isElectable(p, id),
			Down: registered == nil || registered.Fenced || r.b.o.Peers == nil}
		if s.InSync {
			want.Sources = append(want.Sources, s)
		} else {
			others = append(others, s)
		}
	}
	want.Sources = append(want.Sources, others...)
	return want
}

// syncedEpoch returns the present leader epoch if the log is the leader's or a prefix of it, and otherwise model.NoEpoch.
func (r *replica) syncedEpoch() int32 {
	r.role.RLock()
	defer r.role.RUnlock()
	if r.role.leads() || r.matchedIn.Load() == r.role.epoch+1 {
		return r.role.epoch
	}
	return model.NoEpoch
}
