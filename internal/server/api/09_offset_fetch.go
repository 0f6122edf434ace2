package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol"
)

// OffsetFetch (key 9) returns the committed offsets of groups.
func offsetFetchAPI() API {
	return API{
		Key: 9, Min: 1, Max: 10, Legacy: 1,
		Since: []string{
			"v2 null for all topics, error of the group", "v5 leader epoch (KIP-320)", "v7 only stable offsets (KIP-447)",
			"v8 many groups at once (KIP-709)", "v9 members of the new group protocol (KIP-848)", "v10 topic ids (KIP-848)",
		},
		serve: answer((*Service).offsetFetch),
	}
}

// fetchOffsetsVersion is the version sent to the coordinator. It has a list of groups, and topic names.
const fetchOffsetsVersion = 9

func (s *Service) offsetFetch(ctx context.Context, r *Request, q *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	if r.Version < 8 {
		return oldOffsets(r.Version, s.offsetsOf(ctx, r, q, oldOffsetGroup(q)))
	}
	resp := kmsg.NewPtrOffsetFetchResponse()
	for i := range q.Groups {
		g := &q.Groups[i]
		fetch := func() kmsg.OffsetFetchResponseGroup { return s.offsetsOf(ctx, r, q, g) }
		resp.Groups = append(resp.Groups, withinLimit(s, r, fetch, func(err error) kmsg.OffsetFetchResponseGroup {
			return failedOffsets(r.Version, g, protocol.CodeOf(err))
		}))
	}
	return resp
}

// oldOffsetGroup converts a single-group request to the form of version 8 and later.
func oldOffsetGroup(q *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchRequestGroup {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = q.Group
	if q.Topics == nil && q.Version >= 2 {
		return &g
	}
	g.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(q.Topics))
	for i := range q.Topics {
		g.Topics[i].Topic, g.Topics[i].Partitions = q.Topics[i].Topic, q.Topics[i].Partitions
	}
	return &g
}

// oldOffsets converts a group's result to a response before version 8. Version 1 has no group-level error.
func oldOffsets(version int16, g kmsg.OffsetFetchResponseGroup) *kmsg.OffsetFetchResponse {
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.ErrorCode = g.ErrorCode
	for i := range g.Topics {
		t := kmsg.NewOffsetFetchResponseTopic()
		t.Topic = g.Topics[i].Topic
		for _, p := range g.Topics[i].Partitions {
			op := kmsg.OffsetFetchResponseTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, ErrorCode: p.ErrorCode,
			}
			if version < 2 && g.ErrorCode != 0 {
				op.ErrorCode = g.ErrorCode
			}
			t.Partitions = append(t.Partitions, op)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// offsetsOf answers for one group. Nil topics mean all that have offsets. As in Kafka, refused topics come last.
func (s *Service) offsetsOf(ctx context.Context, r *Request, q *kmsg.OffsetFetchRequest, g *kmsg.OffsetFetchRequestGroup) kmsg.OffsetFetchResponseGroup {
	if !s.mayGroup(r, kmsg.ACLOperationDescribe, g.Group) {
		return failedOffsets(r.Version, g, kerr.GroupAuthorizationFailed.Code)
	}
	accepted := *g
	accepted.Topics = g.Topics[:0:0] // Nil stays nil.
	var refused []kmsg.OffsetFetchResponseGroupTopic
	for _, qt := range g.Topics {
		t := s.resolveOffsetTopic(r, kmsg.ACLOperationDescribe, offsetTopic{name: qt.Topic, id: qt.TopicID}, r.Version >= offsetsByID)
		if qt.Topic = t.name; t.err != nil {
			refused = append(refused, noOffsets(&qt, protocol.CodeOf(t.err)))
		} else {
			accepted.Topics = append(accepted.Topics, qt)
		}
	}
	got := s.Groups.OffsetFetch(ctx, r.Caller(), &kmsg.OffsetFetchRequest{
		Version: fetchOffsetsVersion, RequireStable: q.RequireStable, Groups: []kmsg.OffsetFetchRequestGroup{accepted},
	})
	if len(got.Groups) != 1 {
		return failedOffsets(r.Version, g, kerr.UnknownServerError.Code)
	}
	answer := got.Groups[0]
	if answer.ErrorCode != 0 {
		return failedOffsets(r.Version, g, answer.ErrorCode)
	}
	if g.Topics == nil {
		answer.Topics = slices.DeleteFunc(answer.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
			return r.Version >= offsetsByID && t.TopicID == [16]byte{} || !s.maySeeTopic(r, t.Topic)
		})
	}
	answer.Topics = append(answer.Topics, refused...)
	return answer
}

// failedOffsets returns the result for a group-level error. Version 1 has no field for it, so every partition carries it.
func failedOffsets(version int16, g *kmsg.OffsetFetchRequestGroup, code int16) kmsg.OffsetFetchResponseGroup {
	rg := kmsg.NewOffsetFetchResponseGroup()
	rg.Group, rg.ErrorCode = g.Group, code
	if version < 2 {
		for i := range g.Topics {
			rg.Topics = append(rg.Topics, noOffsets(&g.Topics[i], code))
		}
	}
	return rg
}

// noOffsets returns a topic's partitions without offsets.
func noOffsets(qt *kmsg.OffsetFetchRequestGroupTopic, code int16) kmsg.OffsetFetchResponseGroupTopic {
	rt := kmsg.NewOffsetFetchResponseGroupTopic()
	rt.Topic, rt.TopicID = qt.Topic, qt.TopicID
	for _, p := range qt.Partitions {
		rp := kmsg.NewOffsetFetchResponseGroupTopicPartition()
		rp.Partition, rp.Offset, rp.LeaderEpoch, rp.ErrorCode = p, model.NoOffset, model.NoEpoch, code
		rp.Metadata = new(string)
		rt.Partitions = append(rt.Partitions, rp)
	}
	return rt
}
