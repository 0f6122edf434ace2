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

// A follower cannot tell whether a bad response comes from the leader's disk, from the network or from its own state. The leader has not
// noticed either, because it sends records without reading them. So the follower keeps its log, pauses, and asks the leader to verify its own
// log at that place (replication.F11). A damaged leader then repairs itself or resigns. The verdict of an intact one is remembered in
// leaderChecks, and takes effect when the same response comes again after the pause.
//
// Apache Kafka and early releases take the question for an ordinary Fetch. Their answer counts as intact, but not as verified.

// suspicion is a place in the leader's log, from offset up to end, that may be damaged.
type suspicion struct {
	about       subject
	offset, end int64
	cause       error
}

// subject is what the follower wants to do if the leader's log is intact.
type subject uint8

const (
	badAnswer    subject = iota // try again, and accept a gap if that was the only objection
	missingEnd                  // remove its committed records in that place
	missingStart                // drop its log, which ends at offset, and go on at end
	wrongEpoch                  // remove its own last batches, from offset on, and fetch them again
)

func (s *suspicion) outcome() outcome { return outcome{kind: failed, err: s.cause, suspicion: s} }

// leaderChecks is what a follower remembers of its questions. It lasts for one assignment, so a new leader is asked anew.
type leaderChecks struct {
	// pending is sent before the next request. logged is the last one that was logged.
	pending, logged *suspicion
	// confirmedCut is the last missingEnd for which the leader has found its log intact.
	confirmedCut *suspicion
	// askedStart is the leader's log start in the last missingStart, and startAuthority what its verdict allows.
	askedStart     int64
	startAuthority removal.Authority
	// gapsBelow is the offset up to which the leader has confirmed its gaps. gapsVerified is set if it has read its log for that.
	gapsBelow    int64
	gapsVerified bool
}

// gapLimit returns the offset below which the next append may skip offsets. The log refuses any other gap, which leads to a check.
func (p *followed) gapLimit(l *partition.Partition, leadersHighWatermark int64) int64 {
	limit := leadersHighWatermark // Compaction removes only committed records.
	// In any other topic, a batch at 105 after one that ends at 99 means that the leader has lost five records. Every follower that
	// copied the gap would lose them too. The topic may have been compacted in the past, but only the leader knows that.
	if !l.Config().CleanupCompact { // mutant: copy-any-gap
		limit = min(limit, p.checks.gapsBelow)
	}
	// A restarted leader's high watermark may be behind its compaction, and may need this follower to advance.
	if p.checks.gapsVerified {
		limit = max(limit, p.checks.gapsBelow)
	}
	return limit
}

// suspectEpochs returns a suspicion if the epoch of the first batch explains why nothing was appended. No checksum covers that field.
func suspectEpochs(l *partition.Partition, leaderEpoch int32, batches []byte, refusal error) *suspicion {
	h, unreadable := record.ParseHeader(batches)
	end, latest := l.LogEndOffset(), l.LatestEpoch()
	switch {
	case unreadable != nil:
	case refusal == nil && h.LeaderEpoch > leaderEpoch: // The field is damaged, or the leadership has moved.
		return &suspicion{offset: end, cause: fmt.Errorf("the leader of epoch %d sent a batch of epoch %d", leaderEpoch, h.LeaderEpoch)}
	case errors.Is(refusal, kerr.CorruptMessage) && 0 <= h.LeaderEpoch && h.LeaderEpoch < latest:
		// Say that offset 99 arrived with epoch 5 instead of 3. As the last batch of its response, it contradicted nothing. Now offset 100
		// has epoch 3 again, and would be refused for ever. One of the two is wrong, so the leader checks both.
		_, began := l.EpochEnd(latest - 1)
		return &suspicion{about: wrongEpoch, offset: max(began, l.LogStartOffset()), end: end + 1, cause: refusal}
	}
	return nil
}

