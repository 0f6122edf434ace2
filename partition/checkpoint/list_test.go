package checkpoint

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Offsets are a map by partition, whatever the order in which they are set.
func TestOffsetsAreAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for round := range 100 {
		o, m := Offsets{}, map[model.TopicPartition]int64{}
		for i := range rng.Int32N(200) {
			orders := []int32{i, 200 - i, rng.Int32N(50)} // ascending, descending, random
			orders = append(orders, orders[rng.IntN(3)])  // mixed
			p, offset := tp([]string{"a", "b", "c"}[rng.IntN(3)], orders[round%4]), rng.Int64()
			o.Set(p, offset)
			m[p] = offset
			if p.Partition -= rng.Int32N(4); rng.IntN(3) == 0 {
				o.Delete(p)
				delete(m, p)
			}
		}
		require.Equal(t, len(m), o.Len())
		require.Equal(t, m, maps.Collect(o.All()))
		for i := range int32(50) {
			want, there := m[tp("b", i)]
			got, ok := o.Get(tp("b", i))
			require.Equal(t, there, ok)
			require.Equal(t, want, got)
		}
		var order []model.TopicPartition
		for p := range o.All() {
			order = append(order, p)
		}
		require.True(t, slices.IsSortedFunc(order, model.TopicPartition.Compare))
	}
}

func TestCopiesOfOffsetsAreTheirOwn(t *testing.T) {
	o := offsets{tp("a", 0): 1, tp("b", 7): 2}.list()
	c := o.Clone()
	require.True(t, c.Equal(o))
	c.Set(tp("b", 7), 3)
	require.False(t, c.Equal(o))
	offset, _ := o.Get(tp("b", 7))
	require.Equal(t, int64(2), offset)
	c.Set(tp("b", 7), 2)
	require.True(t, c.Equal(o))
	c.Set(tp("b", 8), 0)
	require.False(t, c.Equal(o))
}

func TestNoOffsetsReadAsEmpty(t *testing.T) {
	var o Offsets
	_, ok := o.Get(tp("a", 0))
	require.False(t, ok)
	require.Zero(t, o.Len())
	require.Empty(t, maps.Collect(o.All()))
	o = o.Clone()
	o.Set(tp("a", 0), 1)
	require.Equal(t, 1, o.Len())
}

func TestBuilderEqualsSet(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		want, b := Offsets{}, NewBuilder(0, rng.IntN(30))
		for range rng.IntN(30) {
			p, offset := tp([]string{"a", "a", "b", "c"}[rng.IntN(4)], rng.Int32N(10)), rng.Int64()
			want.Set(p, offset)
			b.Set(p, offset)
		}
		require.Equal(t, want, b.Offsets())
	}
}
