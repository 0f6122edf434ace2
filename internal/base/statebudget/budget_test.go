package statebudget

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

type kind struct {
	*Share
	own, used int64
}

func newKind(b *Budget, own int64, unitBytes float64) *kind {
	k := &kind{own: own}
	k.Share = b.Share(0, unitBytes, func() int64 { return k.used })
	return k
}

func (k *kind) room() int64 { return k.Limit(k.own) - k.used }

// leak grows a kind until it is refused. The others ask for their limits meanwhile, as their clients and the gauges make them.
func (k *kind) leak(others ...*kind) {
	for k.room() > 0 {
		k.used += min(k.room(), 1<<10)
		for _, other := range others {
			other.room()
		}
	}
}

func TestOneLeakReachesItsOwnLimitAndLeavesRoom(t *testing.T) {
	b := New(400 << 20)
	producers, groups, ids := newKind(b, 200<<20, 1), newKind(b, 100<<20, 2), newKind(b, 133<<20, 1)
	producers.leak(groups, ids)
	require.EqualValues(t, 200<<20, producers.used)
	groups.leak(producers, ids)
	require.EqualValues(t, 175<<20/4, groups.used)
	require.EqualValues(t, 175<<20/16, ids.room())
	producers.used = 0
	require.EqualValues(t, 133<<20, ids.room())
}

func TestOnlyTheKindThatGrowsIsRefused(t *testing.T) {
	const memory = 100 << 20
	for _, percent := range [][2]int64{{5, 5}, {36, 0}, {49, 0}, {30, 20}, {25, 30}} {
		b := New(memory)
		producers, groups, ids := newKind(b, memory/2, 1), newKind(b, memory/2, 1), newKind(b, memory/3, 1)
		groups.used, ids.used = memory/100*percent[0], memory/100*percent[1]
		producers.leak(groups, ids)
		require.Greater(t, min(groups.room(), ids.room()), int64(memory/200), percent)

		groups.used += groups.room() / 2
		require.Positive(t, min(groups.room(), ids.room()), percent)
		require.LessOrEqual(t, producers.room(), int64(0), "the leak gets none of that room")
	}
}

func TestLeaksInAnyOrderStayWithinTheBudget(t *testing.T) {
	const memory = 1 << 20
	for seed := range uint64(100) {
		random, b := rand.New(rand.NewPCG(seed, 0)), New(memory)
		var kinds []*kind
		for _, unitBytes := range []float64{200, 1.5, 2, 400} {
			kinds = append(kinds, newKind(b, math.MaxInt64, unitBytes))
		}
		var bytes float64
		for range 200 {
			k := kinds[random.IntN(len(kinds))]
			more := random.Int64N(1 + max(0, k.room()))
			k.used, bytes = k.used+more, bytes+float64(more)*k.unitBytes
			if random.IntN(20) == 0 {
				k.Loaded()
			}
		}
		require.InDelta(t, memory*0.7, bytes, memory*0.05)
	}
}

func TestALimitThatIsSetOrHasNoContainerStandsAlone(t *testing.T) {
	used := func() int64 { return 4000 }
	for _, s := range []*Share{New(100).Share(5000, 1, used), New(math.MaxInt64).Share(0, 1, used)} {
		require.EqualValues(t, 5000, s.Limit(5000))
	}
}
