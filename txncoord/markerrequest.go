package txncoord

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// markersVersion is the first version of WriteTxnMarkers that carries the transaction version (KIP-1228).
const markersVersion = 2

type markerKey struct {
	producerID int64
	tp         model.TopicPartition
}

// markerCodes returns the error codes of a response, which may be nil.
func markerCodes(resp *kmsg.WriteTxnMarkersResponse) map[markerKey]int16 {
	codes := map[markerKey]int16{}
	if resp == nil {
		return codes
	}
	for i := range resp.Markers {
		m := &resp.Markers[i]
		for j := range m.Topics {
			for _, p := range m.Topics[j].Partitions {
				codes[markerKey{m.ProducerID, model.TopicPartition{Topic: m.Topics[j].Topic, Partition: p.Partition}}] = p.ErrorCode
			}
		}
	}
	return codes
}

// markersRequest names each transaction once, with all its partitions at the broker. A producer has one transaction at a time,
// so its id tells them apart.
func markersRequest(items []pendingMarker) *kmsg.WriteTxnMarkersRequest {
	items = slices.Clone(items)
	slices.SortFunc(items, func(a, b pendingMarker) int {
		return cmp.Or(cmp.Compare(a.Producer.ID, b.Producer.ID), comparePartitions(a.tp, b.tp))
	})
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Version = markersVersion
	for i, it := range items {
		if i == 0 || items[i-1].Producer.ID != it.Producer.ID {
			m := kmsg.NewWriteTxnMarkersRequestMarker()
			m.ProducerID, m.ProducerEpoch, m.Committed = it.Producer.ID, it.Producer.Epoch, it.Commit
			m.CoordinatorEpoch, m.TransactionVersion = it.epoch, int8(it.Version)
			req.Markers = append(req.Markers, m)
		}
		addPartition(&req.Markers[len(req.Markers)-1], it.tp)
	}
	return req
}

// addPartition must be called in the order of the topics.
func addPartition(m *kmsg.WriteTxnMarkersRequestMarker, tp model.TopicPartition) {
	if n := len(m.Topics); n == 0 || m.Topics[n-1].Topic != tp.Topic {
		t := kmsg.NewWriteTxnMarkersRequestMarkerTopic()
		t.Topic = tp.Topic
		m.Topics = append(m.Topics, t)
	}
	t := &m.Topics[len(m.Topics)-1]
	t.Partitions = append(t.Partitions, tp.Partition)
}
