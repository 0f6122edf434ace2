package replication

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication/isr"
)

// After an election, the same offset can hold different records on two replicas. So a request names the epoch of the follower's last batch:
//
//	follower   epoch 0: 0 ... 119                        asks for offset 120, after epoch 0
//	leader     epoch 0: 0 ... 99   epoch 1: 100 ... 149  answers that epoch 0 ends at 100
//
// The follower cuts its log to 100 and asks again. If it went by offsets alone, it would keep twenty records that no other replica has, and
// lack twenty that were acknowledged. For the same reason, the leader counts only the second request as an acknowledgment (isr.Fetch).

// truncateDiverged cuts the log to the end of the last epoch that it may share with the leader. That can take several rounds, as in
// testdata/stories/divergence-twice.txt. The rest of the answer is ignored: its high watermark is not about this log's records.
func (f *fetcher) truncateDiverged(p *followed, l *partition.Partition, a *answer) outcome {
	epoch, end := a.DivergingEpoch.Epoch, a.DivergingEpoch.EndOffset
	to := isr.CommonEnd(l, epoch, end)
	if l.LogEndOffset() == p.offset { // Otherwise the answer is about another log end (replication.F2).
		if o := f.truncateToLeader(p, l, to); o.kind != done {
			return o
		}
		// A former leader that wrote nothing loses no record, but it does lose its empty epoch, so its next request is another one.
		if to < p.offset || l.LatestEpoch() < p.lastEpoch {
			return outcome{kind: truncated}
		}
	}
	// The same request would get the same answer for ever.
	cause := fmt.Errorf("the leader says that epoch %d ends at %d, which changes nothing here", epoch, end)
	return (&suspicion{offset: max(to-1, 0), cause: cause}).outcome()
}

// truncateToLeader removes the records from an offset on, which the leader lacks.
func (f *fetcher) truncateToLeader(p *followed, l *partition.Partition, to int64) outcome {
	// Say that the high watermark is 120 and the leader ends at 100. No clean election does that. Either an operator has accepted the loss, or
	// the leader's disk has lost the records and this may be their last copy. So nothing is cut until the leader has checked its log. A
	// leader that should resign in favor of this replica does not confirm (replication.F11).
	before := l.Offsets()
	confirmed := p.checks.confirmedCut != nil && p.checks.confirmedCut.offset == to
	if max(to, before.LogStart) < before.HighWatermark && !confirmed { // mutant: truncate-unchecked
		cause := fmt.Errorf("the leader lacks the committed offsets %d to %d", to, before.HighWatermark-1)
		return (&suspicion{about: missingEnd, offset: to, end: before.HighWatermark, cause: cause}).outcome()
	}

	// Even then, only an unclean election lets committed records be deleted. With no authority, the log sets them aside for an operator.
	by := removal.None()
	if p.Abilities.Abandoned() {
		by = removal.Operator("an unclean election")
	}
	o := failure(p.Abilities.RunTruncation(func() error {
		// A pass may have removed k=1 at offset 40 in favor of k=2 at 110. A cut to 100 would leave no k here, while the leader has k=1,
		// and no fetch would bring it back. Such a log stays as it is, and the outcome overcompacted has it replaced by a new copy.
		if cleanUpTo, replaces := p.Abilities.ReplacesIfCompacted(to); replaces {
			return l.By(by).TruncateUnlessCompacted(to, cleanUpTo)
		}
		return l.By(by).Truncate(to)
	}))

	wasCut := l.LogEndOffset() != before.LogEnd
	if wasCut {
		f.truncated = true
		f.log.Info("log was cut to where it agrees with the leader's", zap.Stringer("partition", p.Name),
			zap.Int32("leader_epoch", p.LeaderEpoch), zap.Int64("from", before.LogEnd), zap.Int64("to", to))
	}
	if wasCut || o.kind == overcompacted {
		f.reportLoss(p, to, before.HighWatermark)
	}
	return o
}

// reportLoss tells the operator if a truncation has reached below the high watermark. Cutting above it is an everyday event.
func (f *fetcher) reportLoss(p *followed, to, highWatermark int64) {
	switch {
	case to >= highWatermark: // mutant: silent-truncation
	case f.m.o.CommittedTruncated != nil:
		f.m.o.CommittedTruncated(p.Name, to, highWatermark)
	default:
		f.log.Error("removed committed records that the leader does not have", zap.Stringer("partition", p.Name),
			zap.Int64("from_offset", to), zap.Int64("high_watermark", highWatermark))
	}
}

