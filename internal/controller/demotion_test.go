package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func (w *world) demote(id int32, demoted bool) *private.DemoteBrokerResponse {
	return ask[*private.DemoteBrokerResponse](w, &private.DemoteBrokerRequest{BrokerID: id, Demoted: demoted})
}

// controller.C15
func TestDemotedBrokerLeadsOnlyWhereNobodyElseCan(t *testing.T) {
	w := newWorld(t, 3)
	w.create("led", []int32{1, 2, 3})
	w.create("next", []int32{2, 1, 3})
	w.create("single", []int32{1})
	w.create("behind", []int32{1, 2})
	w.set("behind", uncleanKey, "true")
	require.NoError(t, w.proposeISR("behind", 1))

	for range 2 {
		require.Equal(t, &private.DemoteBrokerResponse{Leaders: 2}, w.demote(1, true))
	}
	require.Equal(t, state{leader: 2, isr: []int32{1, 2, 3}, leaderEpoch: 1}, w.state("led"))
	require.Empty(t, w.v.balanceLeaders(maxElections))
	_, err := w.v.electLeader("led", 0, preferredElection)
	require.ErrorIs(t, err, errPreferredAbsent)
	w.create("new", []int32{1, 3, 2})
	require.Equal(t, state{leader: 3, isr: []int32{1, 3, 2}}, w.state("new"))

	require.NoError(t, w.proposeISR("behind", 1, 2))
	w.apply(w.v.replaceDemotedLeaders()...)
	require.EqualValues(t, 2, w.state("behind").leader)
	w.silence(2)
	require.EqualValues(t, 3, w.state("next").leader)
	require.EqualValues(t, 1, w.state("behind").leader)

	require.Equal(t, &private.DemoteBrokerResponse{Leaders: 4}, w.demote(1, false))
	require.EqualValues(t, 3, w.state("next").leader)
	require.Zero(t, demotedLeadersDue(w.v, w.v.now))
}

func TestDemotionOutlastsRestartsAndSnapshots(t *testing.T) {
	w := newWorld(t, 2)
	w.silence(1)
	require.Zero(t, w.demote(1, true).ErrorCode)
	w.restart(1, 2, false)
	restored, _, err := metadata.Empty().Apply(slices.Collect(w.v.img.Records()))
	require.NoError(t, err)
	require.True(t, restored.Demoted(1))
}

func TestDemotedBrokerStandsInForAFullDiskButNotForASlowOne(t *testing.T) {
	for leader, tr := range map[int32]troubles{1: {full: []int32{2}}, 2: {slow: []int32{2}, fast: []int32{1, 3}}} {
		w := newWorld(t, 3)
		w.create("t", []int32{2, 1})
		w.set("t", minISRKey, "2")
		w.demote(1, true)
		w.endure(time.Minute, tr)
		require.NotEmpty(t, w.broker(2).Impairments)
		require.Equal(t, leader, w.state("t").leader)
		require.Empty(t, w.v.replaceDemotedLeaders(), "the leadership would go back and forth")
	}
}

func TestDemotionNeedsABroker(t *testing.T) {
	w := newWorld(t, 1)
	require.Equal(t, kerr.BrokerIDNotRegistered.Code, w.demote(7, true).ErrorCode)
}
