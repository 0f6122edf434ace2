package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// keepUpInterval is how often a verification copies the source's new records. Otherwise the source would compact them first, and each
	// reading would call for another.
	keepUpInterval = time.Second
	// saveBackoff is the pause after values could not be saved. That lasts until an operator has made room.
	saveBackoff = 10 * time.Second
)

var (
	errSourceLost = errors.New("the replica that it copies from cannot be read any more")
	errNotStored  = errors.New("the verification waits for its disk")
)

// verification brings one follower past the gaps in its leader's log; takeover_gaps.go has the case. It implements cleaner.Source.
//
// Between the first gap and the end of the comparison, the log may hold deleted keys. So it is marked durably before it skips that gap, and
// a restart finds the mark. Its high watermark stays below the gap, so consumers see nothing beyond that. It asks only for offsets below
// the leader's high watermark, so the leader does not add it to the ISR (replication.F8). The gap shows that it lacked committed records, so it
// was not electable before either.
//
// The source is the leader at the first gap, and stays so after an election. That replica has removed offset 40 together with the tombstone
// at 150. Another one may still have offset 40, and a comparison with it would keep k=old although the tombstone was skipped. So if the source
// is lost, the log is cut back to its first gap, and copied again (replication.F9).
type verification struct {
	m       *Fetchers
	log     *zap.Logger
	peer    Peer // its own connection to the source
	backoff time.Duration
	p       *followed
	stored  Resumable
	local   *partition.Partition // the reservation keeps it from moving

	// These three survive an interruption, as a storedState.
	comparison cleaner.Comparison
	effort     effort
	// reloaded is set if the transactions and producers of the log were rebuilt after the last reading.
	reloaded bool

	// sourceStart is the source's log start, as last heard. Everything below committed is known to be committed.
	sourceStart, committed int64
	// heard is when the source last answered. accounted is the time up to which the effort is counted.
	heard, keptUp, reported, accounted, storeDue time.Time
}

// verifyLater detaches a partition, and runs job once nothing else rewrites the log.
func (f *fetcher) verifyLater(p *followed, job func(*verification, context.Context) error) {
	f.detach(p, f.verifications, func(ctx context.Context, own *followed) outcome {
		v := &verification{m: f.m, log: f.log, p: own, stored: own.Resumable}
		return outcomeOf(own.Abilities.RunVerification(ctx, func(ctx context.Context) error { return v.complete(ctx, job) }))
	})
	f.m.preparing.Note(p, fmt.Sprintf("%s is being compared with the log of broker %d, because Apache Kafka may have compacted it", p.Name, p.Leader))
}

// complete runs job if the log is still unverified, and then removes that mark.
func (v *verification) complete(ctx context.Context, job func(*verification, context.Context) error) error {
	from, ok := v.stored.UnverifiedFrom()
	if !ok || ctx.Err() != nil {
		return ctx.Err()
	}
	o := v.p.withLog(func(l *partition.Partition) outcome {
		v.local = l
		return outcome{}
	})
	if o.kind != done {
		return o.asError()
	}
	v.comparison.First, v.accounted = from, time.Now()
	result := outcomeOf(job(v, ctx))
	// The mark goes only if the replica still follows in this epoch. withLog also notices a log that the job has taken offline.
	o = v.p.withLog(func(*partition.Partition) outcome {
		if result.kind == done {
			v.stored.SetUnverifiedFrom(0, false)
		}
		return result
	})
	if o.kind != done {
		return o.asError()
	}
	// The mark goes before the state. After a crash, a mark without a state would undo all the work.
	if err := v.stored.SyncUnverified(); err != nil {
		return err
	}
	return v.stored.StoreVerification(nil)
}

// begin verifies a log that is about to skip its first gap. The leader becomes the source.
func (v *verification) begin(ctx context.Context) error {
	leader := coord.Replica{ID: v.p.Leader, Incarnation: v.stored.IncarnationOn(v.p.Leader)}
	trust := coord.Trust{Incarnation: v.p.Incarnation}
	v.comparison.Verification = trust.Verify(leader, v.p.LeaderEpoch, v.local.LastStableOffset(), v.comparison.First)
	if err := errors.Join(v.store(), v.stored.SyncUnverified()); err != nil {
		return err
	}
	v.log.Info("the leader has compacted offsets that this replica never saw; it joins the ISR once its log is verified",
		zap.Stringer("partition", v.p.Name), zap.Int64("from", v.comparison.First))
	return v.verify(ctx)
}

