package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestClientsPushMetricsOnceThereIsASubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined})
		defer c.close()
		c.createTopic("t", 1, 1)
		operator := c.client(kgo.DisableClientMetrics())
		defer operator.Close()
		advertised := func() bool {
			resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "a", ClientSoftwareVersion: "1"}).RequestWith(t.Context(), operator)
			require.NoError(t, err)
			return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
				return k.ApiKey == int16(kmsg.GetTelemetrySubscriptions) || k.ApiKey == int16(kmsg.PushTelemetry)
			})
		}
		require.False(t, advertised())
		for key, value := range map[string]string{"metrics": "org.apache.kafka.", "interval.ms": "1000", "match": `client_id=app,client_source_port=\d+`} {
			require.NoError(t, setConfigVia(t, operator, kmsg.ConfigResourceTypeClientMetrics, "s", key, value))
		}
		require.True(t, advertised())

		app := c.client(kgo.ClientID("app"))
		defer app.Close()
		// This client sends only the metrics that have changed since its last push.
		for range 30 {
			require.NoError(t, app.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			time.Sleep(100 * time.Millisecond)
		}
		families, err := c.nodes[1].node.o.Registry.Gather()
		require.NoError(t, err)
		var clientIDs []string
		for _, f := range families {
			if strings.HasPrefix(f.GetName(), "kafka_client_producer_") {
				clientIDs = append(clientIDs, f.GetMetric()[0].GetLabel()[0].GetValue())
			}
		}
		require.Contains(t, clientIDs, "app")
	})
}
