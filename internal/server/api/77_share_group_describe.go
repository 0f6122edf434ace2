package api

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// ShareGroupDescribe (key 77) describes share groups (KIP-932).
func shareGroupDescribeAPI() API {
	return API{Key: 77, EntryBytes: 768, Min: 1, Max: 1, serve: answer((*Service).shareGroupDescribe)}
}

func (s *Service) shareGroupDescribe(ctx context.Context, r *Request, q *kmsg.ShareGroupDescribeRequest) *kmsg.ShareGroupDescribeResponse {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	refuse := func(id string, err *kerr.Error, message *string) {
		resp.Groups = append(resp.Groups, kmsg.ShareGroupDescribeResponseGroup{GroupID: id, ErrorCode: err.Code, ErrorMessage: message, AuthorizedOperations: math.MinInt32})
	}
	ask := *q
	if ask.GroupIDs = s.describableGroups(r, q.GroupIDs, refuse); len(ask.GroupIDs) == 0 {
		return resp
	}
	for _, g := range s.Groups.ShareGroupDescribe(ctx, r.Caller(), &ask).Groups {
		topics := map[string]bool{}
		for _, m := range g.Members {
			for _, t := range m.Assignment.TopicPartitions {
				topics[t.Topic] = true
			}
		}
		if !s.mayDescribeTopics(r, lists.SortedKeys(topics)) {
			refuse(g.GroupID, kerr.TopicAuthorizationFailed, new(hiddenTopicsMessage))
			continue
		}
		if q.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = s.operations(r, kmsg.ACLResourceTypeGroup, g.GroupID)
		}
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}
