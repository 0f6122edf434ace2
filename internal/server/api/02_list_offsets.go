package api

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/coordinator/readers/clients"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// ListOffsets (key 2) finds offsets by time, and the ends of a log.
func listOffsetsAPI() API {
	return API{
		Key: 2, Min: 1, Max: 11, Legacy: 1,
		Since: []string{
			"v2 isolation level", "v4 leader epochs (KIP-320)", "v7 largest timestamp (KIP-734)", "v8 earliest local (KIP-405)",
			"v9 latest tiered (KIP-1005)", "v10 timeout", "v11 earliest pending upload (KIP-1023)",
		},
		Deviations: []string{"The largest timestamp is also looked for in tiered storage."},
		serve:      answer((*Service).listOffsets),
	}
}

// listOffsetsSince returns the version that introduced a special timestamp.
func listOffsetsSince(timestamp int64) (version int16, known bool) {
	switch timestamp {
	case -1, -2:
		return 0, true
	case -3:
		return 7, true
	case -4:
		return 8, true
	case -5:
		return 9, true
	case -6:
		return 11, true
	}
	return 0, false
}

func (s *Service) listOffsets(ctx context.Context, r *Request, q *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	resp := kmsg.NewPtrListOffsetsResponse()
	ask := broker.ListOffsetsRequest{ReplicaID: q.ReplicaID, ReadCommitted: q.IsolationLevel == readCommitted, BySegment: r.Version == 0}
	if q.ReplicaID == model.NoLeader {
		ask.Client = clients.Client{ID: r.Caller().ClientID, Host: r.Peer.Host, Port: r.Peer.Port}
	}
	if r.Version >= 10 {
		ask.Timeout = time.Duration(q.TimeoutMillis) * time.Millisecond
	}
	levelKnown := q.IsolationLevel == 0 || ask.ReadCommitted
	var slots []*kmsg.ListOffsetsResponseTopicPartition
	named := timesNamed(q)
	resp.Topics = make([]kmsg.ListOffsetsResponseTopic, len(q.Topics))
	for i := range q.Topics {
		qt, rt := &q.Topics[i], &resp.Topics[i]
		rt.Topic = qt.Topic
		rt.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, 0, len(qt.Partitions)) // must not grow: slots point into it
		allowed := s.followsSchemas(r, qt.Topic) || s.mayTopic(r, kmsg.ACLOperationDescribe, qt.Topic)
		for k := range qt.Partitions {
			qp := &qt.Partitions[k]
			tp := model.TopicPartition{Topic: qt.Topic, Partition: qp.Partition}
			times := named[tp]
			if times == alreadyRefused {
				continue
			}
			rt.Partitions = append(rt.Partitions, kmsg.NewListOffsetsResponseTopicPartition())
			rp := &rt.Partitions[len(rt.Partitions)-1]
			rp.Partition = qp.Partition
			since, special := listOffsetsSince(qp.Timestamp)
			switch {
			case !allowed:
				rp.ErrorCode = kerr.TopicAuthorizationFailed.Code
			case times > 1 || !levelKnown:
				rp.ErrorCode = kerr.InvalidRequest.Code
				named[tp] = alreadyRefused
			case qp.Timestamp < 0 && (!special || r.Version < since):
				rp.ErrorCode = kerr.UnsupportedVersion.Code
			default:
				slots = append(slots, rp)
				ask.Partitions = append(ask.Partitions, broker.ListOffsetsPartition{
					Topic: qt.Topic, Partition: qp.Partition, Timestamp: qp.Timestamp, CurrentLeaderEpoch: qp.CurrentLeaderEpoch,
					RecordsEnd: private.AsksForRecordsEnd(qp),
				})
				if ask.BySegment {
					ask.Partitions[len(slots)-1].MaxOffsets = qp.MaxNumOffsets
				}
			}
		}
	}
	resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.ListOffsetsResponseTopic) bool { return len(t.Partitions) == 0 })
	if len(slots) == 0 {
		return resp
	}
	for i, found := range s.Data.ListOffsets(ctx, ask) {
		rp := slots[i]
		rp.ErrorCode, rp.OldStyleOffsets = protocol.CodeOf(found.Err), found.SegmentOffsets
		if r.Version < 5 && rp.ErrorCode == kerr.OffsetNotAvailable.Code {
			rp.ErrorCode = kerr.LeaderNotAvailable.Code // older clients would not retry (KIP-207)
		}
		rp.Offset, rp.Timestamp, rp.LeaderEpoch = found.Offset, found.Timestamp, found.LeaderEpoch
	}
	return resp
}

// alreadyRefused replaces a partition's count once its error is in the response.
const alreadyRefused = -1

// timesNamed counts how often a request names each of its partitions.
func timesNamed(q *kmsg.ListOffsetsRequest) map[model.TopicPartition]int {
	times := map[model.TopicPartition]int{}
	for i := range q.Topics {
		for k := range q.Topics[i].Partitions {
			times[model.TopicPartition{Topic: q.Topics[i].Topic, Partition: q.Topics[i].Partitions[k].Partition}]++
		}
	}
	return times
}
