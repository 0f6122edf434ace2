package metadata

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// version is a published map beside what it must hold.
type version struct {
	m    sortedMap[int32, int]
	want map[int32]int
}

func (v version) check(t *testing.T) {
	t.Helper()
	require.Equal(t, len(v.want), mapLen(v.m))
	keys := slices.Sorted(maps.Keys(v.want))
	i := 0
	for k, x := range mapFrom(v.m, nil) {
		if got, ok := mapGet(v.m, k); k != keys[i] || x != v.want[k] || !ok || got != x {
			t.Fatalf("entry %d is %d=%d and is looked up as %d, %t; want %d=%d", i, k, x, got, ok, keys[i], v.want[keys[i]])
		}
		i++
	}
	require.Equal(t, len(keys), i)
}

// The tree is compared with a plain map through random batches; every published version is checked again at the end,
// when many later batches have been built on top of it (metadata.M1).
func TestSortedMapAgainstPlainMap(t *testing.T) {
	for seed := range uint64(8) {
		rng := rand.New(rand.NewPCG(seed, 1))
		keys := int32(1 + rng.IntN(2000))
		cur := version{m: newSortedMap[int32, int](newTreeOps(byKey(compareInt32))), want: map[int32]int{}}
		var published []version
		for batch := range 60 {
			token := new(editToken)
			cur.want = maps.Clone(cur.want)
			shrink := batch%20 > 12
			for range 1 + rng.IntN(200) {
				k := rng.Int32N(keys)
				if rng.IntN(10) < 3 || shrink && rng.IntN(10) < 8 {
					cur.m = mapRemove(cur.m, token, k)
					delete(cur.want, k)
				} else {
					v := rng.Int()
					cur.m = mapPut(cur.m, token, k, v)
					cur.want[k] = v
				}
			}
			for range 50 {
				k := rng.Int32N(keys)
				got, ok := mapGet(cur.m, k)
				want, wantOK := cur.want[k]
				require.Equal(t, wantOK, ok)
				require.Equal(t, want, got)
			}
			published = append(published, cur)
		}
		for _, v := range published {
			v.check(t)
		}
	}
}

func TestSortedMapFrom(t *testing.T) {
	m := newSortedMap[int32, int](newTreeOps(byKey(compareInt32)))
	token := new(editToken)
	for i := range int32(1000) {
		m = mapPut(m, token, i*2, int(i))
	}
	for _, start := range []int32{-5, 0, 1, 2, 95, 96, 97, 1001, 1998, 1999, 5000} {
		want := max(0, (start+1)/2*2)
		for k := range mapFrom(m, &start) {
			require.Equal(t, want, k, "start %d", start)
			want += 2
		}
		require.GreaterOrEqual(t, want, int32(2000), "start %d", start)
	}
	for k := range mapFrom(m, nil) {
		require.Zero(t, k)
		break // stopping early must not visit more
	}
}

// keyOrders returns the numbers below n in the orders that users bring.
func keyOrders(n int) map[string][]int {
	orders := map[string][]int{"random": rand.New(rand.NewPCG(1, 2)).Perm(n)}
	for i := range n {
		orders["ascending"] = append(orders["ascending"], i)
		orders["descending"] = append(orders["descending"], n-1-i)
		orders["from both ends"] = append(orders["from both ends"], []int{i / 2, n - 1 - i/2}[i%2])
	}
	return orders
}

// The keys split and merge three levels of the tree. Every key is looked up, because iteration also finds misplaced ones.
func TestSortedMapInEveryOrder(t *testing.T) {
	const keys, batch = 5000, 500
	for in, insertions := range keyOrders(keys) {
		for out, removals := range keyOrders(keys) {
			t.Run(in+" then "+out, func(t *testing.T) {
				v := version{m: newSortedMap[int32, int](newTreeOps(byKey(compareInt32))), want: map[int32]int{}}
				token := new(editToken)
				for i, k := range slices.Concat(insertions, removals) {
					if i < keys {
						v.m, v.want[int32(k)] = mapPut(v.m, token, int32(k), i), i
					} else {
						v.m = mapRemove(v.m, token, int32(k))
						delete(v.want, int32(k))
					}
					if (i+1)%batch == 0 {
						v.check(t)
						token = new(editToken)
					}
				}
			})
		}
	}
}

// The controller and the quorum build on one published image at the same time (metadata.M1).
func TestSortedMapIsEditedFromTwoGoroutines(t *testing.T) {
	base := mapPut(newSortedMap[int32, int](newTreeOps(byKey(compareInt32))), new(editToken), 0, 0)
	var edited [2]sortedMap[int32, int]
	var editors sync.WaitGroup
	for i := range edited {
		editors.Go(func() { edited[i] = mapPut(base, new(editToken), 1, i) })
	}
	editors.Wait()
	version{base, map[int32]int{0: 0}}.check(t)
	for i, m := range edited {
		version{m, map[int32]int{0: 0, 1: i}}.check(t)
	}
}
