package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
)

// AlterPartition (key 56) asks the controller to change the ISR. Only partition leaders send it.
func alterPartitionAPI() API {
	return API{Key: 56, EntryBytes: 128, At: AtControllers, Min: 2, Max: 3, serve: answer((*Service).alterPartition)}
}

func (s *Service) alterPartition(ctx context.Context, r *Request, _ *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse {
	resp, err := forwardIfAllowed[*kmsg.AlterPartitionResponse](ctx, s, r, kmsg.ACLOperationClusterAction)
	if err != nil {
		resp = kmsg.NewPtrAlterPartitionResponse()
		resp.ErrorCode = protocol.CodeOf(err)
	}
	return resp
}