// noteSuspicion schedules a check if a failure may be the sign of a damaged leader.
func (f *fetcher) noteSuspicion(p *followed, o outcome) {
	s := o.suspicion
	var refused *partition.RefusedError
	switch {
	case s != nil:
	case errors.As(o.err, &refused): // The log has found a wrong checksum, offset or epoch.
		s = &suspicion{offset: refused.Offset, end: refused.End, cause: o.err}
	case errors.Is(o.err, kerr.CorruptMessage):
		s = &suspicion{offset: p.offset, cause: o.err}
	default:
		return
	}
	if p.checks.pending == nil {
		f.suspecting = append(f.suspecting, p)
	}
	p.checks.pending = s
}

// reportSuspicions sends the scheduled checks. It gives up on all once the leader does not answer, or each would wait for its own timeout.
// They are scheduled again when their partitions meet the same failure.
func (f *fetcher) reportSuspicions(ctx context.Context) {
	reachable := true
	for _, p := range f.suspecting {
		s := p.checks.pending
		p.checks.pending = nil
		if !reachable || p.state == dropped {
			continue
		}
		verdict, err := f.m.askForCheck(ctx, f.peer, p, s)
		reachable = err == nil
		if reachable {
			f.handleVerdict(p, s, verdict)
		}
	}
	f.suspecting = nil
}

// handleVerdict remembers what the leader's verdict allows.
func (f *fetcher) handleVerdict(p *followed, s *suspicion, verdict private.CheckResponse) {
	intact, damaged := verdict.ErrorCode == 0, verdict.ErrorCode == kerr.CorruptMessage.Code
	var refused *partition.RefusedError
	onlyGap := errors.As(s.cause, &refused) && refused.Gap
	switch {
	case s.about == missingStart && verdict.ErrorCode == kerr.OffsetNotAvailable.Code: // The leader doubts its own start.
		p.checks.askedStart, p.checks.startAuthority = s.end, removal.None()
	case damaged:
		f.logStandstill(p, s, true)
	case !intact: // Most likely the leadership has moved, which also explains the response.
	case s.about == missingStart:
		p.checks.askedStart, p.checks.startAuthority = s.end, removal.LeaderStart(s.end)
	case s.about == missingEnd:
		p.checks.confirmedCut = s
	case s.about == wrongEpoch && verdict.Verified && p.stillEndsAt(s.end-1):
		// The leader has read both batches and found them in order, so the fault is in this copy.
		log := f.log.With(zap.Stringer("partition", p.Name), zap.Int64("offset", s.offset))
		const text = "batches were copied with a damaged leader epoch and are fetched again"
		log.Error(text, zap.Error(f.m.refetchFrom(p, s.offset).err)) // mutant: keep-wrong-epoch
	case onlyGap && verdict.GapsBelow > p.checks.gapsBelow:
		p.checks.gapsBelow, p.checks.gapsVerified = verdict.GapsBelow, verdict.Verified
	case p.backoff >= warnBackoff: // Before that, the next response often settles it, as after a flipped bit in the network.
		f.logStandstill(p, s, false)
	}
}

func (p *followed) stillEndsAt(offset int64) bool { return p.readPosition() && p.offset == offset }

// logStandstill logs once for each offset that a partition gets no further.
func (f *fetcher) logStandstill(p *followed, s *suspicion, leaderIsDamaged bool) {
	if p.checks.logged != nil && p.checks.logged.offset == s.offset {
		return
	}
	p.checks.logged = s
	f.log.Error("the leader's response cannot be used; this replica keeps its log and tries again", zap.Stringer("partition", p.Name),
		zap.Int64("offset", s.offset), zap.Bool("leader_confirms_damage", leaderIsDamaged), zap.Error(s.cause))
}

// refetchFrom removes a faulty copy of records. They may be committed, but the leader has them, so nothing is lost or set aside.
func (f *Fetchers) refetchFrom(p *followed, offset int64) outcome {
	defer f.o.Truncated()
	return p.change(func(l *partition.Partition) outcome {
		return failure(p.Abilities.RunTruncation(func() error { return l.By(removal.Copy()).Truncate(offset) }))
	})
}