// resume goes on with an interrupted verification, or undoes it (replication.F9).
func (v *verification) resume(ctx context.Context) error {
	if v.p.offset <= v.comparison.First { // no gap was skipped, and a stored state may be that of an earlier verification
		return v.rewind(ctx)
	}
	data, err := v.stored.LoadVerification()
	if err != nil {
		return err
	}
	stored, err := decodeState(data)
	if err != nil || stored.Comparison.First != v.comparison.First {
		v.log.Warn("an interrupted verification cannot be resumed; the log is copied again from its first gap",
			zap.Stringer("partition", v.p.Name), zap.Int64("from", v.comparison.First), zap.Error(err))
		return v.rewind(ctx)
	}
	v.comparison, v.effort, v.reloaded = stored.Comparison, effort{worked: stored.Worked, waited: stored.Waited}, stored.Reloaded
	v.storeDue = time.Now().Add(storeInterval)
	v.comparison.Resume(v.p.LeaderEpoch, v.p.offset)
	v.log.Info("verification is resumed", zap.Stringer("partition", v.p.Name), zap.Int32("source", v.source().ID),
		zap.Int64("log_end", v.p.offset), zap.Int64("compared_up_to", v.comparison.Next))
	return v.verify(ctx)
}

// rewind truncates the log to its first gap. The records stay until the leader has answered, for they may be the last copy.
func (v *verification) rewind(ctx context.Context) error {
	v.peer = v.m.o.Peers.Peer(v.p.Leader)
	defer v.peer.Close()
	if _, err := v.listOffset(ctx, latest); err != nil {
		return err
	}
	return v.m.refetchFrom(v.p, v.comparison.First).asError()
}

// verify runs the verification. After an error it stores the work for resume, or drops it if it cannot go on.
func (v *verification) verify(ctx context.Context) error {
	v.peer = v.m.o.Peers.Peer(v.source().ID)
	defer v.peer.Close()
	err := v.copyAndCompare(ctx)
	switch {
	case err == nil:
		v.p.Replica.LogChanged(LogChange{FlushDue: true}) // the log may have been rolled
		level := zap.InfoLevel
		if v.comparison.ValuesSaved > 0 {
			level = zap.WarnLevel
		}
		v.log.Log(level, "log was verified against the leader's", zap.Stringer("partition", v.p.Name), zap.Int32("source", v.source().ID),
			zap.Int64("records_removed", v.comparison.RecordsRemoved), zap.Int64("values_saved", v.comparison.ValuesSaved),
			zap.Duration("took", v.effort.worked))
		return nil
	case ctx.Err() != nil || isInterruption(err):
		return errors.Join(err, v.store())
	}
	v.log.Warn("a verification cannot go on", zap.Stringer("partition", v.p.Name), zap.Int32("source", v.source().ID), zap.Error(err))
	if !v.sourceLeads() {
		err = errSourceLost // the leader need not check its log for the fault of another replica
	}
	return errors.Join(err, v.stored.StoreVerification(nil))
}

// isInterruption reports whether a verification can go on after an error.
func isInterruption(err error) bool {
	o := outcomeOf(err)
	badRecords := o.suspicion != nil || errors.Is(err, kerr.CorruptMessage) // That includes all that the log refuses.
	if badRecords || errors.Is(err, errSourceLost) {
		return false
	}
	return o.kind == reassigned || o.kind == offline || errors.Is(err, errNotStored) || vfs.IsTransient(err) ||
		kerr.IsRetriable(err) || errors.Is(err, kerr.FencedLeaderEpoch)
}

// copyAndCompare copies the source's log up to its high watermark, and then removes what the source no longer has.
func (v *verification) copyAndCompare(ctx context.Context) error {
	v.committed = max(v.comparison.First+1, v.p.offset) // only committed records are compacted, and only those are copied
	for {
		if err := v.copyPastGaps(ctx); err != nil {
			return err
		}
		if err := v.comparison.Read(ctx, v.local.By(removal.Verification()), v); err != nil {
			return fmt.Errorf("verification against the log of broker %d: %w", v.source().ID, err)
		}
		if again := v.comparison.NextReading(); !again {
			return v.reload()
		}
		v.reloaded = false
	}
}

// reload rebuilds the transactions and producers of the log. That reads every batch header and cannot be resumed, so an election
// neither interrupts nor repeats it.
func (v *verification) reload() error {
	if v.reloaded {
		return nil
	}
	if err := cleaner.CorrectAborted(v.m.ctx, v.local.By(removal.Verification()), v.comparison.First); err != nil {
		return err
	}
	if err := v.local.ReloadProducers(); err != nil {
		return err
	}
	v.reloaded = true
	return v.store()
}

// copyPastGaps catches up until that finds no further gap.
func (v *verification) copyPastGaps(ctx context.Context) error {
	for end := model.NoOffset; end != v.comparison.GapsEnd; {
		end = v.comparison.GapsEnd
		if err := v.catchUp(ctx); err != nil {
			return err
		}
	}
	return nil
}

