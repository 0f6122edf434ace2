package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
)

// PushTelemetry (key 72) receives the metrics of a client (KIP-714). As in Kafka, it needs no permission.
func pushTelemetryAPI() API {
	return API{
		Key: 72,
		Deviations: []string{
			"It is advertised together with GetTelemetrySubscriptions.",
			"A push is throttled only if it comes after less than half of the interval.",
		},
		serve: answer((*Service).pushTelemetry),
	}
}

func (s *Service) pushTelemetry(ctx context.Context, r *Request, q *kmsg.PushTelemetryRequest) *kmsg.PushTelemetryResponse {
	resp := kmsg.NewPtrPushTelemetryResponse()
	resp.ErrorCode = protocol.CodeOf(s.ClientMetrics.Push(ctx, s.Cluster.Image(), telemetryClient(r, q.ClientInstanceID), q))
	return resp
}
