package balancer

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAdmitLeavesRoomForCopying(t *testing.T) {
	writing := func(rates ...int64) (moves []Move) {
		for _, rate := range rates {
			moves = append(moves, Move{From: []int32{1, 2, 3}, To: []int32{4, 2, 3}, Bytes: 4000, Rate: rate})
		}
		return moves
	}
	for name, tc := range map[string]struct{ running, waiting, want []Move }{
		"quiet moves start together": {nil, writing(5, 5, 5, 0), writing(5, 5, 5, 0)},
		"busy moves take turns":      {nil, writing(20, 20, 0), writing(20, 0)},
		"running moves count":        {writing(10), writing(10, 5), writing(5)},
		"an endless move comes last": {nil, writing(40, 20), writing(20)},
		"but it is not refused":      {nil, writing(40, 40), writing(40)},
	} {
		now, later := Admit(tc.running, tc.waiting, 100)
		require.Equal(t, tc.want, now, name)
		require.ElementsMatch(t, tc.waiting, append(now, later...), name)
	}
	require.EqualValues(t, 200, CostInTurns(writing(20, 20), 100).Seconds)
	require.EqualValues(t, -1, CostInTurns(writing(20, 40), 100).Seconds)

	small := writing(10, 10)
	small[0].Bytes = 40
	small[1].Bytes = 40
	_, later := Admit(nil, small, 100)
	require.Empty(t, later, "together they end in two seconds")

	afterFailover := writing(20, 20)
	afterFailover[0].InSync = []int32{2, 3}
	afterFailover[1].InSync = []int32{3, 2}
	now, _ := Admit(nil, afterFailover, 100)
	require.Len(t, now, 2, "each has a leader of its own")
}

func TestEveryTurnEndsUnderTheAmpleThrottle(t *testing.T) {
	for seed := range uint64(200) {
		moves, _ := Plan(randomCluster(rand.New(rand.NewPCG(seed, 5))), Options{})
		require.GreaterOrEqual(t, CostOf(moves, AmpleThrottle(moves, nil)).Seconds, int64(0), seed)
		throttle := AmpleThrottle(nil, moves)
		for len(moves) > 0 {
			var turn []Move
			turn, moves = Admit(nil, moves, throttle)
			require.NotEmpty(t, turn, seed)
			require.GreaterOrEqual(t, CostOf(turn, throttle).Seconds, int64(0), seed)
		}
	}
}
