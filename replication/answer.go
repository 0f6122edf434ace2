package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication/isr"
)

var (
	errNotFollowing = errors.New("the replica does not follow in this epoch any more")
	errGap          = errors.New("the leader has compacted offsets that the follower never saw")
	errLogBroken    = errors.New("the follower's log cannot be used")
)

// handlePartition applies the response for one partition.
func (f *fetcher) handlePartition(p *followed, a *kmsg.FetchResponseTopicPartition) error {
	p.steady = false
	if err := kerr.ErrorForCode(a.ErrorCode); err != nil {
		return err
	}
	if a.DivergingEpoch.EndOffset >= 0 { // mutant: no-truncation
		return f.handleDivergence(p, a.DivergingEpoch.Epoch, a.DivergingEpoch.EndOffset)
	}
	var moved LogChange
	agrees := false // no divergence at the position that was asked about
	err := p.withLog(func(l *partition.Partition) error {
		before, synced := l.Offsets(), l.RecoveryPoint()
		if before.LogEnd != p.offset {
			return nil // replication.F2; withLog reads the position again
		}
		if p.mustVerify(before, a.RecordBatches) {
			p.Verifiable.SetUnverifiedFrom(before.LogEnd, true)
			return errGap
		}
		agrees = true
		p.limitGaps(l, a.HighWatermark)
		err := p.admit(len(a.RecordBatches))
		if err == nil {
			err = appendAnswer(l, p.LeaderEpoch, a, &moved)
		}
		if err == nil || vfs.IsTransient(err) {
			err = errors.Join(err, f.adoptBounds(p, l, a))
		}
		moved.setFrom(before, l.Offsets())
		if l.RecoveryPoint() < synced { // the log start lies inside a batch, so the log restarted at that batch
			moved.LogStart, f.truncated = true, true
		}
		return err
	})
	if moved != (LogChange{}) {
		if a.HighWatermark > p.offset {
			moved.Behind, moved.CatchUpTo = true, a.HighWatermark
		}
		p.Replica.LogChanged(moved)
	}
	if err != nil {
		return err
	}
	p.backoff = 0
	if agrees && !p.matched {
		p.matched = true
		p.Replica.MatchedLeader(p.LeaderEpoch)
	}
	f.pace(p, a.HighWatermark, moved.Bytes)
	if agrees && !p.behind && !p.caughtUp {
		p.caughtUp = true
		p.Replica.CaughtUp()
	}
	return nil
}

// withLog runs fn on the log under replication.F1, and then reads the position again.
func (p *followed) withLog(fn func(*partition.Partition) error) error {
	var err error
	following := p.Replica.WhileFollowing(p.LeaderEpoch, func(l *partition.Partition) {
		err = fn(l)
		if broken := l.Err(); broken != nil {
			err = fmt.Errorf("%w: %w", errLogBroken, broken)
			return
		}
		if now := positionOf(l); now != p.position {
			p.position, p.stale = now, true
		}
	})
	if !following {
		return errNotFollowing
	}
	return err
}

func appendAnswer(l *partition.Partition, leaderEpoch int32, a *kmsg.FetchResponseTopicPartition, moved *LogChange) error {
	if len(a.RecordBatches) == 0 {
		return nil
	}
	res, err := l.AppendAsFollower(a.RecordBatches, leaderEpoch)
	if res.FirstOffset >= 0 {
		moved.Bytes, moved.FlushDue = len(a.RecordBatches), res.Rolled
		return err
	}
	return cmp.Or(suspectEpochs(l, leaderEpoch, a.RecordBatches, err), err)
}

// adoptBounds copies the leader's high watermark (replication.F5) and log start, as far as this log reaches.
func (f *fetcher) adoptBounds(p *followed, l *partition.Partition, a *kmsg.FetchResponseTopicPartition) error {
	o := l.Offsets()
	l.SetHighWatermark(max(o.HighWatermark, isr.FollowerHighWatermark(a.HighWatermark, o.LogEnd)))
	if p.steady = p.caughtUp && !p.behind && a.HighWatermark <= p.offset; !p.steady {
		return adoptLogStart(l, a.LogStartOffset)
	}
	if a.LogStartOffset > o.LogStart || p.trimTo > 0 {
		f.trims.request(p, a.LogStartOffset)
	}
	return nil
}

func (m *LogChange) setFrom(before, after partition.Offsets) {
	m.LogEnd = after.LogEnd != before.LogEnd
	m.HighWatermark = after.HighWatermark != before.HighWatermark || after.LastStable != before.LastStable
	m.LogStart = after.LogStart != before.LogStart
	m.Truncated = after.LogEnd < before.LogEnd
}

// handleDivergence truncates what the leader does not have. Below the fetch offset the leader has no epoch above the given one, and that
// epoch ends at end. The rest of the response is ignored.
func (f *fetcher) handleDivergence(p *followed, epoch int32, end int64) error {
	var moved LogChange
	var from, to int64
	err := p.withLog(func(l *partition.Partition) error {
		before := l.Offsets()
		if before.LogEnd != p.offset {
			return nil
		}
		from, to = before.LogEnd, min(before.LogEnd, end)
		if _, own := l.EpochEnd(epoch); own >= 0 {
			to = min(to, own)
		}
		if err := p.checkTruncation(before, to); err != nil {
			return err
		}
		err := l.Truncate(to)
		f.reportLoss(p, before, l.Offsets())
		moved.setFrom(before, l.Offsets())
		return err
	})
	if moved.Truncated {
		f.truncated = true
		f.log.Info("log was cut to where it agrees with the leader's", zap.Stringer("partition", p.Name), zap.Int32("leader_epoch", p.LeaderEpoch),
			zap.Int64("from", from), zap.Int64("to", to), zap.Int32("diverging_epoch", epoch), zap.Int64("diverging_end", end))
		p.Replica.LogChanged(moved)
	}
	if err == nil && to == from {
		cause := fmt.Errorf("the leader says that epoch %d ends at %d, which changes nothing here", epoch, end)
		return &suspicion{offset: max(from-1, 0), cause: cause}
	}
	return err
}

