package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// DemoteBroker (private) takes the leaderships off a broker, or gives them back. It needs the permission of ElectLeaders, and is
// forwarded to the controller.
func demoteBrokerAPI() API {
	return API{Key: private.KeyDemoteBroker, At: AtAll, serve: answer((*Service).demoteBroker)}
}

func (s *Service) demoteBroker(ctx context.Context, r *Request, q *private.DemoteBrokerRequest) *private.DemoteBrokerResponse {
	var refusal error
	if !s.mayCluster(r, kmsg.ACLOperationAlter) {
		refusal = kerr.ClusterAuthorizationFailed
	} else if err := s.Cluster.Image().RequireDemotions(); err != nil { // Apache Kafka's controller would give no reason.
		refusal = kafkaError(kerr.UnsupportedVersion, "%v", err)
	}
	resp, err := forwardUnless[*private.DemoteBrokerResponse](ctx, s, r, q, refusal)
	if err != nil {
		resp = &private.DemoteBrokerResponse{ErrorCode: protocol.CodeOf(err), ErrorMessage: protocol.MessageOf(err)}
	}
	details := auditlog.Details{"demoted": q.Demoted}
	s.Audit.RecordChange(r.Caller(), "DemoteBroker", "broker", fmt.Sprint(q.BrokerID), details, resp.ErrorCode, resp.ErrorMessage)
	return resp
}
