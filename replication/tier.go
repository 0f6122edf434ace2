package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/protocol/private"
)

// Say that a follower ends at offset 100, and the offsets below 5,000 are in the tier. The leader answers OFFSET_MOVED_TO_TIERED_STORAGE,
// because the follower cannot or need not copy them. The follower asks it for a start point, and starts over at 5,000.
//
// The start point has the leader epochs and the producers of the offsets that are skipped (replication.F13). This replica needs them once it
// leads. Without the epochs, it could not tell its followers where they diverge. Without the producers, it would append a retried batch twice,
// and miss an open transaction. Both come from the leader, so an outage of the store keeps no replica out of the ISR.

// awaitStartPoint makes a partition pause, and fetch again.
var awaitStartPoint = outcome{kind: noStartPointYet, err: errors.New("the leader has no start point for this replica yet")}

func (f *fetcher) restartLater(p *followed) {
	f.detach(p, f.jobs, func(ctx context.Context, own *followed) outcome {
		o := f.restart(ctx, own)
		if ctx.Err() == nil && o.kind != noStartPointYet {
			own.Abilities.Restarted(o.err)
		}
		return o
	})
	f.m.preparing.Note(p, fmt.Sprintf("%s is starting over at the end of the tier, and needs the bucket and broker %d for that", p.Name, p.Leader))
}

func (f *fetcher) restart(ctx context.Context, p *followed) outcome {
	if !p.readPosition() {
		return notFollowing
	}
	start, o := f.m.askForStartPoint(ctx, p)
	if o.kind != done {
		return o
	}
	end := p.offset
	o = p.withLog(func(l *partition.Partition) outcome {
		switch {
		case ctx.Err() != nil || l.LogEndOffset() != end: // Another fetcher may have the partition by now.
			return awaitStartPoint
		case start.Offset <= end: // Starting over would drop records that the tier does not have.
			return awaitStartPoint
		case !l.Config().Tier.Enabled:
			return failure(errors.New("the leader's topic is tiered, and this broker does not know that yet"))
		}
		return failure(p.Abilities.RunTruncation(func() error { return l.By(removal.TierCopy(start.Offset)).RestartAt(start) }))
	})
	if o.kind != done {
		return o
	}
	p.Replica.LogChanged(LogChange{LogEnd: true, HighWatermark: true, LogStart: true, Truncated: true})
	f.log.Info("log continues after offsets that are in tiered storage", zap.Stringer("partition", p.Name),
		zap.Int64("former_log_end", end), zap.Int64("offset", start.Offset))
	return o
}

func (f *Fetchers) askForStartPoint(ctx context.Context, p *followed) (start partition.StartPoint, _ outcome) {
	req := private.StartPointRequest{
		TopicID: p.Topic, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, LogEnd: p.offset, Empty: p.logStart == p.offset,
	}
	leader := f.o.Peers.Peer(p.Leader)
	defer leader.Close()
	resp, err := f.ask(ctx, leader, req.Fetch())
	if err != nil {
		return start, failure(err)
	}
	a, err := private.StartPointResponseOf(resp)
	switch {
	case err != nil:
		return start, failure(err)
	case a.ErrorCode == kerr.OffsetNotAvailable.Code:
		return start, awaitStartPoint
	case a.ErrorCode == kerr.OffsetMovedToTieredStorage.Code: // The leader has taken the request for a fetch.
		return start, failure(errors.New("the leader uses the tiered storage of Apache Kafka"))
	case a.ErrorCode != 0:
		return start, failure(kerr.ErrorForCode(a.ErrorCode))
	}
	start = partition.StartPoint{Tier: a.Tier, LogStart: a.LogStart, Offset: a.Offset, Snapshot: slices.Clone(a.Snapshot)}
	for _, e := range a.Epochs {
		start.Epochs = append(start.Epochs, epoch.Entry{Epoch: e.Epoch, Start: e.Offset})
	}
	return start, outcome{}
}
