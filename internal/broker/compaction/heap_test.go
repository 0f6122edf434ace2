package compaction

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReplicaHeapAgainstAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for name, rankAt := range map[string]func(step int64) int64{
		"ascending":  func(step int64) int64 { return step },
		"descending": func(step int64) int64 { return -step },
		"random":     func(int64) int64 { return rng.Int64N(1000) },
	} {
		rng = rand.New(rand.NewPCG(1, 2))
		h := replicaHeap{index: func(r *Replica) *int32 { return &r.readyIndex }}
		replicas, want := make([]Replica, 300), map[*Replica]int64{}
		for step := range int64(2400) { // only insertions, then a mix, then only removals
			r, rank := &replicas[rng.IntN(len(replicas))], rankAt(step)
			if first, ok := h.first(); ok && (step >= 2000 || step%7 == 0) {
				r = first.replica
			}
			if step >= 2000 || step >= 500 && rng.IntN(3) == 0 {
				h.remove(r)
				delete(want, r)
			} else {
				h.lower(r, rank)
				if old, ok := want[r]; !ok || rank < old {
					want[r] = rank
				}
			}
			require.Equal(t, len(want), h.Len(), name)
			if first, ok := h.first(); ok {
				require.Equal(t, want[first.replica], first.rank, name)
				require.Equal(t, slices.Min(slices.Collect(maps.Values(want))), first.rank, name)
			}
		}
		require.Empty(t, want, name)
	}
}
