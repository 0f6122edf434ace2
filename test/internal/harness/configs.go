package harness

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// RareHeartbeats lengthens the intervals of idle traffic between nodes, for tests that span days.
var RareHeartbeats = []string{"replica.fetch.wait.max.ms=15000", "broker.heartbeat.interval.ms=20000", "broker.session.timeout.ms=60000",
	"controller.quorum.election.timeout.ms=5000", "controller.quorum.fetch.timeout.ms=10000"}

// KafkasFlushDefault is the value of flush.messages that opts out of syncs. Unsynced is the setting that does so for a broker.
const (
	KafkasFlushDefault = "9223372036854775807"
	Unsynced           = "log.flush.interval.messages=" + KafkasFlushDefault
)

// NoCheckpoints turns checkpoints off for tests that delay syncs. A checkpoint is synced under a mutex, which stops virtual time.
var (
	NoCheckpoints = []string{
		"replica.high.watermark.checkpoint.interval.ms=3600000", "log.flush.offset.checkpoint.interval.ms=3600000",
		"log.flush.start.offset.checkpoint.interval.ms=3600000", "log.initial.task.delay.ms=3600000",
	}
	SyncEveryWrite = append([]string{"log.flush.interval.messages=1"}, NoCheckpoints...)
)

// SetTopicConfigs changes the configs of a topic. Each is "key=value".
func (c *Cluster) SetTopicConfigs(topic string, configs ...string) {
	c.Helper()
	var changes []kadm.AlterConfig
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
	}
	c.Admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.AlterTopicConfigs(ctx, changes, topic)
		require.NoError(c, err)
		require.NoError(c, resp[0].Err, resp[0].ErrMessage)
	})
}

// SetBrokerConfig changes a dynamic config of broker 1. An empty value deletes it.
func SetBrokerConfig(t *testing.T, cl *kgo.Client, key, value string) error {
	change := kadm.AlterConfig{Name: key, Value: &value}
	if value == "" {
		change.Op = kadm.DeleteConfig
	}
	resp, err := kadm.NewClient(cl).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{change}, 1)
	require.NoError(t, err)
	if resp[0].Err != nil {
		return fmt.Errorf("%s: %w", resp[0].ErrMessage, resp[0].Err)
	}
	return nil
}

// SetConfigVia sends one change to the given node, whichever resource it is for.
func SetConfigVia(t *testing.T, via kmsg.Requestor, kind kmsg.ConfigResourceType, name, key, value string) error {
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	resp, err := req.RequestWith(t.Context(), via)
	require.NoError(t, err)
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// SetQuota sets one quota, or removes it if limit is 0. It closes the client.
func SetQuota(t *testing.T, cl *kgo.Client, entityType string, name *string, key string, limit float64) {
	t.Helper()
	defer cl.Close()
	results, err := kadm.NewClient(cl).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: entityType, Name: name}}, Ops: []kadm.AlterClientQuotaOp{{Key: key, Value: limit, Remove: limit == 0}},
	}})
	require.NoError(t, err)
	require.NoError(t, results[0].Err)
}
