package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol"
)

// DescribeShareGroupOffsets (key 90) returns the start offsets and the lag of share groups (KIP-932).
func describeShareGroupOffsetsAPI() API {
	return API{
		Key: 90, EntryBytes: 768, Min: 0, Max: 1, Since: []string{"v1 lag (KIP-1226)"},
		Deviations: []string{"The start offset includes the last acknowledgement. Apache Kafka shows the one before it, with the same lag."},
		serve:      answer((*Service).describeShareGroupOffsets),
	}
}

func (s *Service) describeShareGroupOffsets(ctx context.Context, r *Request, q *kmsg.DescribeShareGroupOffsetsRequest) *kmsg.DescribeShareGroupOffsetsResponse {
	resp, seen := kmsg.NewPtrDescribeShareGroupOffsetsResponse(), map[string]bool{}
	for _, g := range q.Groups {
		if !seen[g.GroupID] { // Otherwise a small request could demand a huge answer.
			seen[g.GroupID], resp.Groups = true, append(resp.Groups, s.shareGroupOffsets(ctx, r, g))
		}
	}
	return resp
}

func (s *Service) shareGroupOffsets(ctx context.Context, r *Request, ask kmsg.DescribeShareGroupOffsetsRequestGroup) kmsg.DescribeShareGroupOffsetsResponseGroup {
	type topic = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	if !s.mayGroup(r, kmsg.ACLOperationDescribe, ask.GroupID) {
		return kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: ask.GroupID, ErrorCode: kerr.GroupAuthorizationFailed.Code}
	}
	var denied []topic
	ask.Topics = slices.DeleteFunc(ask.Topics, func(t kmsg.DescribeShareGroupOffsetsRequestGroupTopic) bool {
		if s.mayTopic(r, kmsg.ACLOperationDescribe, t.Topic) {
			return false
		}
		refused := topic{Topic: t.Topic}
		for _, index := range t.Partitions {
			refused.Partitions = append(refused.Partitions, kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{
				Partition: index, StartOffset: model.NoOffset, Lag: -1, ErrorCode: kerr.TopicAuthorizationFailed.Code, ErrorMessage: protocol.MessageOf(kerr.TopicAuthorizationFailed)})
		}
		denied = append(denied, refused)
		return true
	})
	g := s.Groups.DescribeShareGroupOffsets(ctx, ask)
	g.Topics = append(slices.DeleteFunc(g.Topics, func(t topic) bool { return !s.maySeeTopic(r, t.Topic) }), denied...)
	return g
}
