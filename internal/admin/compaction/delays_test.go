package compaction

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin"
)

func TestEveryDelayOfCompactionHasOneSentence(t *testing.T) {
	require.Equal(t, []string{"No broker or group delays the removal of the tombstones that compaction has met so far."},
		Delays([]Partition{{Topic: "t", Tombstones: 1}}, nil))

	since, down := admin.TimeOf(1), []ReplicaWait{{Broker: 3, State: "down", Tombstones: 1}}
	require.Equal(t, []string{
		"2 tombstones wait for broker 3, which is down.",
		"The removal of tombstones in full-0 waits for a pass that has failed: no space left",
		"The removal of tombstones in asking-0 waits for an answer: the coordinator is down",
		"The removal of tombstones in t-0, t-1, unnamed-0 waits for groups that have not read them.",
	}, Delays([]Partition{
		{Topic: "asking", HeldForGroupsSince: since, Obstacle: "the coordinator is down"},
		{Topic: "full", Error: "no space left"},
		{Topic: "t", HeldSince: since, WaitsFor: []int32{3}, Waits: down, HeldForGroupsSince: since},
		{Topic: "t", Partition: 1, HeldSince: since, WaitsFor: []int32{3}, Waits: down, HeldForGroupsSince: since},
		{Topic: "unnamed", Stays: "for a group"},
	}, nil))
}

func TestAPartitionThatCouldNotBeAskedComesFirst(t *testing.T) {
	const unknown = "It is not known whether tombstones wait in t-1, for which no leader could be asked."
	missing := admin.PartitionErrors{}
	missing.Add("t", 1, admin.ErrNoLeader)
	require.Equal(t, []string{unknown}, Delays(nil, missing))
	require.Equal(t, []string{unknown}, Delays([]Partition{{Topic: "t"}}, missing))
	waiting := Partition{Topic: "t", Waits: []ReplicaWait{{Broker: 3, State: "down", Tombstones: 1}}}
	require.Equal(t, []string{unknown, "1 tombstone waits for broker 3, which is down."}, Delays([]Partition{waiting}, missing))
}