// handleOutOfRange asks for the leader's bounds, which OFFSET_OUT_OF_RANGE does not tell, and moves each log into them. It returns an
// error if the leader does not answer.
func (f *fetcher) handleOutOfRange(ctx context.Context, parts []*followed) error {
	if len(parts) == 0 {
		return nil
	}
	ends, err := f.m.listOffsets(ctx, f.peer, f.m.o.NodeID, parts, latest)
	if err != nil {
		return err
	}
	starts, err := f.m.listOffsets(ctx, f.peer, f.m.o.NodeID, parts, earliest)
	if err != nil {
		return err
	}
	for _, p := range parts {
		if p.state != fetching { // The response has named it twice.
			continue
		}
		end, start := ends[p.Key], starts[p.Key]
		o := failure(errors.Join(end.err, start.err))
		if o.kind == done {
			o = p.change(func(l *partition.Partition) outcome { return f.moveIntoRange(p, l, start.offset, end.offset) })
		}
		f.markChanged(p)
		f.proceed(p, o)
	}
	return nil
}

// moveIntoRange makes a log meet the leader's, which has the offsets from start up to end.
func (f *fetcher) moveIntoRange(p *followed, l *partition.Partition, start, end int64) outcome {
	o := l.Offsets()
	switch {
	case end < o.LogEnd:
		return f.truncateToLeader(p, l, end)
	case start > o.LogEnd:
		return f.startOver(p, l, start, end)
	case start == o.LogEnd && o.LogStart < o.LogEnd:
		// The logs touch, but share no record to compare. Nor could this one take a batch of the leader that begins below start.
		return f.startOver(p, l, start, end)
	case l.LatestEpoch() > p.LeaderEpoch: // mutant: keep-future-epoch
		// The log claims epoch 64 while the leader is in epoch 3, so no leader has written these batches. No checksum covers the epoch,
		// and recovery has taken a damaged one in an unsynced tail for a new one.
		return f.truncateToLeader(p, l, isr.CommonEnd(l, p.LeaderEpoch, end))
	}
	cause := fmt.Errorf("the leader refuses offset %d, which lies between its %d and %d: %w", o.LogEnd, start, end, kerr.OffsetOutOfRange)
	return (&suspicion{offset: o.LogEnd, cause: cause}).outcome()
}

// startOver empties a log that ends before the leader's begins.
//
// Say that it ends at 100, and the leader starts at 500. Usually retention has passed it. But the leader may also have lost its first
// segments, and then this is the last copy of the offsets below 100. So the leader is asked first. If it vouches for its start, the records
// are deleted. If it cannot, they are set aside, and this replica doubts its new start too, so that it never makes others delete theirs.
func (f *fetcher) startOver(p *followed, l *partition.Partition, start, end int64) outcome {
	o := l.Offsets()
	var by removal.Authority
	switch {
	case o.LogStart == o.HighWatermark: // Nothing is committed.
		by = removal.LeaderStart(start)
	case p.checks.askedStart >= o.LogEnd:
		by = p.checks.startAuthority
		p.checks.askedStart = 0 // If this attempt fails, the leader may know better next time.
	default:
		cause := fmt.Errorf("the log ends at %d, and the leader's starts at %d", o.LogEnd, start)
		return (&suspicion{about: missingStart, offset: o.LogEnd, end: start, cause: cause}).outcome()
	}
	if p.checks.startAuthority != removal.LeaderStart(start) {
		p.Abilities.DoubtLogStart(start)
	}
	f.log.Warn("log was moved into the range of the leader's", zap.Stringer("partition", p.Name), zap.Int32("leader_epoch", p.LeaderEpoch),
		zap.Int64("log_end", o.LogEnd), zap.Int64("leader_start", start), zap.Int64("leader_end", end))
	p.moved.Truncated, f.truncated = true, true
	return failure(p.Abilities.RunTruncation(func() error { return l.By(by).TruncateFullyAndStartAt(start) }))
}
