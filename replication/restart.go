package replication

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/protocol/private"
)

// The leader of a tiered partition answers OFFSET_MOVED_TO_TIERED_STORAGE if the follower cannot or need not copy what
// comes next. The follower then asks it for a start point, and restarts its log there (replication.F13). That needs no
// request to the store, so an outage of the store keeps no replica out of the ISR.

// errNoStartPointYet makes a partition pause without a warning.
var errNoStartPointYet = errors.New("the leader has no start point for this replica yet")

// RestartObserver is a Follower that wants to know of restarts at the end of a tier.
type RestartObserver interface {
	// Restarted reports an attempt that has restarted the log, or that has failed.
	Restarted(err error)
}

func (f *fetcher) restart(ctx context.Context, p *followed) (err error) {
	defer func() {
		if o, ok := p.Replica.(RestartObserver); ok && ctx.Err() == nil && !errors.Is(err, errNoStartPointYet) {
			o.Restarted(err)
		}
	}()
	if !p.readPosition() {
		return errNotFollowing
	}
	start, err := f.askForStartPoint(ctx, p)
	if err != nil {
		return err
	}
	end := p.offset
	err = p.withLog(func(l *partition.Partition) error {
		if ctx.Err() != nil || l.LogEndOffset() != end || start.Offset <= end { // another fetcher may have it by now
			return errNoStartPointYet
		}
		if !l.Config().Tier.Enabled {
			return errors.New("the leader's topic is tiered, and this broker does not know that yet")
		}
		return f.owner(p).RunTruncation(func() error { return l.By(removal.TierCopy(start.Offset)).RestartAt(start) })
	})
	if err != nil {
		return err
	}
	p.Replica.LogChanged(LogChange{LogEnd: true, HighWatermark: true, LogStart: true, Truncated: true})
	f.log.Info("log continues after offsets that are in tiered storage", zap.Stringer("partition", p.Name),
		zap.Int64("former_log_end", end), zap.Int64("offset", start.Offset))
	return nil
}

func (f *fetcher) askForStartPoint(ctx context.Context, p *followed) (start partition.StartPoint, err error) {
	req := private.StartPointRequest{
		TopicID: p.Topic, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, LogEnd: p.offset, Empty: p.logStart == p.offset,
	}
	ctx, cancel := context.WithTimeout(ctx, f.m.o.Config().SocketTimeout)
	defer cancel()
	peer := f.m.o.Peers.Peer(p.Leader)
	defer peer.Close()
	resp, err := peer.Do(ctx, req.Fetch())
	if err != nil {
		return start, err
	}
	a, err := private.StartPointResponseOf(resp)
	switch {
	case err != nil:
		return start, err
	case a.ErrorCode == kerr.OffsetNotAvailable.Code:
		return start, errNoStartPointYet
	case a.ErrorCode == kerr.OffsetMovedToTieredStorage.Code: // the leader has taken the request for a fetch
		return start, errors.New("the leader uses the tiered storage of Apache Kafka")
	case a.ErrorCode != 0:
		return start, kerr.ErrorForCode(a.ErrorCode)
	}
	start = partition.StartPoint{Tier: a.Tier, LogStart: a.LogStart, Offset: a.Offset, Snapshot: slices.Clone(a.Snapshot)}
	for _, e := range a.Epochs {
		start.Epochs = append(start.Epochs, epoch.Entry{Epoch: e.Epoch, Start: e.Offset})
	}
	return start, nil
}
