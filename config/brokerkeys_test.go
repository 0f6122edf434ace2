package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestControllerReportsSettingsThatBrokersApply(t *testing.T) {
	reported := func(file string, settings ...string) (keys []string) {
		_, report := load(t, Options{File: "testdata/" + file, Overrides: settings})
		require.Empty(t, report.Warnings)
		for _, o := range report.ForBrokers {
			keys = append(keys, o.Key)
		}
		return keys
	}
	misplaced := []string{"auto.create.topics.enable=false", "balancer.enable=true", "log.retention.hours=1"}
	require.Equal(t, []string{"auto.create.topics.enable", "balancer.enable", "log.retention.hours"},
		reported("controller.properties", misplaced...))
	require.Empty(t, reported("server.properties", misplaced...))
	require.Empty(t, reported("broker.properties", misplaced...))
	require.Empty(t, reported("controller.properties"))
	require.Empty(t, reported("controller.properties", "broker.rack=a", "default.replication.factor=3", "min.insync.replicas=2",
		"offsets.topic.replication.factor=2", "transaction.state.log.min.isr=2", "share.coordinator.state.topic.min.isr=2"))
}

func TestEveryPrefixOfARoleNamesASetting(t *testing.T) {
	for _, prefix := range slices.Concat(brokerPrefixes, sharedPrefixes) {
		require.True(t, slices.ContainsFunc(brokerKeys.keys, func(k *Key) bool { return strings.HasPrefix(k.Name, prefix) }), prefix)
	}
}
