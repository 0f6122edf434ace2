package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// controller.C12
func TestSlowBrokerGivesWayOnlyWhereThatHelps(t *testing.T) {
	w := newWorld(t, 4)
	w.create("three", []int32{1, 2, 3})
	w.create("two", []int32{1, 2})
	w.create("single", []int32{1})
	w.create("unmeasured", []int32{1, 4})
	w.create("minimum", []int32{1, 2, 3})
	w.set("minimum", minISRKey, "3")
	require.False(t, w.v.comparesDisks())
	for _, tr := range []troubles{{slow: []int32{1, 2, 3, 4}}, {slow: []int32{1}, fast: []int32{2}}} {
		w.endure(time.Minute, tr)
		require.True(t, w.v.comparesDisks())
		require.Empty(t, w.broker(1).Impairments)
	}

	w.endure(time.Minute, troubles{slow: []int32{1}, fast: []int32{2, 3}})
	w.endure(time.Minute, troubles{slow: []int32{1}, fast: []int32{2}})
	require.Equal(t, state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1}, w.state("three"))
	require.Equal(t, state{leader: 2, isr: []int32{1, 2}, leaderEpoch: 1}, w.state("two"))
	require.Equal(t, state{leader: 1, isr: []int32{1}}, w.state("single"))
	require.Equal(t, state{leader: 1, isr: []int32{1, 4}}, w.state("unmeasured"))
	require.Equal(t, state{leader: 2, isr: []int32{1, 2, 3}, leaderEpoch: 1}, w.state("minimum"))
	require.Empty(t, w.v.balanceLeaders(maxElections))
	require.ErrorIs(t, w.proposeISR("three", 2, 3, 1), kerr.IneligibleReplica)
	require.NoError(t, w.proposeISR("three", 2))
	require.NoError(t, w.proposeISR("three", 2, 1), "it is the second copy")

	w.endure(time.Minute, troubles{slow: []int32{1}, fast: []int32{3}, full: []int32{2}})
	require.EqualValues(t, 1, w.state("two").leader, "slow is better than full")
	w.endure(time.Minute, troubles{slow: []int32{1, 2, 3, 4}})
	require.Empty(t, w.broker(1).Impairments)
}
