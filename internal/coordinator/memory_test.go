package coordinator_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/coordinator"
)

func TestStateCountsAgainstItsPreferredLeader(t *testing.T) {
	preferred := []int32{1, 1, 2}
	m := coordinator.Memory{PreferredLeader: func(partition int32) int32 { return preferred[partition] }}
	own, inherited := m.Partition(0), m.Partition(2)
	own.Add(30)
	m.Partition(1).Add(40)
	inherited.Add(60)
	m.Partition(-1).Add(1000)
	require.EqualValues(t, 130, m.Total())
	require.EqualValues(t, 70, m.Fullest())
	require.EqualValues(t, 60, m.Of(2))
	require.False(t, own.Reached(100) || inherited.Reached(100))

	inherited.Add(40)
	require.True(t, inherited.Reached(100), "inherited state is bounded too")
	require.False(t, own.Reached(100))

	preferred[2] = 1
	require.True(t, own.Reached(100), "a reassignment moves the state for good")
}
