package replication

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/replication/isr"
)

// answer is the part of a response that concerns one partition.
type answer = kmsg.FetchResponseTopicPartition

// handleResponse applies each answer to its log, and acts on the outcome.
func (f *fetcher) handleResponse(ctx context.Context, r *kmsg.FetchResponse) {
	var outside []*followed
	responseBytes, anyDiverged := recordBytes(r), false
	for i := range r.Topics {
		t := &r.Topics[i]
		for j := range t.Partitions {
			a := &t.Partitions[j]
			p := f.parts[Key{Topic: t.TopicID, Partition: a.Partition}]
			if p == nil || p.state != fetching {
				continue // It has been released or paused.
			}
			switch f.handleAnswer(p, a, responseBytes) {
			case outOfRange:
				outside = append(outside, p)
			case truncated:
				anyDiverged = true
			default:
			}
		}
	}
	if anyDiverged && !f.session.extended {
		// The leader may be Apache Kafka, whose session would omit an idle partition from now on. Only a full response shows that
		// the logs agree, and brings a high watermark that counts.
		f.session.reset(f.active)
	}
	err := f.handleOutOfRange(ctx, outside)
	if f.truncated {
		// Say that a log was synced up to 100, and is now cut to 80. If its saved recovery point stayed at 100, a start after a crash
		// would trust the next 20 records without checking them. One call covers all logs, and comes before their next append.
		f.truncated = false
		f.m.o.Truncated()
	}
	f.changeLanes()
	if err != nil {
		f.handleRequestError(ctx, err)
	}
}

// handleAnswer applies one answer, and decides what its partition does next.
func (f *fetcher) handleAnswer(p *followed, a *answer, responseBytes int) outcomeKind {
	var begin time.Time
	if len(a.RecordBatches) > 0 {
		begin = time.Now()
	}
	if p.lag == steady { // Each answer has to show that anew; see adoptBounds.
		p.lag = reached
	}

	var o outcome
	switch {
	case a.ErrorCode != 0:
		o = failure(kerr.ErrorForCode(a.ErrorCode))
	case a.DivergingEpoch.EndOffset >= 0: // mutant: no-truncation
		o = f.changeLog(p, a, (*fetcher).truncateDiverged)
	default:
		o = f.changeLog(p, a, (*fetcher).copyAnswer)
	}
	if o.err != nil && errors.Is(o.err, kerr.OffsetOutOfRange) { // The leader says so, or the log does of the leader's batches.
		o.kind = outOfRange
	}

	accepted := o.kind == done || o.kind == stale
	if accepted {
		f.noteProgress(p, a.HighWatermark, o.kind == done)
	}
	if p.listing == outdated {
		f.markChanged(p)
	}
	if accepted && len(a.RecordBatches) > 0 {
		f.noteUnsynced(p)
		f.weigh(p, len(a.RecordBatches), responseBytes, begin)
	}
	f.proceed(p, o)
	return o.kind
}

// copyAnswer appends the records of an answer, and adopts the leader's bounds.
func (f *fetcher) copyAnswer(p *followed, l *partition.Partition, a *answer) outcome {
	before, recoveryPoint := l.Offsets(), l.RecoveryPoint()
	// The leader has compared the logs at the offset of the request, say 100. If something else has cut the log to 80 since, the batches
	// would leave a gap, and the high watermark would cover records that nobody has compared (replication.F2).
	if before.LogEnd != p.offset {
		return outcome{kind: stale}
	}
	// A plain follower passes both of these. They concern the gaps that compaction leaves.
	if p.mustVerify(before, a.RecordBatches) {
		p.Resumable.SetUnverifiedFrom(before.LogEnd, true)
		return outcome{kind: needsVerification}
	}
	if p.lacksEpochs(a) {
		return outcome{kind: needsEpochs}
	}

	l.LimitGaps(p.gapLimit(l, a.HighWatermark))
	var o outcome
	if len(a.RecordBatches) > 0 {
		o = failure(p.Abilities.AdmitAppend(len(a.RecordBatches)))
		if o.kind == done {
			o = p.appendBatches(l, a)
		}
	}
	// A full disk does not keep the log start from moving, because that is how retention and DeleteRecords free it.
	if o.kind == done || vfs.IsTransient(o.err) {
		if err := f.adoptBounds(p, l, a); err != nil {
			o = failure(errors.Join(o.err, err))
		}
	}

	if a.HighWatermark > l.LogEndOffset() {
		p.moved.Behind, p.moved.CatchUpTo = true, a.HighWatermark
	}
	// A log that starts empty at 105 may get a batch from 100 to 109. It then starts over at 100, which counts as a truncation.
	if l.RecoveryPoint() < recoveryPoint {
		p.moved.LogStart, f.truncated = true, true
	}
	return o
}

// appendBatches appends the batches of an answer unchanged. If one is refused, those before it stay.
func (p *followed) appendBatches(l *partition.Partition, a *answer) outcome {
	res, err := l.By(removal.None()).AppendCopied(a.RecordBatches, p.LeaderEpoch, p.epochs.entries)
	if res.FirstOffset >= 0 {
		l.ExpireCopiedProducers(a.RecordBatches, private.ProducersExpiredBelow(a))
		p.moved.Bytes, p.moved.FlushDue = len(a.RecordBatches), res.Rolled
	} else if s := suspectEpochs(l, p.LeaderEpoch, a.RecordBatches, err); s != nil {
		return s.outcome()
	}
	return failure(err)
}

// adoptBounds copies the leader's high watermark and log start, as far as this log reaches.
func (f *fetcher) adoptBounds(p *followed, l *partition.Partition, a *answer) error {
	if err := p.Abilities.HeardLogStart(a.LogStartOffset); err != nil {
		return err
	}
	// A new leader may say 90 where the former one has said 100, because followers learn it a round trip late. The offsets up to 100
	// are committed all the same, and consumers may have read them here (replication.F5).
	o := l.Offsets()
	l.SetHighWatermark(max(o.HighWatermark, isr.FollowerHighWatermark(a.HighWatermark, o.LogEnd)))

	// p.offset is still that of the request. logstart.go says why only a steady follower moves its start in the background.
	if p.agreement != caughtUp || p.lag == behind || a.HighWatermark > p.offset {
		return p.adoptLogStart(l, a.LogStartOffset)
	}
	p.lag = steady
	if a.LogStartOffset > o.LogStart || p.trim != nil {
		f.requestTrim(p, a.LogStartOffset)
	}
	return nil
}

// noteProgress follows an answer without an error or a divergence. agrees is set if it was about the present end of the log.
func (f *fetcher) noteProgress(p *followed, leadersHighWatermark int64, agrees bool) {
	if p.backoff > 0 {
		p.backoff, p.failedAt = 0, time.Time{}
		f.m.failing.End(p)
	}
	if agrees && p.agreement == unmatched {
		p.agreement = matched
		p.Replica.MatchedLeader(p.LeaderEpoch)
	}
	f.pace(p, leadersHighWatermark, p.moved.Bytes)
	if agrees && p.lag != behind && p.agreement == matched {
		p.agreement = caughtUp
		p.Replica.CaughtUp()
	}
}
