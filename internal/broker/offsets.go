package broker

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/tiered"
)

// Special timestamps of ListOffsets.
const (
	latestOffset          int64 = -1
	earliestOffset        int64 = -2
	maxTimestamp          int64 = -3
	earliestLocal         int64 = -4
	latestTiered          int64 = -5
	earliestPendingUpload int64 = -6
)

// ListOffsets answers for each partition in the order of the request.
func (b *Broker) ListOffsets(ctx context.Context, req ListOffsetsRequest) []ListedOffset {
	var answered commitWaits
	for i := range req.Partitions {
		if p := &req.Partitions[i]; req.ReplicaID == model.NoLeader && p.Timestamp != earliestOffset {
			answered.add(b, p.Topic, p.Partition)
		}
	}
	answered.await(ctx, &b.loops)
	out := make([]ListedOffset, len(req.Partitions))
	for i := range req.Partitions {
		out[i] = b.listOffset(&req, &req.Partitions[i])
	}
	b.awaitOffsets(ctx, &req, out)
	for i := range out {
		if out[i].Err != nil {
			out[i] = ListedOffset{Err: out[i].Err, Offset: model.NoOffset, Timestamp: model.NoTimestamp, LeaderEpoch: model.NoEpoch}
		}
	}
	return out
}

func (b *Broker) listOffset(req *ListOffsetsRequest, p *ListOffsetsPartition) ListedOffset {
	r, err := b.lookup(TopicRef{Name: p.Topic}, p.Partition)
	if err != nil {
		return ListedOffset{Err: err}
	}
	// Only a debug consumer may ask a follower.
	if err := r.CheckLeaderEpoch(p.CurrentLeaderEpoch, req.ReplicaID != debugConsumer); err != nil {
		return ListedOffset{Err: err}
	}
	// A new leader's high watermark may be lower than its predecessor's. Until it has caught up, an answer that depends on it could move
	// a client backwards (KIP-207). The log start and records below the high watermark do not depend on it.
	lagging := req.ReplicaID == model.NoLeader && !r.HighWatermarkReachedEpoch()
	query := offsetQuery{r: r, p: p, upper: r.readableEnd(req)}
	var found ListedOffset
	if req.BySegment {
		found.SegmentOffsets, found.Err = query.segmentOffsets()
	} else {
		found = query.offset()
	}
	found.Err = r.damage.ReadError(found.Err)
	if lagging && found.Err == nil && (p.Timestamp == latestOffset || found.Offset == model.NoOffset) {
		found.Err = fmt.Errorf("%s: the high watermark has not reached the start of this leader's epoch: %w", r.Name, kerr.OffsetNotAvailable)
	}
	if found.Err == nil && p.Timestamp >= 0 && found.Offset >= 0 && req.Client.RestoresStore() {
		query.beginRead(req, found.Offset)
	}
	return found
}

// readableEnd returns the exclusive end of what the requester may see.
func (r *hosted) readableEnd(req *ListOffsetsRequest) int64 {
	o := r.Log().Offsets()
	switch {
	case req.ReplicaID != model.NoLeader:
		return o.LogEnd
	case req.ReadCommitted:
		return o.LastStable
	default:
		return o.HighWatermark
	}
}

// offsetQuery searches the disk and the tier for one partition of a ListOffsets request.
type offsetQuery struct {
	r *hosted
	// p is the question. It also keeps how far the tier was searched, because a query that waits for the store is repeated.
	p *ListOffsetsPartition
	// upper is the exclusive end of what the requester may see.
	upper int64
}

func (q offsetQuery) search() tiered.Search { return q.r.tier.Search(q.upper, &q.p.searched) }

func (q offsetQuery) offset() ListedOffset {
	ts := q.p.Timestamp
	none := ListedOffset{Offset: model.NoOffset, Timestamp: model.NoTimestamp, LeaderEpoch: model.NoEpoch}
	switch ts {
	case latestOffset:
		if q.p.RecordsEnd {
			q.upper = recordsEnd(q.r.Log(), q.upper)
		}
		return ListedOffset{Offset: q.upper, Timestamp: model.NoTimestamp, LeaderEpoch: q.r.Log().LatestEpoch()}
	case earliestOffset:
		return q.listed(q.r.Log().LogStartOffset())
	case earliestLocal:
		return q.listed(q.r.Log().LocalStart())
	case maxTimestamp:
		found, err := q.search().MaxTimestamp()
		if err != nil || found.Offset < 0 || found.Offset >= q.upper {
			none.Err = err
			return none
		}
		return ListedOffset{Offset: found.Offset, Timestamp: found.Timestamp, LeaderEpoch: found.LeaderEpoch}
	case latestTiered, earliestPendingUpload:
		offset, err := q.search().TierOffset(ts == earliestPendingUpload)
		if offset < 0 {
			none.Err = err
			return none
		}
		return q.listed(offset)
	}
	if ts < 0 {
		none.Err = fmt.Errorf("timestamp %d is none of the special ones: %w", ts, kerr.UnsupportedVersion)
		return none
	}
	found, ok, err := q.search().OffsetForTime(ts)
	if err != nil || !ok {
		none.Err = err
		return none
	}
	return ListedOffset{Offset: found.Offset, Timestamp: found.Timestamp, LeaderEpoch: found.LeaderEpoch}
}

// listed returns an offset with its leader epoch.
func (q offsetQuery) listed(offset int64) ListedOffset {
	return ListedOffset{Offset: offset, Timestamp: model.NoTimestamp, LeaderEpoch: q.r.Log().EpochAt(offset)}
}

// EpochEnds answers OffsetForLeaderEpoch in the order of the request.
func (b *Broker) EpochEnds(_ context.Context, ps []EpochEndPartition) []EpochEnd {
	out := make([]EpochEnd, len(ps))
	for i, p := range ps {
		out[i] = EpochEnd{LeaderEpoch: model.NoEpoch, EndOffset: model.NoOffset}
		r, err := b.lookup(TopicRef{Name: p.Topic}, p.Partition)
		if err == nil {
			err = r.CheckLeaderEpoch(p.CurrentLeaderEpoch, true)
		}
		if err != nil {
			out[i].Err = err
			continue
		}
		out[i].LeaderEpoch, out[i].EndOffset = r.Log().EpochEnd(p.LeaderEpoch)
	}
	return out
}
