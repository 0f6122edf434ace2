package replication

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
)

// A follower cannot tell whether a bad response comes from the leader's disk, from the network or from its own state. So it only
// reports where it has stopped, and the leader verifies its own log there (replication.F11).

// suspicion is an error that may be caused by damage in the leader's log at an offset.
type suspicion struct {
	offset, end int64
	// truncates is set if the follower is told to remove committed records from offset up to end.
	truncates bool
	// refetch is set if the follower's last batches, from offset on, are wrong unless the leader's are.
	refetch bool
	// restarts is set if the follower's log ends at offset, below the leader's first offset, which is end.
	restarts bool
	cause    error
}

func (s *suspicion) Error() string { return s.cause.Error() }
func (s *suspicion) Unwrap() error { return s.cause }

// leaderChecks is what a follower remembers of its reports in one leader epoch.
type leaderChecks struct {
	// pending is reported after the current response.
	pending *suspicion
	// logged is the last one that was logged, and cleared the last truncation for which the leader has found its log intact.
	logged, cleared *suspicion
	// restartAt is the leader's first offset when it was last asked about that, and restartBy what it has allowed.
	restartAt int64
	restartBy removal.Authority
	// gapsBelow is the offset up to which the leader has confirmed the gaps in its log.
	gapsBelow int64
	// verified is set if the leader has read its log for that. Apache Kafka and earlier versions do not.
	verified bool
}

// limitGaps tells the log which gaps the next append may have. Compaction removes only committed records. In a topic that is not
// compacted, a gap is damage unless the leader has checked it.
func (p *followed) limitGaps(l *partition.Partition, leadersHighWatermark int64) {
	limit := leadersHighWatermark
	if !l.Config().CleanupCompact { // mutant: copy-any-gap
		limit = min(limit, p.checks.gapsBelow)
	}
	// A restarted leader's high watermark may be behind its compaction, and may need this follower to advance.
	if p.checks.verified {
		limit = max(limit, p.checks.gapsBelow)
	}
	l.LimitGaps(limit)
}

// truncateToLeader removes the records from an offset on, which the leader lacks. Committed ones stay until the leader has verified
// its own log. A leader that should give way does not confirm. Without an unclean election, the records are set aside.
func (f *fetcher) truncateToLeader(p *followed, l *partition.Partition, to int64) error {
	o, cleared := l.Offsets(), p.checks.cleared != nil && p.checks.cleared.offset == to
	if max(to, o.LogStart) < o.HighWatermark && !cleared { // mutant: truncate-unchecked
		cause := fmt.Errorf("the leader lacks the committed offsets %d to %d", to, o.HighWatermark-1)
		return &suspicion{offset: to, end: o.HighWatermark, truncates: true, cause: cause}
	}
	by := removal.None()
	if f.owner(p).Abandoned() {
		by = removal.Operator("an unclean election")
	}
	err := f.owner(p).RunTruncation(func() error {
		if cleanUpTo, replaces := f.owner(p).ReplacesIfCompacted(to); replaces {
			return l.By(by).TruncateUnlessCompacted(to, cleanUpTo)
		}
		return l.By(by).Truncate(to)
	})
	if l.LogEndOffset() != o.LogEnd {
		f.truncated = true
		f.log.Info("log was cut to where it agrees with the leader's", zap.Stringer("partition", p.Name),
			zap.Int32("leader_epoch", p.LeaderEpoch), zap.Int64("from", o.LogEnd), zap.Int64("to", to))
	} else if !errors.Is(err, removal.ErrCompactedBeyond) {
		return err
	}
	switch {
	case to >= o.HighWatermark: // mutant: silent-truncation
	case f.m.o.CommittedTruncated != nil:
		f.m.o.CommittedTruncated(p.Name, to, o.HighWatermark)
	default:
		f.log.Error("removed committed records that the leader does not have", zap.Stringer("partition", p.Name),
			zap.Int64("from_offset", to), zap.Int64("high_watermark", o.HighWatermark))
	}
	return err
}

// restartAuthority returns what lets a log be dropped that ends below the leader's first offset. If the leader may have lost its first
// segments, this log could be their last copy, and is set aside.
func (p *followed) restartAuthority(o partition.Offsets, start int64) (removal.Authority, error) {
	_, owned := p.Replica.(LogOwner)
	switch {
	case !owned || o.LogStart == o.HighWatermark:
		return removal.LeaderStart(start), nil
	case p.checks.restartAt >= o.LogEnd:
		p.checks.restartAt = 0 // if the restart fails, the leader may know better next time
		return p.checks.restartBy, nil
	}
	cause := fmt.Errorf("the log ends at %d, and the leader's starts at %d", o.LogEnd, start)
	return removal.None(), &suspicion{offset: o.LogEnd, end: start, restarts: true, cause: cause}
}

