package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	tierrepair "github.com/kbroker/kbroker/internal/tier/repair"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/replication"
)

// attempt is one attempt to repair one hole.
type attempt struct {
	r      *Log
	hole   partition.Damage
	reader *replication.RangeReader
	loss   lossSigns
	wait   compactionWait
	// freshTier and recentTier are the results of tierAnswersLocked.
	freshTier, recentTier *tierAnswer
	scope                 scope
	stop                  stop

	// intact is set if the tier takes the place of the other replicas.
	intact *tierrepair.IntactPart
	want   replication.Range
	// firstHeld is the first offset that a source has, or the end of the hole.
	firstHeld int64
	// missing is why a part of the hole was left.
	missing error
	// onDisks is why no other disk can close the hole, if the attempt has shown that.
	onDisks error
	// used are the brokers that have sent records.
	used []int32
	// gaps are the offsets that the sources have skipped, and givenUp those that are lost for good.
	gaps, givenUp lostOffsets
	// presumed are the offsets from the start of each transaction that has lost its marker up to the hole.
	presumed lostOffsets
	written  int64 // bytes
}

// run returns nil if the hole is closed.
func (j *attempt) run(ctx context.Context) error {
	r := j.r
	j.scope = aboveFloor
	if r.tierMayLack(j.hole) {
		j.scope = belowFloor
	}
	if uploaded := r.uploadedBelow(); j.scope == aboveFloor && onlyEndIsCopied(j.hole, uploaded, r.log().FetchFloor()) {
		defer func(whole partition.Damage) { j.hole = whole }(j.hole)
		j.hole.From = uploaded
		return cmp.Or(j.fill(ctx), errAwaitsDrop)
	}
	return j.fill(ctx)
}

// fill closes the hole with what other replicas or the tier have, or with a gap if its loss is accepted.
func (j *attempt) fill(ctx context.Context) error {
	r := j.r
	j.want = r.rangeFor(j.hole)
	j.want.CompactedUpTo = j.neededCompaction()
	if err := j.describeDisk(); err != nil {
		return err
	}
	if j.intact = j.wholeInTier(j.freshTier); j.intact == nil {
		if err := j.search(ctx); err != nil {
			return err
		}
	}
	if err := j.admit(); err != nil {
		j.stop = cannotStore
		return err
	}
	return r.replica.Stored().Try(ctx, logstore.Repair, func() { r.s.repairs.Add(r) }, j.store)
}

// search sets firstHeld, and fails if nothing can be done. It comes first, so that nothing is rewritten or canceled while no source has anything.
func (j *attempt) search(ctx context.Context) error {
	r := j.r
	if floorForbidsCopy := j.hole.From < j.want.FetchFloor && j.scope != belowFloor; floorForbidsCopy && len(j.want.Sources) > 0 { // T14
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
func (j *attempt) store(ctx context.Context) error {
	r := j.r
	if j.floorHasChanged() || j.neededCompaction() > j.want.CompactedUpTo {
		return seglog.ErrChanged
	}
	r.replica.Compaction().RepairingFromCompacted(j.hole.From, j.sourcesCleanUpTo()) // mutant: stale-progress
	r.replica.Refilling()
	err := r.replica.Stored().SyncCompactedOffset()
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
	r.replica.Stored().HandleError(err)
	r.replica.Stored().RequestFlush()
	r.replica.WakeReaders()
	var refused *partition.RefusedError
	switch {
	case errors.Is(err, seglog.ErrChanged) || errors.As(err, &refused):
		return err
	case err != nil:
		j.stop = cannotStore
		return fmt.Errorf("broker %d cannot store the records: %w", r.s.o.NodeID, err)
	case slices.ContainsFunc(r.log().Damage(), func(d partition.Damage) bool { return overlap(d, j.hole) }):
		return cmp.Or(j.missing, errors.New("the log is still damaged there"))
	}
	return nil
}

// replace rewrites the hole. If the log refuses a source's records, the next source goes first. A gap that every replica shows is the work
// of compaction, although the topic is not compacted now.
func (j *attempt) replace(ctx context.Context) (err error) {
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
	j.loss.gapEverywhere = errors.As(err, &refused) && onlyGaps && !j.want.Incomplete
	if j.loss.gapEverywhere {
		j.r.s.o.Logger.Error("no replica has all of the damaged offsets; the repair takes those that are left", damageFields(j.r, j.hole)...)
		err = j.rewrite(ctx, j.hole, j.source, true)
	}
	if err == nil && j.loss.gapsAreLost() {
		j.givenUp = j.gaps
	}
	var nothing *partition.DamageError
	if errors.As(err, &nothing) { // the sources have failed since the search, and missing says how
		return nil
	}
	return err
}

// source implements partition.RepairSource.
func (j *attempt) source(ctx context.Context, from, to int64) (batches []byte, next int64, err error) {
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

func (j *attempt) noteGaps(from int64, piece replication.Piece) {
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
func (j *attempt) read(ctx context.Context, from int64) (replication.Piece, error) {
	piece, err := j.reader.Read(ctx, &j.want, from)
	switch err = j.explainFloor(piece.Source, err); {
	case err == nil && !slices.Contains(j.used, piece.Source):
		j.used = append(j.used, piece.Source)
	case err != nil && (j.missing == nil || !errors.Is(err, replication.ErrNoCopy)):
		j.missing = err
	}
	return piece, err
}

// needsOtherLeader reports whether an in-sync follower would serve the partition better: it has records that this replica cannot take
// or has to wait for, or the hole is not committed and keeps it from fetching.
func (j *attempt) needsOtherLeader(err error) bool {
	hw := j.r.log().HighWatermark()
	uncommitted := slices.ContainsFunc(j.r.log().Damage(), func(d partition.Damage) bool { return d.To > hw })
	cannotTake := j.stop == cannotStore && len(j.used) > 0
	waitsLong := j.want.SourceCompacting && j.wait.isLong()
	return err != nil && (cannotTake || waitsLong || errors.Is(err, replication.ErrOtherHistory) || uncommitted)
}

// rangeFor lists the other replicas as sources, those in sync first.
func (r *Log) rangeFor(hole partition.Damage) replication.Range {
	key := model.PartitionID{Topic: r.replica.Stored().TopicID(), Partition: r.tp.Partition}
	want := replication.Range{Key: key, To: hole.To, EpochAt: r.log().EpochAt, SyncedEpoch: r.replica.SyncedEpoch()}
	p := r.replica.State()
	img := r.s.o.Image()
	var others []replication.Source
	for i, id := range p.Replicas {
		if id == r.s.o.NodeID || p.Directories[i] == model.ReleasedDirectory { // a released log may lack tombstones
			continue
		}
		registered := img.Broker(id)
		s := replication.Source{Broker: id, Incarnation: p.Incarnations[i], InSync: slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id),
			Down: registered == nil || registered.Fenced || r.s.o.Peers == nil}
		if s.InSync {
			want.Sources = append(want.Sources, s)
		} else {
			others = append(others, s)
		}
	}
	want.Sources = append(want.Sources, others...)
	return want
}
