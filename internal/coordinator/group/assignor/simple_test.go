package assignor

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSimpleSharesEvenlyAndKeepsItsResult(t *testing.T) {
	for partitions := int32(1); partitions < 8; partitions++ {
		g, rng := &Group{Subscriptions: [][]Topic{{{Partitions: partitions}}}}, rand.New(rand.NewPCG(1, uint64(partitions)))
		for range 60 {
			if g.Members = append(g.Members, Member{}); len(g.Members) > 2 && rng.IntN(3) == 0 {
				i := rng.IntN(len(g.Members) - 1)
				g.Members = slices.Delete(g.Members, i, i+2)
			}
			readers := make([]int, partitions)
			for i, target := range Simple(g) {
				require.NotEmpty(t, target)
				g.Members[i].Previous = target
				for _, p := range target {
					readers[p.Partition]++
				}
			}
			require.Positive(t, slices.Min(readers))
			require.LessOrEqual(t, slices.Max(readers)-slices.Min(readers), 1)
			for i, target := range Simple(g) {
				require.ElementsMatch(t, g.Members[i].Previous, target)
			}
		}
	}
}
