package api

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// WriteTxnMarkers (key 27) ends transactions in the logs of partitions. It is sent by transaction coordinators, and by
// kafka-transactions to abort a hanging transaction (KIP-664).
func writeTxnMarkersAPI() API {
	return API{Key: 27, Min: 1, Max: 2, Since: []string{"v2 version of the transaction (KIP-1228)"}, serve: answer((*Service).writeTxnMarkers)}
}

func (s *Service) writeTxnMarkers(ctx context.Context, r *Request, q *kmsg.WriteTxnMarkersRequest) *kmsg.WriteTxnMarkersResponse {
	if s.mayClusterQuietly(r, kmsg.ACLOperationAlter) || s.mayCluster(r, kmsg.ACLOperationClusterAction) {
		resp := WriteTxnMarkers(ctx, s.Data, q)
		if s.FullOfProducers != nil && s.FullOfProducers() {
			private.SetFullOfProducers(resp)
		}
		return resp
	}
	resp, _, slots := markerAnswers(q)
	for _, p := range slices.Concat(slots...) {
		p.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	}
	return resp
}

// WriteTxnMarkers serves a request without authorization. This broker's own coordinator calls it directly.
func WriteTxnMarkers(ctx context.Context, to broker.DataPlane, q *kmsg.WriteTxnMarkersRequest) *kmsg.WriteTxnMarkersResponse {
	resp, asks, slots := markerAnswers(q)
	for i, errs := range to.WriteMarkers(ctx, asks) {
		for k, err := range errs {
			slots[i][k].ErrorCode = protocol.CodeOf(err)
		}
	}
	return resp
}

// markerAnswers returns a response without errors. For each marker it also returns the broker's request and pointers to the
// partitions in the response.
func markerAnswers(q *kmsg.WriteTxnMarkersRequest) (resp *kmsg.WriteTxnMarkersResponse, asks []broker.MarkerRequest, slots [][]*kmsg.WriteTxnMarkersResponseMarkerTopicPartition) {
	resp = kmsg.NewPtrWriteTxnMarkersResponse()
	for i := range q.Markers {
		ask := markerRequest(&q.Markers[i])
		if len(ask.Partitions) == 0 {
			continue // Apache Kafka omits it from the response
		}
		ask.Sequence = protocol.MarkerSequenceOf(q)
		rm, slot := markerAnswer(&ask)
		resp.Markers, slots, asks = append(resp.Markers, rm), append(slots, slot), append(asks, ask)
	}
	return resp, asks, slots
}

// markerRequest lists the partitions of a marker, sorted and each once.
func markerRequest(m *kmsg.WriteTxnMarkersRequestMarker) broker.MarkerRequest {
	ask := broker.MarkerRequest{Marker: marker(m)}
	for i := range m.Topics {
		epochs := protocol.MarkerLeaderEpochs(&m.Topics[i])
		if epochs != nil && ask.LeaderEpochs == nil {
			ask.LeaderEpochs = map[model.TopicPartition]int32{}
		}
		for k, p := range m.Topics[i].Partitions {
			tp := model.TopicPartition{Topic: m.Topics[i].Topic, Partition: p}
			if ask.Partitions = append(ask.Partitions, tp); epochs != nil {
				ask.LeaderEpochs[tp] = epochs[k]
			}
		}
	}
	slices.SortFunc(ask.Partitions, func(a, b model.TopicPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	ask.Partitions = slices.Compact(ask.Partitions)
	return ask
}

// markerAnswer returns the answer for one marker without errors, and its entries in the order of ask.Partitions.
func markerAnswer(ask *broker.MarkerRequest) (rm kmsg.WriteTxnMarkersResponseMarker, slots []*kmsg.WriteTxnMarkersResponseMarkerTopicPartition) {
	rm.ProducerID = ask.Marker.ProducerID
	for i, tp := range ask.Partitions {
		if i == 0 || ask.Partitions[i-1].Topic != tp.Topic {
			rm.Topics = append(rm.Topics, kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: tp.Topic})
		}
		t := &rm.Topics[len(rm.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: tp.Partition})
	}
	for _, t := range rm.Topics {
		for k := range t.Partitions {
			slots = append(slots, &t.Partitions[k])
		}
	}
	return rm, slots
}

func marker(m *kmsg.WriteTxnMarkersRequestMarker) model.Marker {
	return model.Marker{
		ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, Commit: m.Committed,
		CoordinatorEpoch: m.CoordinatorEpoch, TransactionVersion: int16(m.TransactionVersion),
	}
}
