package tier

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

func (r *rig) remove(key string) { require.NoError(r.T, r.bucket.Delete(r.Context(), []string{key})) }

func TestRewriteBringsALostManifestBack(t *testing.T) {
	for name, spoil := range map[string]func(*rig){
		"overwritten":  func(r *rig) { r.overwrite([]byte("x")) },
		"deleted":      func(r *rig) { r.remove(manifest.Key(testID)) },
		"page deleted": func(r *rig) { r.remove(r.stored().Pages[0].Key(testID)) },
		"page damaged": func(r *rig) { require.True(r.T, r.bucket.Damage(r.stored().Pages[0].Key(testID), 10)) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, "local.retention.bytes=1", func(r *rig) {
				r.elect(Leadership{})
				r.write(6)
				spoil(r)
				r.write(1)
				settle()
				require.NoError(r.T, r.RewriteManifest(r.Context()))
				settle()
				require.Empty(r.T, r.problem())
				require.Equal(r.T, []int64{0, 12, 14}, r.offsets())
				r.requireWhole(14)
				require.Empty(r.T, r.garbage())
			})
		})
	}
}

func TestOutdatedManifestIsNeverWrittenBack(t *testing.T) {
	run(t, "", func(first *rig) {
		first.elect(Leadership{})
		first.write(1)
		second := first.twin("")
		defer second.stop()
		second.elect(Leadership{Epoch: 1})
		second.write(1)
		stale := second.twin("")
		defer stale.stop()
		_, err := stale.Load(first.Context())
		require.NoError(t, err)
		second.write(1)
		second.Follow()
		require.True(t, first.bucket.Damage(manifest.Key(testID), 30))
		damaged := string(first.bucket.Content(manifest.Key(testID)))

		stale.m.o.NodeID = 2
		stale.elect(Leadership{Epoch: 2})
		require.ErrorIs(t, first.RewriteManifest(first.Context()), errOutdatedCopy)
		require.ErrorIs(t, stale.RewriteManifest(first.Context()), errOutdatedCopy)
		require.ErrorIs(t, second.RewriteManifest(first.Context()), ErrNotLeader)
		settle()
		require.Equal(t, damaged, string(first.bucket.Content(manifest.Key(testID))))
	})
}

func TestRewriteLeavesARestoredPartitionAlone(t *testing.T) {
	run(t, "", func(r *rig) {
		r.elect(Leadership{})
		r.write(1)
		m := r.stored()
		m.Owner, m.Generation = model.UUID{3}, m.Generation+1
		r.overwrite(m.Encode())
		require.ErrorIs(t, r.RewriteManifest(r.Context()), ErrTaken)
		require.Equal(t, m.Owner, r.stored().Owner)
		r.remove(manifest.Key(testID))
		require.ErrorContains(t, r.RewriteManifest(r.Context()), "no copy")
	})
}
