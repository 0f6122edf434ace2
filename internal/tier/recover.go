package tier

import (
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/epoch"
)

// After an unclean election the tier may hold records that the leader lacks. The tier wins: the leader claims it, which
// stops its predecessor, and makes its log continue it. Only then does it take requests.

// maxRecoveryRetry is the longest pause between two attempts, during which the partition is unavailable.
const maxRecoveryRetry = 2 * time.Second

// recover is the round of a leader that takes no requests yet.
func (p *Partition) recover(t *term) error {
	fit, err := p.planRecovery(t)
	if err != nil && t.ctx.Err() == nil && p.hasAllItUploaded(t, err) {
		fit, err = func(*partition.Partition) error { return nil }, nil
	}
	if err == nil {
		err = p.replica.Recover(t.epoch, fit)
	}
	if err != nil {
		return err
	}
	t.recovering.Store(false)
	p.Wake()
	return nil
}

// hasAllItUploaded reports whether a leader may go on although the store does not answer. The only replica of a partition
// has synced all that it uploaded, so a crash cannot have taken any of that.
func (p *Partition) hasAllItUploaded(t *term, cause error) bool {
	log := p.replica.Log()
	mark, _ := log.TierMark()
	away := errors.Is(cause, objectstore.ErrUnavailable) || errors.Is(cause, objectstore.ErrOutcomeUnknown) ||
		errors.Is(cause, objectstore.ErrDenied) || errors.Is(cause, objectstore.ErrNoBucket)
	return away && t.alone && log.LogEndOffset() > 0 && log.LogEndOffset() >= mark.End
}

// planRecovery claims the tier, and returns the change that makes the log continue it.
func (p *Partition) planRecovery(t *term) (func(*partition.Partition) error, error) {
	if err := p.compareWithObjects(t); err != nil {
		return nil, err
	}
	if err := p.takeTurn(t.ctx); err != nil {
		return nil, err
	}
	l, err := p.claimInTurn(t.ctx, t)
	p.endTurn()
	if err != nil {
		return nil, err
	}
	log := p.replica.Log()
	restart := l.End > log.LogEndOffset() || !sameHistory(log, l.Manifest, l.End)
	start := partition.StartPoint{Tier: p.id.Topic, LogStart: l.LogStart, Offset: l.End}
	for _, e := range l.Epochs {
		start.Epochs = append(start.Epochs, epoch.Entry(e))
	}
	var last *object.Footer
	// After a restore no transaction is open, and this cluster may have given the same producer IDs to others.
	restored := l.Restored.Time != 0 && l.Restored.End == l.End
	if n := len(l.Objects); n > 0 && !restored && (restart || log.LogEndOffset() > l.End || len(openBelow(log, l.End)) > 0) {
		last, start.Snapshot, err = p.readLastTail(t, &l.Objects[n-1])
		if bucket.Damaged(err) { // waiting would not bring the producers back
			p.ReportDamage(l.Objects[n-1].ID, err)
			last, start.Snapshot = nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	// Up to WholeFrom, compaction may have removed an aborted transaction before the upload.
	restart = restart || last != nil && l.End > l.WholeFrom && contradicts(log, last, start.Snapshot)
	return func(log *partition.Partition) error {
		if restart { // mutant: leader-behind-tier
			if err := p.restartLeader(log, l.Manifest, start, restored); err != nil {
				return err
			}
		}
		return p.continueTier(log, t, l.Manifest, last)
	}, nil
}

// tailReads is how many downloads in a row must show the last object as damaged before a leader goes on without it.
const tailReads = 5

// readLastTail is bucket.ReadTail with repeats. Without the tail, the transactions that are open at the end of the tier may get
// another outcome for good, which one garbled download must not cause.
func (p *Partition) readLastTail(t *term, o *manifest.Object) (last *object.Footer, snapshot []byte, err error) {
	for range tailReads {
		last, snapshot, err = bucket.ReadTail(t.ctx, p.m.o.Store, p.id, o)
		if !bucket.Damaged(err) { // mutant: trust-one-download
			break
		}
	}
	return last, snapshot, err
}

func (p *Partition) restartLeader(log *partition.Partition, m *manifest.Manifest, start partition.StartPoint, restored bool) error {
	end, by := log.LogEndOffset(), removal.TierCopy(start.Offset)
	if !sameHistory(log, m, min(end, m.End)) { // the tier has other records at those offsets
		by = removal.None()
	}
	if err := log.By(by).RestartAt(start); err != nil || restored { // a restored log is expected to be empty
		return err
	}
	p.m.o.Logger.Warn("the new leader lacks records that are in the tier; its log continues at the end of the tier",
		zap.Stringer("partition", p.name), zap.Int64("former_log_end", end), zap.Int64("tier_end", start.Offset))
	return nil
}

// continueTier commits what the tier holds, and ends the transactions that were open at its end as it has decided them.
// Their markers are lost, and the producer's next marker could decide them otherwise. last is the footer of the last
// object, or nil if there is none.
func (p *Partition) continueTier(log *partition.Partition, t *term, m *manifest.Manifest, last *object.Footer) error {
	log.RaiseHighWatermark(m.End)
	if last == nil { // mutant: lose-tiered-outcome
		return nil
	}
	for _, open := range openBelow(log, m.End) {
		aborted := abortsAtEnd(last, open.ProducerID)
		marker := model.Marker{
			ProducerID: open.ProducerID, ProducerEpoch: open.Epoch, Commit: !aborted, CoordinatorEpoch: max(0, open.CoordinatorEpoch),
		}
		if _, err := log.AppendMarker(marker, t.epoch); err != nil {
			return err
		}
	}
	return log.Flush()
}

// openBelow returns the producers whose open transactions began below an offset.
func openBelow(log *partition.Partition, offset int64) []partition.ProducerState {
	return slices.DeleteFunc(log.DescribeProducers(), func(s partition.ProducerState) bool {
		return s.TxnFirstOffset < 0 || s.TxnFirstOffset >= offset
	})
}
