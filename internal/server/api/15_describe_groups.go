package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
)

// DescribeGroups (key 15) describes groups of the classic protocol.
func describeGroupsAPI() API {
	return API{
		Key: 15, EntryBytes: 768, Min: 0, Max: 6,
		Since:      []string{"v3 authorized operations (KIP-430)", "v4 static members (KIP-345)", "v6 GROUP_ID_NOT_FOUND and messages (KIP-1043)"},
		Deviations: []string{"A group that is named twice is described once."},
		serve:      answer((*Service).describeGroups),
	}
}

func (s *Service) describeGroups(ctx context.Context, r *Request, q *kmsg.DescribeGroupsRequest) *kmsg.DescribeGroupsResponse {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	ask := *q
	var denied []kmsg.DescribeGroupsResponseGroup
	ask.Groups = s.describableGroups(r, q.Groups, func(id string, err *kerr.Error, _ *string) {
		denied = append(denied, refusedGroup(id, err))
	})
	if len(ask.Groups) > 0 {
		resp = s.Groups.DescribeGroups(ctx, r.Caller(), &ask)
	}
	for i, g := range resp.Groups {
		if q.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = s.operations(r, kmsg.ACLResourceTypeGroup, g.Group)
		}
		resp.Groups[i] = withinLimit(s, r, func() kmsg.DescribeGroupsResponseGroup { return g }, func(err error) kmsg.DescribeGroupsResponseGroup {
			refused := refusedGroup(g.Group, err)
			refused.ErrorMessage = protocol.MessageOf(err)
			return refused
		})
	}
	resp.Groups = append(resp.Groups, denied...)
	return resp
}

func refusedGroup(id string, err error) kmsg.DescribeGroupsResponseGroup {
	g := kmsg.NewDescribeGroupsResponseGroup()
	g.Group, g.ErrorCode = id, protocol.CodeOf(err)
	return g
}
