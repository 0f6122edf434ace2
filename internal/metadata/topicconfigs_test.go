package metadata

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/kbroker/kbroker/config"
)

func TestOwnTopicConfigsHaveLevels(t *testing.T) {
	for _, k := range config.Keys(config.ResourceTopic) {
		assert.True(t, k.Level > 0 || !k.Own, "earlier releases do not know %s, so it needs a level", k.Name)
		assert.LessOrEqual(t, k.Level, LatestLevel, k.Name)
	}
}

func TestReleasedTopicConfigsKeepTheirColumns(t *testing.T) {
	for _, key := range []string{
		HeldGroupsKey, HoldTimeoutKey, ResetClientsKey, IgnoredReadersKey, ErasureForbiddenKey, config.LeaveKey, config.UploadIntervalKey,
		"confluent.key.schema.validation", "confluent.key.subject.name.strategy",
		"confluent.value.schema.validation", "confluent.value.subject.name.strategy", "min.insync.replicas", "deletion.protection.enable",
	} {
		assert.LessOrEqual(t, config.LookupKey(config.ResourceTopic, key).Level, OldestServedLevel, key)
		assert.False(t, MirrorCopiesConfig(key), key)
	}
	assert.True(t, MirrorCopiesConfig("cleanup.policy"))
}
