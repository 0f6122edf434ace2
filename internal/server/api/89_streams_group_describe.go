package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator/group/streams"
)

// StreamsGroupDescribe (key 89) describes streams groups (KIP-1071).
func streamsGroupDescribeAPI() API {
	return API{Key: 89, EntryBytes: 768, Min: 0, Max: 1, Since: []string{"v1 assignor, status of the topology description"}, serve: answer((*Service).streamsGroupDescribe)}
}

func (s *Service) streamsGroupDescribe(ctx context.Context, r *Request, q *kmsg.StreamsGroupDescribeRequest) *kmsg.StreamsGroupDescribeResponse {
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	refuse := func(id string, err *kerr.Error, message *string) {
		g := kmsg.NewStreamsGroupDescribeResponseGroup()
		g.Group, g.ErrorCode, g.ErrorMessage = id, err.Code, message
		resp.Groups = append(resp.Groups, g)
	}
	ask := *q
	if ask.Groups = s.describableGroups(r, q.Groups, refuse); len(ask.Groups) == 0 {
		return resp
	}
	hidden := func(t kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology) bool {
		internal := streams.TopicNames(slices.Concat(t.RepartitionSourceTopics, t.StateChangelogTopics))
		return !s.mayDescribeTopics(r, slices.Concat(t.SourceTopics, t.RepartitionSinkTopics, internal))
	}
	for _, g := range s.Groups.StreamsGroupDescribe(ctx, r.Caller(), &ask).Groups {
		if g.Topology != nil && slices.ContainsFunc(g.Topology.Subtopologies, hidden) {
			refuse(g.Group, kerr.TopicAuthorizationFailed, new(hiddenTopicsMessage))
			continue
		}
		if q.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = s.operations(r, kmsg.ACLResourceTypeGroup, g.Group)
		}
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}
