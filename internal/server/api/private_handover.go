package api

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// Handover tells how far the replacement of Apache Kafka's controllers has come.
type Handover interface {
	// Status answers for the controller of this node. Errors wrap a *kerr.Error.
	Status(who Caller, req *private.HandoverRequest) (*private.HandoverResponse, error)
	// Describe asks all controllers on behalf of a client.
	Describe(ctx context.Context) *private.DescribeHandoverResponse
}

// Handover (private) lets the successors of Apache Kafka's controllers agree on their first metadata.
func handoverAPI() API {
	return API{Key: private.KeyHandover, At: AtControllers, serve: answer((*Service).handover)}
}

func (s *Service) handover(_ context.Context, r *Request, q *private.HandoverRequest) (resp *private.HandoverResponse) {
	var err error = kerr.ClusterAuthorizationFailed
	if s.mayCluster(r, kmsg.ACLOperationClusterAction) {
		resp, err = s.Handover.Status(r.Caller(), q)
	}
	if err != nil {
		return &private.HandoverResponse{ErrorCode: protocol.CodeOf(err), ErrorMessage: protocol.MessageOf(err)}
	}
	return resp
}

// DescribeHandover (private) reports the state of the controllers to the command line.
func describeHandoverAPI() API {
	return API{Key: private.KeyDescribeHandover, At: AtBrokers, serve: answer((*Service).describeHandover)}
}

func (s *Service) describeHandover(ctx context.Context, r *Request, _ *private.DescribeHandoverRequest) *private.DescribeHandoverResponse {
	if !s.mayCluster(r, kmsg.ACLOperationDescribe) {
		return &private.DescribeHandoverResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
	}
	return s.Handover.Describe(ctx)
}

// kraftClientPrefix begins the client id with which Apache Kafka's nodes vote and read their metadata log.
const kraftClientPrefix = "raft-client-"

var handoverKeys = []int16{int16(kmsg.ApiVersions), int16(kmsg.SASLHandshake), int16(kmsg.SASLAuthenticate), private.KeyHandover}

// playsDead reports whether a controller closes the connection, as if it were down. Brokers must not take a controller that waits
// for the handover for a working one. A remaining controller of Apache Kafka would log an error for every vote that it cannot send.
func (s *Service) playsDead(a *API, r *Request) bool {
	client := r.Caller().ClientID
	if s.RecoveryOnly {
		return !slices.Contains(recoveryKeys, a.Key)
	}
	if s.HandoverOnly {
		return client != private.HandoverClientID || !slices.Contains(handoverKeys, a.Key)
	}
	return a.Key == int16(kmsg.ApiVersions) && strings.HasPrefix(client, kraftClientPrefix)
}