// catchUp copies up to the source's present high watermark. The log's own high watermark stays (replication.F8).
func (v *verification) catchUp(ctx context.Context) error {
	if v.p.offset >= v.committed && time.Since(v.heard) >= keepUpInterval {
		// A request for the log end could take the replica into the ISR, so it learns the high watermark from just below.
		if _, err := v.fetchAt(ctx, v.committed-1, model.NoEpoch); err != nil {
			return err
		}
	}
	for target := v.committed; v.p.offset < target; {
		if err := v.copyOnce(ctx); err != nil {
			return err
		}
	}
	v.keptUp = time.Now()
	return nil
}

// copyOnce appends one answer. It leaves out what is not committed, because the next leader may lack that.
func (v *verification) copyOnce(ctx context.Context) error {
	end := v.p.offset
	a, err := v.fetchAt(ctx, end, v.p.lastEpoch)
	if err != nil {
		return err
	}
	if v.p.lacksEpochs(a) {
		v.p.epochs, err = v.m.askForEpochs(ctx, v.p)
		if err != nil {
			return fmt.Errorf("%w: %w", kerr.NetworkException, err) // That makes it an interruption.
		}
	}
	var next int64
	a.RecordBatches, next = batchesBelow(a.RecordBatches, v.committed)
	// A new gap calls for another reading. That is stored before the append, or a crash would leave a gap that nobody compares.
	if hasGap(a.RecordBatches, end) {
		if mustStore := v.comparison.Skip(next); mustStore {
			if err := v.store(); err != nil {
				return err
			}
		}
	}
	err = v.p.change(func(l *partition.Partition) outcome {
		l.LimitGaps(v.committed)
		if len(a.RecordBatches) == 0 {
			return outcome{}
		}
		return v.p.appendBatches(l, a)
	}).asError()
	if err == nil && v.p.offset == end {
		return fmt.Errorf("the answer for offset %d holds no committed batch of this leader epoch: %w", end, kerr.OffsetNotAvailable)
	}
	return err
}

// batchesBelow cuts off the batches that begin at or after an offset, and returns where the others end. It keeps what it cannot parse,
// for the append to refuse.
func batchesBelow(batches []byte, offset int64) (kept []byte, end int64) {
	for rest := batches; ; {
		b, err := record.ParseBatch(rest)
		if err != nil {
			return batches, end
		}
		if b.BaseOffset() >= offset {
			return batches[:len(batches)-len(rest)], end
		}
		rest, end = rest[len(b):], b.NextOffset()
	}
}

// KeepUp implements cleaner.Source.
func (v *verification) KeepUp(ctx context.Context) error {
	if time.Since(v.keptUp) < keepUpInterval {
		return nil
	}
	return v.catchUp(ctx)
}

// SaveValues implements cleaner.Source.
func (v *verification) SaveValues(ctx context.Context, batches []record.Batch) error {
	path, err := v.stored.SaveValues(batches)
	if err != nil {
		v.log.Error("values that the leader does not have cannot be saved, so this replica keeps them and stays out of sync",
			zap.Stringer("partition", v.p.Name), zap.Error(err))
		v.m.loops.Sleep(ctx, saveBackoff, nil)
		return fmt.Errorf("%w: %w", errNotStored, err)
	}
	values := 0
	for _, b := range batches {
		values += int(b.Count())
	}
	// The fetcher's logger would drop lines.
	v.m.o.Logger.Warn("values that the leader does not have are saved in a file and removed from this replica; "+
		"they were deleted or aborted unless that leader is damaged", zap.Stringer("partition", v.p.Name),
		zap.Int32("source", v.source().ID), zap.Int("values", values), zap.String("file", path))
	return nil
}

// account adds the time since its last call to the effort. It stores and reports the progress when that is due.
func (v *verification) account(answered bool) error {
	now := time.Now()
	v.effort.add(now.Sub(v.accounted), answered)
	v.accounted = now
	if now.Sub(v.reported) >= keepUpInterval {
		v.reported = now
		c := &v.comparison
		v.stored.ReportComparison(c.BytesCompared, bytesLeft(c, v.local.Segments()), c.Due && !c.Coordinated)
	}
	if now.Before(v.storeDue) {
		return nil
	}
	return v.store()
}

func (v *verification) store() error {
	state := storedState{Comparison: v.comparison, Worked: v.effort.worked, Waited: v.effort.waited, Reloaded: v.reloaded}
	data, err := state.encode()
	if err == nil {
		err = v.stored.StoreVerification(data)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNotStored, err)
	}
	v.storeDue = time.Now().Add(max(storeInterval, time.Duration(len(data)/storeRate)*time.Second))
	return nil
}
