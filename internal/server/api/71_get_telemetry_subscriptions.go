package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/server/clientmetrics"
)

// GetTelemetrySubscriptions (key 71) tells a client which of its metrics to push (KIP-714).
func getTelemetrySubscriptionsAPI() API {
	return API{
		Key: 71,
		Deviations: []string{
			"It is advertised while the cluster has a [subscription](../operate/monitoring.md#metrics-of-clients), and needs no plug-in.",
			"Clients are asked for cumulative sums, not for deltas. They may ask at any time.",
		},
		serve: answer((*Service).getTelemetrySubscriptions),
	}
}

func (s *Service) getTelemetrySubscriptions(
	_ context.Context, r *Request, q *kmsg.GetTelemetrySubscriptionsRequest,
) *kmsg.GetTelemetrySubscriptionsResponse {
	client := telemetryClient(r, q.ClientInstanceID)
	if client.Instance.IsZero() {
		client.Instance = model.NewUUID()
	}
	subscription := s.ClientMetrics.Subscription(s.Cluster.Image(), client)
	resp := kmsg.NewPtrGetTelemetrySubscriptionsResponse()
	resp.ClientInstanceID, resp.SubscriptionID, resp.RequestedMetrics = client.Instance, subscription.ID, subscription.Prefixes
	resp.PushIntervalMillis = int32(subscription.Interval.Milliseconds())
	resp.AcceptedCompressionTypes, resp.TelemetryMaxBytes = clientmetrics.Codecs(), s.Cluster.Config().Telemetry.MaxBytes
	return resp
}

func telemetryClient(r *Request, instance model.UUID) *clientmetrics.Client {
	software := r.Peer.Software()
	return &clientmetrics.Client{
		Instance: instance, ID: r.Caller().ClientID, User: r.Peer.Principal.Name, Host: r.Peer.Host, Port: r.Peer.Port,
		SoftwareName: software.Name, SoftwareVersion: software.Version,
	}
}

// hidesTelemetry reports whether an API is left out of ApiVersions, so that clients send no telemetry that nobody wants.
func (s *Service) hidesTelemetry(a *API) bool {
	isTelemetry := a.Key == int16(kmsg.GetTelemetrySubscriptions) || a.Key == int16(kmsg.PushTelemetry)
	return isTelemetry && !clientmetrics.Subscribed(s.Cluster.Image())
}
