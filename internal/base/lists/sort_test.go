package lists

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSortsAgreeWithPackageSlices(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	descending := func(a, b int) int { return b - a }
	byLastDigit := func(a, b int) int { return a%10 - b%10 }
	for n := range 100 {
		list := rng.Perm(n)
		values := slices.Values(slices.Clone(list))
		require.Equal(t, slices.Sorted(values), Sorted(list))
		require.Equal(t, slices.Sorted(values), SortedKeys(maps.Collect(slices.All(list))))
		require.Equal(t, slices.SortedFunc(values, descending), SortedFunc(values, descending))
		SortStableFunc(list, byLastDigit)
		require.True(t, slices.Equal(slices.SortedStableFunc(values, byLastDigit), list), list)
	}
}
