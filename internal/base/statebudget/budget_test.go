package statebudget

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOneLeakReachesItsOwnLimitAndLeavesRoom(t *testing.T) {
	b := New(400 << 20)
	producers, groups, ids := b.Share(0, 1), b.Share(0, 2), b.Share(0, 1)
	require.EqualValues(t, 200<<20, producers.Limit(200<<20))
	producers.Add(200 << 20)
	require.EqualValues(t, 200<<20, producers.Limit(200<<20))
	require.EqualValues(t, 75<<20/2, groups.Limit(100<<20))
	groups.Add(75 << 20 / 2)
	require.EqualValues(t, 75<<20/4, ids.Limit(133<<20))
	producers.Add(-200 << 20)
	require.EqualValues(t, 133<<20, ids.Limit(133<<20))
}

func TestLeaksInAnyOrderStayWithinTheBudget(t *testing.T) {
	const memory = 1 << 20
	for seed := range uint64(100) {
		random, b := rand.New(rand.NewPCG(seed, 0)), New(memory)
		shares, used := []*Share{b.Share(0, 200), b.Share(0, 1), b.Share(0, 2), b.Share(0, 400)}, make([]int64, 4)
		for range 100 {
			i := random.IntN(len(shares))
			more := random.Int64N(1 + max(0, shares[i].Limit(math.MaxInt64)-used[i]))
			shares[i].Add(more)
			used[i] += more
		}
		require.InDelta(t, memory*0.7, b.used.Load(), memory*0.051)
	}
}

func TestALimitThatIsSetOrHasNoContainerStandsAlone(t *testing.T) {
	for _, s := range []*Share{New(100).Share(5000, 1), New(math.MaxInt64).Share(0, 1)} {
		s.Add(4000)
		require.EqualValues(t, 5000, s.Limit(5000))
	}
}
