package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// ConsumerGroupDescribe (key 69) describes consumer groups (KIP-848).
func consumerGroupDescribeAPI() API {
	return API{Key: 69, EntryBytes: 768, Min: 0, Max: 1, Since: []string{"v1 member type (KIP-1099)"}, serve: answer((*Service).consumerGroupDescribe)}
}

const hiddenTopicsMessage = "The group has described topic(s) that the client is not authorized to describe."

func (s *Service) consumerGroupDescribe(ctx context.Context, r *Request, q *kmsg.ConsumerGroupDescribeRequest) *kmsg.ConsumerGroupDescribeResponse {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	refuse := func(id string, err *kerr.Error, message *string) {
		g := kmsg.NewConsumerGroupDescribeResponseGroup()
		g.Group, g.ErrorCode, g.ErrorMessage = id, err.Code, message
		resp.Groups = append(resp.Groups, g)
	}
	ask := *q
	if ask.Groups = s.describableGroups(r, q.Groups, refuse); len(ask.Groups) == 0 {
		return resp
	}
	for _, g := range s.Groups.ConsumerGroupDescribe(ctx, r.Caller(), &ask).Groups {
		if !s.mayDescribeTopics(r, assignedTopics(&g)) {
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

// describableGroups returns the groups that the requester may describe, and refuses the others. A repeated id counts once,
// or a small request could demand a huge answer.
func (s *Service) describableGroups(r *Request, ids []string, refuse func(id string, err *kerr.Error, message *string)) (allowed []string) {
	seen := map[string]bool{}
	for _, id := range ids {
		switch {
		case seen[id]:
		case s.mayGroup(r, kmsg.ACLOperationDescribe, id):
			allowed = append(allowed, id)
		default:
			refuse(id, kerr.GroupAuthorizationFailed, nil)
		}
		seen[id] = true
	}
	return allowed
}

// assignedTopics returns each topic of the members' current and target assignments once.
func assignedTopics(g *kmsg.ConsumerGroupDescribeResponseGroup) []string {
	topics := map[string]bool{}
	for i := range g.Members {
		for _, a := range []kmsg.Assignment{g.Members[i].Assignment, g.Members[i].TargetAssignment} {
			for _, t := range a.TopicPartitions {
				topics[t.Topic] = true
			}
		}
	}
	return lists.SortedKeys(topics)
}
