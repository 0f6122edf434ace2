package config

import (
	"path"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// harmlessKeys are the dynamic keys that may be accepted without effect.
var harmlessKeys = []string{
	// They tune threads, buffers and files of Kafka's implementation.
	"background.threads", "num.io.threads", "num.network.threads", "*.cached.buffer.max.bytes", "log.cleaner.io.buffer.size",
	"*preallocate", "*.assignor.offload.enable",
	// They tune the JVM's TLS context and login threads.
	"ssl.protocol", "ssl.*manager.algorithm", "sasl.login.refresh.*", "sasl.kerberos.kinit.cmd", "sasl.kerberos.ticket.renew.*",
	"sasl.kerberos.min.time.before.relogin",
	// They size thread pools of Kafka's tiered storage.
	"remote.log.manager.expiration.thread.pool.size", "remote.log.manager.follower.thread.pool.size",
	// As in Kafka, there is one task assignor.
	"streams.assignor.name",
}

func TestEveryDynamicKeyActsOrIsRefusedOrHarmless(t *testing.T) {
	for _, k := range slices.Concat(brokerKeys.keys, topicKeys.keys, groupKeys.keys) {
		harmless := slices.ContainsFunc(harmlessKeys, func(pattern string) bool { ok, _ := path.Match(pattern, k.Name); return ok })
		assert.True(t, k.Dynamic == ReadOnly || k.Acts || k.AtStart || k.Plugin || harmless, "%s would be accepted and ignored", k.Name)
	}
}

func TestIneffectiveChangeIsRefusedButStoredValueBlocksNothing(t *testing.T) {
	for key, want := range map[string]string{"metric.reporters": "Java plug-in", "ssl.provider": "Java plug-in", "config.providers": "restart"} {
		stored := map[string]string{key: "example"}
		err := Default().ValidateBrokerChange(nil, stored, true)
		require.ErrorIs(t, err, kerr.InvalidRequest)
		require.ErrorContains(t, err, want)

		more := map[string]string{key: "example", "log.cleaner.threads": "2"}
		c, skipped := Default().WithDynamic(nil, more)
		require.Len(t, skipped, 1)
		require.EqualValues(t, 2, c.Cleaner.Threads)
		require.NoError(t, c.ValidateBrokerChange(stored, more, true))
		require.NoError(t, c.ValidateBrokerChange(stored, nil, true))
	}
	require.NoError(t, Default().ValidateBroker(map[string]string{"metric.reporters": ""}, false))
}

func TestTrailingCommaDoesNotHideALockout(t *testing.T) {
	require.ErrorContains(t, Default().ValidateBroker(map[string]string{maxPerIP: "0", maxPerIPOverrides: "a:0,"}, false), "every client out")
}