// Timestamps of ListOffsets.
const (
	latest   int64 = -1
	earliest int64 = -2
)

// handleOutOfRange applies Kafka's rules to positions outside the leader's log. A log that ends after the leader's end is truncated there.
// A log that ends before the leader's start restarts there. So does a log that ends exactly at that start: it shares no record with the
// leader, and could not accept a batch that begins earlier.
func (f *fetcher) handleOutOfRange(ctx context.Context, parts []*followed) error {
	ends, err := f.listOffsets(ctx, parts, latest)
	if err != nil {
		return err
	}
	starts, err := f.listOffsets(ctx, parts, earliest)
	if err != nil {
		return err
	}
	for _, p := range parts {
		end, start := ends[p.Key], starts[p.Key]
		if end.err != nil || start.err != nil {
			f.handleError(p, errors.Join(end.err, start.err))
			continue
		}
		err := f.truncateIntoRange(p, start.offset, end.offset)
		f.markChanged(p)
		if err != nil {
			f.handleError(p, err)
		}
	}
	return nil
}

func (f *fetcher) truncateIntoRange(p *followed, start, end int64) error {
	var moved LogChange
	var before partition.Offsets
	err := p.withLog(func(l *partition.Partition) (err error) {
		before = l.Offsets()
		switch {
		case end < before.LogEnd:
			if err := p.checkTruncation(before, end); err != nil {
				return err
			}
			err = l.Truncate(end)
			f.reportLoss(p, before, l.Offsets())
		case start > before.LogEnd, start == before.LogEnd && before.LogStart < before.LogEnd:
			err = l.TruncateFullyAndStartAt(start)
		case l.LatestEpoch() > p.LeaderEpoch: // mutant: keep-future-epoch
			// No leader has written these batches. Recovery has taken a damaged epoch in an unsynced tail for a new one.
			_, to := l.EpochEnd(p.LeaderEpoch)
			if err := p.checkTruncation(before, to); err != nil {
				return err
			}
			err = l.Truncate(to)
		}
		moved.setFrom(before, l.Offsets())
		return err
	})
	if moved != (LogChange{}) {
		f.log.Warn("log was moved into the range of the leader's", zap.Stringer("partition", p.Name), zap.Int32("leader_epoch", p.LeaderEpoch),
			zap.Int64("log_end", before.LogEnd), zap.Int64("leader_start", start), zap.Int64("leader_end", end))
		moved.Truncated, f.truncated = true, true
		p.Replica.LogChanged(moved)
	}
	if err == nil && moved == (LogChange{}) {
		cause := fmt.Errorf("the leader refuses offset %d, which lies between its %d and %d: %w", before.LogEnd, start, end, kerr.OffsetOutOfRange)
		return &suspicion{offset: before.LogEnd, cause: cause}
	}
	return err
}

type listed struct {
	offset int64
	err    error
}

// listOffsetsVersion carries leader epochs. Later versions add nothing that followers need.
const listOffsetsVersion = 7

// listOffsets asks the leader for one end of each log.
func (f *fetcher) listOffsets(ctx context.Context, parts []*followed, which int64) (map[Key]listed, error) {
	return f.listOffsetsAs(ctx, f.m.o.NodeID, parts, which)
}

func (f *fetcher) listOffsetsAs(ctx context.Context, replica int32, parts []*followed, which int64) (map[Key]listed, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = listOffsetsVersion, replica
	out := map[Key]listed{}
	byName := map[model.TopicPartition]Key{}
	for _, p := range parts {
		out[p.Key] = listed{err: errors.New("the leader said nothing about the partition")}
		byName[p.Name] = p.Key
		n := len(req.Topics)
		if n == 0 || req.Topics[n-1].Topic != p.Name.Topic {
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = p.Name.Topic
			req.Topics = append(req.Topics, t)
			n++
		}
		q := kmsg.NewListOffsetsRequestTopicPartition()
		q.Partition, q.CurrentLeaderEpoch, q.Timestamp = p.Partition, p.LeaderEpoch, which
		req.Topics[n-1].Partitions = append(req.Topics[n-1].Partitions, q)
	}
	ctx, cancel := context.WithTimeout(ctx, f.m.o.Config().SocketTimeout)
	defer cancel()
	resp, err := f.peer.Do(ctx, req)
	if err != nil {
		return nil, err
	}
	r, ok := resp.(*kmsg.ListOffsetsResponse)
	if !ok {
		return nil, errors.New("the answer is not one to a ListOffsets")
	}
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			a := &r.Topics[i].Partitions[j]
			if k, ok := byName[model.TopicPartition{Topic: r.Topics[i].Topic, Partition: a.Partition}]; ok {
				out[k] = listed{a.Offset, kerr.ErrorForCode(a.ErrorCode)}
			}
		}
	}
	return out, nil
}
