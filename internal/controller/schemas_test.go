package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestConfigsOfSchemaValidationAreChecked(t *testing.T) {
	const enable, strategy = "confluent.value.schema.validation", "confluent.key.subject.name.strategy"
	w := newWorld(t, 2)
	w.create("a", []int32{1, 2})
	w.create(model.SchemasTopic, []int32{1, 2})

	require.Empty(t, w.setTierConfigs("a", enable, "true"))
	require.Contains(t, w.setTierConfigs("a", strategy, "example.Own"), "Use TopicNameStrategy")
	require.Contains(t, w.setTierConfigs(model.SchemasTopic, enable, "true"), "no schema ids")
}
