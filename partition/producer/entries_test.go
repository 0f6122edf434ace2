package producer

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEntriesAgreeWithAMap(t *testing.T) {
	const ids = 70
	rng, want := rand.New(rand.NewPCG(1, 2)), map[int64]*entry{}
	var got entries
	for step := range int64(20 * ids) {
		orders := []int64{step % ids, ids - 1 - step%ids, rng.Int64N(ids)} // ascending, descending, random
		id := append(orders, orders[rng.IntN(3)])[step/ids%4]              // or mixed
		require.Same(t, want[id], got.get(id))
		if want[id] == nil {
			want[id] = &entry{}
			got.set(id, want[id])
		} else {
			delete(want, id)
			got.remove(id)
		}
		require.Equal(t, len(want), got.len())
		require.True(t, maps.Equal(want, maps.Collect(got.all)))
	}
}
