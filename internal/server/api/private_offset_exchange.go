package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/protocol/private"
)

// OffsetExchange (private) exchanges compaction progress between leaders and followers.
func offsetExchangeAPI() API {
	return API{Key: private.KeyOffsetExchange, At: AtBrokers, serve: answer((*Service).offsetExchange)}
}

func (s *Service) offsetExchange(_ context.Context, r *Request, q *private.OffsetExchangeRequest) *private.OffsetExchangeResponse {
	if !s.mayCluster(r, kmsg.ACLOperationClusterAction) || !s.checkBrokerListener(r) {
		return &private.OffsetExchangeResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
	}
	return s.Data.ExchangeOffsets(q)
}

// checkBrokerListener reports whether a request came through the inter-broker listener of any broker, and logs it otherwise.
// That keeps clients out even where all have CLUSTER_ACTION. Brokers differ while a cluster moves to another listener, so each
// registers its own choice first. A sender whose registration has not arrived here yet is refused, and retries.
func (s *Service) checkBrokerListener(r *Request) bool {
	img, listener := s.Cluster.Image(), r.Peer.Listener
	if listener == s.Cluster.Config().Node.InterBroker {
		return true
	}
	for b := range img.Brokers() {
		if len(b.Listeners) > 0 && b.Listeners[0].Name == listener && img.Policy().PrivateMessagesWith(b.ID) {
			return true
		}
	}
	s.limitedLog.Warn("refused an offset exchange on a listener that is not the inter.broker.listener.name of any broker",
		zap.String("listener", listener), zap.Stringer("principal", r.Peer.Principal), zap.String("host", r.Peer.Host))
	return false
}
