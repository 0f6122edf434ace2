package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
)

// DescribeQuorum (key 55) describes the metadata quorum (KIP-595). It is forwarded to the controller.
func describeQuorumAPI() API {
	return API{
		Key: 55, At: AtAll, Min: 0, Max: 2,
		Since:      []string{"v1 times of the last fetch (KIP-836)", "v2 nodes and error messages (KIP-853)"},
		Deviations: []string{"In a dynamic quorum only controllers have a directory id, which tells standby controllers from brokers."},
		serve:      answer((*Service).describeQuorum),
	}
}

func (s *Service) describeQuorum(ctx context.Context, r *Request, _ *kmsg.DescribeQuorumRequest) *kmsg.DescribeQuorumResponse {
	resp, err := forwardIfAllowed[*kmsg.DescribeQuorumResponse](ctx, s, r, kmsg.ACLOperationDescribe)
	if err == nil {
		return resp
	}
	resp = kmsg.NewPtrDescribeQuorumResponse()
	resp.ErrorCode, resp.ErrorMessage = protocol.CodeOf(err), protocol.MessageOf(err)
	return resp
}
