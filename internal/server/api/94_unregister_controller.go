package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
)

// UnregisterController (key 94) makes the cluster forget a controller that is gone. It is forwarded to the active controller.
func unregisterControllerAPI() API {
	return API{
		Key: 94, At: AtAll, Min: 0, Max: 0,
		Deviations: []string{"A voter is refused. A dynamic quorum forgets stopped controllers by itself, so it accepts an unknown id."},
		serve:      answer((*Service).unregisterController),
	}
}

func (s *Service) unregisterController(ctx context.Context, r *Request, q *kmsg.UnregisterControllerRequest) *kmsg.UnregisterControllerResponse {
	refusal := s.requireCluster(r, kmsg.ACLOperationAlter)
	resp, err := forwardUnless[*kmsg.UnregisterControllerResponse](ctx, s, r, q, refusal)
	if err != nil {
		return &kmsg.UnregisterControllerResponse{ErrorCode: protocol.CodeOf(err), ErrorMessage: protocol.MessageOf(err)}
	}
	return resp
}