// suspectEpochs returns a suspicion if the epoch of the first batch explains why nothing was appended. No checksum covers it.
func suspectEpochs(l *partition.Partition, leaderEpoch int32, batches []byte, refusal error) error {
	h, err := record.ParseHeader(batches)
	readable := err == nil
	switch end, latest := l.LogEndOffset(), l.LatestEpoch(); {
	case !readable:
	case refusal == nil && h.LeaderEpoch > leaderEpoch: // or the leadership has moved
		return &suspicion{offset: end, cause: fmt.Errorf("the leader of epoch %d sent a batch of epoch %d", leaderEpoch, h.LeaderEpoch)}
	case errors.Is(refusal, kerr.CorruptMessage) && 0 <= h.LeaderEpoch && h.LeaderEpoch < latest:
		// An epoch that was too high goes unnoticed in the last batch of a response.
		_, began := l.EpochEnd(latest - 1)
		return &suspicion{offset: max(began, l.LogStartOffset()), end: end + 1, refetch: true, cause: refusal}
	}
	return nil
}

// refetchFrom removes a faulty copy of records. The leader's log goes on behind them, so nothing is lost.
func (f *fetcher) refetchFrom(p *followed, offset int64) error {
	defer f.m.o.Truncated()
	return p.change(func(l *partition.Partition, _ *LogChange) error {
		return f.owner(p).RunTruncation(func() error { return l.By(removal.Copy()).Truncate(offset) })
	})
}

// noteSuspicion schedules a report if the error may be the sign of a damaged leader. The partition backs off in any case.
func (f *fetcher) noteSuspicion(p *followed, err error) {
	var s *suspicion
	var refused *partition.RefusedError
	switch {
	case errors.As(err, &s):
	case errors.As(err, &refused):
		s = &suspicion{offset: refused.Offset, end: refused.End, cause: err}
	case errors.Is(err, kerr.CorruptMessage):
		s = &suspicion{offset: p.offset, cause: err}
	default:
		return
	}
	if p.checks.pending == nil {
		f.suspecting = append(f.suspecting, p)
	}
	p.checks.pending = s
}

// reportSuspicions has the leader check the places at which partitions have stopped. A report that fails is repeated when the
// partition meets the same error after its pause.
func (f *fetcher) reportSuspicions(ctx context.Context) {
	var unreachable error
	for _, p := range f.suspecting {
		s := p.checks.pending
		p.checks.pending = nil
		if unreachable != nil || p.state == dropped {
			continue
		}
		var verdict private.CheckResponse
		if verdict, unreachable = f.askForCheck(ctx, p, s); unreachable == nil {
			f.handleCheck(p, s, verdict)
		}
	}
	f.suspecting = nil
}

func (f *fetcher) askForCheck(ctx context.Context, p *followed, s *suspicion) (private.CheckResponse, error) {
	req := private.CheckRequest{TopicID: p.Topic, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, Offset: s.offset,
		End: s.end, Replica: f.m.o.NodeID, Incarnation: p.Incarnation, Truncates: s.truncates}
	ctx, cancel := context.WithTimeout(ctx, f.m.o.Config().SocketTimeout)
	defer cancel()
	resp, err := f.peer.Do(ctx, req.Fetch())
	if err != nil {
		return private.CheckResponse{}, err
	}
	return private.CheckResponseOf(resp)
}

// handleCheck takes the leader's verdict. What it allows happens with the next response.
func (f *fetcher) handleCheck(p *followed, s *suspicion, verdict private.CheckResponse) {
	intact, damaged := verdict.ErrorCode == 0, verdict.ErrorCode == kerr.CorruptMessage.Code
	var refused *partition.RefusedError
	switch {
	case s.restarts && verdict.ErrorCode == kerr.OffsetNotAvailable.Code:
		p.checks.restartAt, p.checks.restartBy = s.end, removal.None()
		return
	case s.restarts && intact:
		p.checks.restartAt, p.checks.restartBy = s.end, removal.LeaderStart(s.end)
		return
	case intact && s.truncates:
		p.checks.cleared = s
		return
	case intact && s.refetch && verdict.Verified && p.readPosition() && p.offset+1 == s.end:
		log := f.log.With(zap.Stringer("partition", p.Name), zap.Int64("offset", s.offset))
		const text = "batches were copied with a damaged leader epoch and are fetched again"
		log.Error(text, zap.Error(f.refetchFrom(p, s.offset))) // mutant: keep-wrong-epoch
		return
	case intact && errors.As(s.cause, &refused) && refused.Gap && verdict.GapsBelow > p.checks.gapsBelow:
		p.checks.gapsBelow, p.checks.verified = verdict.GapsBelow, verdict.Verified
		return
	case !intact && !damaged: // most likely the leadership has moved, which also explains the response
		return
	case intact && p.backoff < warnBackoff: // the next response often settles it
		return
	case p.checks.logged != nil && p.checks.logged.offset == s.offset:
		return
	}
	p.checks.logged = s
	f.log.Error("the leader's response cannot be used; this replica keeps its log and tries again", zap.Stringer("partition", p.Name),
		zap.Int64("offset", s.offset), zap.Bool("leader_confirms_damage", damaged), zap.Error(s.cause))
}
