package config

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlyKafkasOwnDefaultOptsOutOfSyncs(t *testing.T) {
	const kafka, never = "9223372036854775807", math.MaxInt64
	for _, c := range []struct {
		file, cluster, topic string
		synced               bool
		messages             int64
		described            string
	}{
		{"", "", "", true, never, "1"},
		{"", "", kafka, false, never, kafka},
		{"", "", "10000", true, 10000, "10000"},
		{"", "", "9223372036854775806", true, never - 1, "9223372036854775806"},
		{"", "", "1", true, 1, "1"},
		{"10000", "", "", true, 10000, "10000"},
		{kafka, "", "", false, never, kafka},
		{"1", kafka, "", false, never, kafka},
		{kafka, "1", "", true, 1, "1"},
		{"", kafka, "10000", false, 10000, "10000"},
		{"", kafka, "1", true, 1, "1"},
	} {
		given := func(key, value string) map[string]string {
			if value == "" {
				return nil
			}
			return map[string]string{key: value}
		}
		settings := []string{"log.flush.interval.ms=60000"}
		if c.file != "" {
			settings = append(settings, flushMessagesDefaultKey+"="+c.file)
		}
		static, _, err := Load(Options{Overrides: settings})
		require.NoError(t, err)
		require.Same(t, static.SyncingByDefault(), static.SyncingByDefault())
		cfg, problems := static.SyncingByDefault().WithDynamic(given(flushMessagesDefaultKey, c.cluster), nil)
		require.Empty(t, problems)
		topic, err := cfg.Topic(given(flushMessagesKey, c.topic))
		require.NoError(t, err)
		require.Equal(t, []any{c.synced, c.messages}, []any{topic.Synced, topic.FlushMessages}, "%+v", c)
		entry := cfg.DescribeTopic(given(flushMessagesKey, c.topic), flushMessagesKey)[0]
		require.Equal(t, c.described, *entry.Value, "%+v", c)
		require.Equal(t, c.file+c.cluster+c.topic == "", entry.Source == kmsg.ConfigSourceDefaultConfig, "%+v", c)

		cfg, _ = static.WithDynamic(given(flushMessagesDefaultKey, c.cluster), nil)
		topic, err = cfg.Topic(given(flushMessagesKey, c.topic))
		require.NoError(t, err)
		require.Equal(t, c.messages == 1, topic.Synced, "before the upgrade is finished: %+v", c)
	}
}
