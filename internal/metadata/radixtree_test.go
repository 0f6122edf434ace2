package metadata

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRadixTreeAgreesWithAMap(t *testing.T) {
	ascending := []string{"", "\xff", "\xff\x00", "ä", "ö"}
	for i := range int64(600) {
		ascending = append(ascending, strconv.FormatInt(i*7, 3))
	}
	slices.Sort(ascending)
	descending, random := slices.Clone(ascending), slices.Clone(ascending)
	slices.Reverse(descending)
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(random), func(i, j int) { random[i], random[j] = random[j], random[i] })
	orders := [][]string{ascending, descending, random}
	for _, insertions := range orders {
		for _, removals := range orders {
			var tree *radixTree[int]
			want := map[string]int{}
			set := func(key string, value int) { tree, want[key] = radixWith(tree, key, value), value }
			for i, key := range insertions {
				set(key, i+1)
				if i%3 == 0 {
					set(removals[i/3], 0)
				}
			}
			full, wantFull := tree, maps.Clone(want)
			for i, key := range removals {
				if set(key, 0); i%200 == 199 {
					requireSameTree(t, want, tree)
				}
			}
			require.Nil(t, tree, "an empty tree keeps no nodes")
			requireSameTree(t, wantFull, full) // metadata.M1
		}
	}
}

func requireSameTree(t *testing.T, want map[string]int, tree *radixTree[int]) {
	t.Helper()
	unvisited := 0
	for key, value := range want {
		unvisited += value
		var wantPath, path []int
		for n := range len(key) + 1 {
			if v := want[key[:n]]; v != 0 {
				wantPath = append(wantPath, v)
			}
		}
		exact := 0
		radixPrefixes(tree, key, func(v int, whole bool) {
			if path = append(path, v); whole {
				exact += v
			}
		})

		if radixGet(tree, key) != value || exact != value || !slices.Equal(wantPath, path) {
			t.Fatalf("key %q: got %d and %d on path %v, want %d on path %v", key, radixGet(tree, key), exact, path, value, wantPath)
		}
	}
	require.False(t, radixContains(tree, func(v int) bool { unvisited -= v; return false }))
	require.Zero(t, unvisited)
}
