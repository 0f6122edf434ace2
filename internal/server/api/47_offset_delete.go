package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// OffsetDelete (key 47) deletes committed offsets of topics that a group does not read any more (KIP-496).
func offsetDeleteAPI() API {
	return API{Key: 47, Min: 0, Max: 0, serve: answer((*Service).offsetDelete)}
}

func (s *Service) offsetDelete(ctx context.Context, r *Request, q *kmsg.OffsetDeleteRequest) *kmsg.OffsetDeleteResponse {
	if !s.mayGroup(r, kmsg.ACLOperationDelete, q.Group) {
		return &kmsg.OffsetDeleteResponse{ErrorCode: kerr.GroupAuthorizationFailed.Code}
	}
	out := offsetAnswer[kmsg.OffsetDeleteResponseTopicPartition]{result: func(partition int32, code int16) kmsg.OffsetDeleteResponseTopicPartition {
		return kmsg.OffsetDeleteResponseTopicPartition{Partition: partition, ErrorCode: code}
	}}
	ask := *q
	ask.Topics = nil
	for _, qt := range q.Topics {
		t := s.resolveOffsetTopic(r, kmsg.ACLOperationRead, offsetTopic{name: qt.Topic}, false)
		t.id = model.UUID{} // This API has no topic ids.
		accepted := slices.DeleteFunc(qt.Partitions, func(p kmsg.OffsetDeleteRequestTopicPartition) bool { return out.refuse(t, p.Partition) })
		if len(accepted) > 0 {
			ask.Topics = append(ask.Topics, kmsg.OffsetDeleteRequestTopic{Topic: t.name, Partitions: accepted})
		}
	}
	resp := s.Groups.OffsetDelete(ctx, r.Caller(), &ask)
	if resp.ErrorCode != 0 {
		return resp
	}
	for _, t := range resp.Topics {
		out.add(topicKey{name: t.Topic}, t.Partitions...)
	}
	resp.Topics = nil
	for _, t := range out.topics {
		resp.Topics = append(resp.Topics, kmsg.OffsetDeleteResponseTopic{Topic: t.name, Partitions: t.partitions})
	}
	return resp
}
