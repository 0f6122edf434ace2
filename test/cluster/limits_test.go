package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/peer"
)

// rawLink is a single connection without a client's retries.
func rawLink(dial peer.DialFunc, to string) *peer.Link {
	return peer.NewLink(peer.Options{Dial: dial}, func() (string, error) { return to, nil })
}

func isServed(l *peer.Link, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	_, err := l.Do(ctx, kmsg.NewPtrApiVersionsRequest())
	return err == nil
}

func TestDynamicConnectionLimitsActAndCanBeUndone(t *testing.T) {
	for key, value := range map[string]string{
		"max.connections": "1", "listener.name.plaintext.max.connections": "1", "max.connections.per.ip": "1",
		"max.connections.per.ip.overrides": "::ffff:" + hostOf(9) + ":0", "max.connection.creation.rate": "1",
	} {
		synctest.Test(t, func(t *testing.T) {
			controller := hostOf(1) + ":9093"
			w := newWorld(t, "listeners=PLAINTEXT://"+address+",CONTROLLER://"+controller)
			w.start()
			defer w.stop()
			servesFive := func(to string) bool {
				for range 5 {
					l := rawLink(w.net.Host(hostOf(9)).Dial, to)
					defer l.Close()
					if !isServed(l, 100*time.Millisecond) {
						return false
					}
				}
				return true
			}
			set := func(value string) error {
				cl := w.client()
				defer cl.Close()
				return setBrokerConfig(t, cl, key, value)
			}
			require.ErrorIs(t, set("0"), kerr.InvalidRequest, key)
			require.True(t, servesFive(address), key)
			require.NoError(t, set(value))
			require.False(t, servesFive(address), key)
			require.True(t, servesFive(controller), key)

			w.settings = append(w.settings, "dynamic.config.ignore="+key)
			w.restart()
			require.True(t, servesFive(address), key)
			require.NoError(t, set(""))
		})
	}
}

func TestRaisedMaxConnectionsAdmitsAWaitingClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		defer w.stop()
		cl, waiting := w.client(), rawLink(w.net.Host("client").Dial, address)
		defer cl.Close()
		defer waiting.Close()
		require.NoError(t, setBrokerConfig(t, cl, "max.connections", "1"))
		served := make(chan bool)
		go func() { served <- isServed(waiting, 5*time.Second) }()
		time.Sleep(time.Second)
		require.NoError(t, setBrokerConfig(t, cl, "max.connections", "100"))
		require.True(t, <-served)
	})
}

func TestRequestsAbove8MiB(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 9 << 20
		c := newCluster(t, []string{controllerOnly, brokerOnly}, "offsets.topic.replication.factor=1", "offsets.topic.compression.codec=3")
		defer c.close()
		cl := c.client()
		defer cl.Close()

		leader := &coworker{T: t, cl: cl, group: "g", kind: "connect"}
		leader.join("p")
		require.Len(t, leader.sync("p", map[string]string{leader.id: strings.Repeat("a", size)}), size)

		forwarded := kmsg.NewPtrIncrementalAlterConfigsRequest()
		value := strings.Repeat("a", size/300)
		for i := range 300 {
			forwarded.Resources = append(forwarded.Resources, kmsg.IncrementalAlterConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: fmt.Sprint("missing-", i),
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "leader.replication.throttled.replicas", Value: &value}},
			})
		}
		resp, err := forwarded.RequestWith(t.Context(), cl)
		require.NoError(t, err)
		require.Equal(t, kerr.UnknownTopicOrPartition.Code, resp.Resources[299].ErrorCode, "only the controller gives this answer")
	})
}
