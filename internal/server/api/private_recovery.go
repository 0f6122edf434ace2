package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
)

// Recovery tells how far this controller has come in a recovery.
type Recovery interface {
	Answer(req *private.RecoveryRequest) *private.RecoveryResponse
}

// Recovery (private) lets the nodes on which `kbroker recover` was run agree on the metadata of the recovered cluster.
func recoveryAPI() API {
	return API{Key: private.KeyRecovery, At: AtControllers, serve: answer((*Service).recovery)}
}

func (s *Service) recovery(_ context.Context, r *Request, q *private.RecoveryRequest) *private.RecoveryResponse {
	if !s.mayCluster(r, kmsg.ACLOperationClusterAction) {
		return &private.RecoveryResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
	}
	return s.Recovery.Answer(q)
}

// recoveryKeys are the requests that a controller answers before it has a quorum.
var recoveryKeys = []int16{int16(kmsg.ApiVersions), int16(kmsg.SASLHandshake), int16(kmsg.SASLAuthenticate), private.KeyRecovery}
