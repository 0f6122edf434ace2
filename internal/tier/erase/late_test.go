package erase

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/metadata"
)

type stagingStore struct {
	*memstore.Store
	unfinished []copies.Leftover
}

func (s *stagingStore) Unfinished(bool) ([]copies.Leftover, error) {
	return slices.Clone(s.unfinished), nil
}

func TestLateWritesAreSweptOnlyBehindFences(t *testing.T) {
	inRig(t, func(r *rig) {
		require.NoError(r, r.swap(partition(1), model.UUID{7}))
		r.start(1)
		r.enter(metadata.TierDeleting, 0)
		r.enter(metadata.TierFenced, metadata.TierFenceTime)
		require.NoError(r, r.swap(partition(1), owner), "a restore takes the partition back")
		want := r.keys()
		r.upload(partition(0), 1)

		crashed, later := copies.Leftover{ID: "crashed"}, copies.Leftover{ID: "later"}
		store := &stagingStore{Store: r.store.Client(nil)}
		late := NewLateWrites(store, r.image.Load)
		sweep := func(round int64, unfinished ...copies.Leftover) []copies.Leftover {
			store.unfinished = unfinished
			left, err := late.Sweep(r.Context(), r.image.Load().TierDeletion(tierID), round, false)
			require.NoError(r, err)
			return left
		}
		require.Equal(r, []copies.Leftover{crashed}, sweep(1, crashed))
		require.Equal(r, want, r.keys())

		requests := store.Counts()
		require.Equal(r, []copies.Leftover{crashed}, sweep(1, crashed, later))
		require.Empty(r, sweep(1, later))
		require.Equal(r, requests, store.Counts())
		require.Equal(r, []copies.Leftover{later}, sweep(2, later))
	})
}
