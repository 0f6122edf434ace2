package kraftest

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// pieceBytes is small, so that logs and snapshots take several answers and are cut inside a batch.
const pieceBytes = 1000

// refusalLocked returns the error code with which a voter answers a request in an epoch.
func (q *Quorum) refusalLocked(voter, epoch int32) int16 {
	switch {
	case epoch < q.epoch:
		return kerr.FencedLeaderEpoch.Code
	case epoch > q.epoch:
		return kerr.UnknownLeaderEpoch.Code
	case voter != q.leader || q.resigned == q.epoch:
		return kerr.NotLeaderForPartition.Code
	}
	return 0
}

func (q *Quorum) fetch(ctx context.Context, voter int32, req *kmsg.FetchRequest) *kmsg.FetchResponse {
	if req.ClusterID != nil && *req.ClusterID != q.clusterID {
		return &kmsg.FetchResponse{ErrorCode: kerr.InconsistentClusterID.Code}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(req.MaxWaitMillis)*time.Millisecond)
	defer cancel()
	for {
		changed := q.changed.Next()
		resp, idle := q.read(voter, &req.Topics[0].Partitions[0])
		if !idle {
			return resp
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return resp
		}
	}
}

func (q *Quorum) read(voter int32, want *kmsg.FetchRequestTopicPartition) (resp *kmsg.FetchResponse, idle bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := kmsg.NewFetchResponseTopicPartition()
	p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch, p.HighWatermark = q.leader, q.epoch, -1
	if want.LastFetchedEpoch < 0 || want.LastFetchedEpoch > want.CurrentLeaderEpoch {
		p.ErrorCode = kerr.InvalidRequest.Code
	} else if p.ErrorCode = q.refusalLocked(voter, want.CurrentLeaderEpoch); p.ErrorCode == 0 {
		idle = q.readLocked(want, &p)
	}
	resp = &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{TopicID: model.KRaftTopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}}
	if host, text, err := net.SplitHostPort(q.addresses[q.leader]); err == nil {
		port, _ := strconv.Atoi(text) // a listener's own
		resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: q.leader, Host: host, Port: int32(port)}}
	}
	return resp, idle
}

func (q *Quorum) readLocked(want *kmsg.FetchRequestTopicPartition, p *kmsg.FetchResponseTopicPartition) (idle bool) {
	known, committedEpoch := q.start, q.start.Epoch // known is the end of the reader's last epoch
	var records []byte
	for _, b := range q.batches {
		if b.LeaderEpoch() <= want.LastFetchedEpoch {
			known = kraft.Position{EndOffset: b.NextOffset(), Epoch: b.LeaderEpoch()}
		}
		if b.NextOffset() <= q.highWatermark {
			committedEpoch = b.LeaderEpoch()
		}
		if b.NextOffset() > want.FetchOffset {
			if records != nil {
				b = b[:max(0, min(len(b), pieceBytes-len(records)))]
			}
			records = append(records, b...)
		}
	}
	if committedEpoch == q.epoch {
		p.HighWatermark = q.highWatermark
	}
	switch {
	case want.FetchOffset < q.start.EndOffset || want.LastFetchedEpoch < q.start.Epoch:
		p.SnapshotID.EndOffset, p.SnapshotID.Epoch = q.start.EndOffset, q.start.Epoch
	case known.Epoch != want.LastFetchedEpoch || known.EndOffset < want.FetchOffset:
		p.DivergingEpoch.EndOffset, p.DivergingEpoch.Epoch = known.EndOffset, known.Epoch
	default:
		p.RecordBatches, idle = records, records == nil
	}
	return idle
}

func (q *Quorum) fetchSnapshot(voter int32, req *kmsg.FetchSnapshotRequest) *kmsg.FetchSnapshotResponse {
	q.mu.Lock()
	defer q.mu.Unlock()
	want, p := &req.Topics[0].Partitions[0], kmsg.NewFetchSnapshotResponseTopicPartition()
	switch p.ErrorCode = q.refusalLocked(voter, want.CurrentLeaderEpoch); {
	case p.ErrorCode != 0:
	case q.start != kraft.Position{EndOffset: want.SnapshotID.EndOffset, Epoch: want.SnapshotID.Epoch}:
		p.ErrorCode = kerr.SnapshotNotFound.Code
	case want.Position >= int64(len(q.snapshot)):
		p.ErrorCode = kerr.PositionOutOfRange.Code
	default:
		p.Size, p.Position = int64(len(q.snapshot)), want.Position
		p.Bytes = q.snapshot[p.Position:min(p.Size, p.Position+pieceBytes)]
	}
	return &kmsg.FetchSnapshotResponse{Topics: []kmsg.FetchSnapshotResponseTopic{{Topic: req.Topics[0].Topic, Partitions: []kmsg.FetchSnapshotResponseTopicPartition{p}}}}
}
