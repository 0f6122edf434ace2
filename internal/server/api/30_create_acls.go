package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/security/authorizer"
)

// CreateAcls (key 30) adds ACLs. The controller decides, and the ACLs are in force on this broker when it responds.
func createACLsAPI() API {
	return aclAPI(30, answer((*Service).createACLs),
		"An ACL with the value ANY or MATCH gets INVALID_REQUEST. Apache Kafka fails the request with UNKNOWN_SERVER_ERROR.")
}

func (s *Service) createACLs(ctx context.Context, r *Request, q *kmsg.CreateACLsRequest) *kmsg.CreateACLsResponse {
	resp, err := forwardACLChange[*kmsg.CreateACLsResponse](ctx, s, r)
	if err != nil {
		return authorizer.RefuseCreations(q, err)
	}
	return resp
}
