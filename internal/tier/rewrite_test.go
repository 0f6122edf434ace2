package tier

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/internal/tier/rebuild"
	"github.com/kbroker/kbroker/protocol/record"
)

func (r *rig) remove(key string) { require.NoError(r.T, r.bucket.Delete(r.Context(), []string{key})) }

func TestRewriteBringsALostManifestBack(t *testing.T) {
	for name, spoil := range map[string]func(*rig){
		"overwritten":  func(r *rig) { r.overwrite([]byte("x")) },
		"deleted":      func(r *rig) { r.remove(manifest.Key(testID)) },
		"rolled back":  func(r *rig) { early := r.stored(); early.Generation = 1; r.overwrite(early.Encode()) },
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
				require.Empty(r.T, r.problems())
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
		require.ErrorIs(t, first.RewriteManifest(first.Context()), ErrNotLeader)
		require.ErrorIs(t, stale.RewriteManifest(first.Context()), ErrDiverged)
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
		settle()
		r.remove(manifest.Key(testID))
		require.ErrorIs(t, r.RewriteManifest(r.Context()), ErrTaken)
	})
}

func TestHoleOfARebuiltManifestIsFilledFromTheDiskOrByItsObject(t *testing.T) {
	run(t, "local.retention.bytes=288", func(old *rig) {
		old.elect(Leadership{})
		old.write(4)
		settle()
		old.Follow()
		cold := old.stored().Objects[1].Key(testID)
		content := old.bucket.Content(cold)
		old.remove(cold)
		old.remove(old.stored().Objects[3].Key(testID))
		old.remove(manifest.Key(testID))
		r := old.twin("")
		defer r.stop()
		r.elect(Leadership{Epoch: 1})
		require.NoError(t, r.RewriteManifest(r.Context()))
		settle()
		require.Equal(t, 1, r.Status().Damaged)
		_, err := r.bucket.Put(r.Context(), cold, objectstore.Bytes(content), objectstore.Condition{})
		require.NoError(t, err)
		require.NoError(t, r.term.Load().garbage.sweep())
		require.NoError(t, r.RewriteManifest(r.Context()))
		settle()
		require.Empty(t, r.problems())
		r.requireWhole(8)
	})
}

func TestEmptyLeaderAdoptsTheObjectAfterTheEnd(t *testing.T) {
	run(t, "", func(old *rig) {
		old.elect(Leadership{})
		old.write(1)
		early := old.stored()
		old.write(1)
		old.Follow()
		old.overwrite(early.Encode())
		r := newRig(t, memfs.New(), old.bucket, "")
		defer r.stop()
		r.elect(Leadership{Epoch: 1, Recovering: true})
		r.write(1)
		r.requireWhole(6)
	})
}

func TestGivingUpKeepsTheIntactBlocks(t *testing.T) {
	run(t, "local.retention.bytes=1", func(r *rig) {
		r.elect(Leadership{})
		for range 4 {
			r.append(record.Options{})
		}
		r.write(2)
		settle()
		first := r.stored().Objects[0]
		_, err := r.GiveUp(r.Context(), first.ID)
		require.ErrorContains(t, err, "intact")
		require.True(t, r.bucket.Damage(first.Key(testID), segmentBytes+30))
		lost, err := r.GiveUp(r.Context(), first.ID)
		require.NoError(t, err)
		require.Equal(t, "[2-3]", fmt.Sprint(lost))
		first = r.stored().Objects[0]
		var offsets []int64
		for b := range record.Split(r.bucket.Content(first.Key(testID))[:first.DataBytes]) {
			offsets = append(offsets, b.BaseOffset())
		}
		require.Equal(t, []int64{0, 1, 4, 5}, offsets)
	})
}

func TestHoleIsReportedAfterARestartAndStopsADownload(t *testing.T) {
	run(t, "local.retention.bytes=1", func(old *rig) {
		old.elect(Leadership{})
		old.write(4)
		settle()
		old.Follow()
		old.remove(old.stored().Objects[1].Key(testID))
		old.remove(manifest.Key(testID))
		rebuilder := old.twin("")
		defer rebuilder.stop()
		rebuilder.elect(Leadership{Epoch: 1})
		require.NoError(t, rebuilder.RewriteManifest(old.Context()))
		rebuilder.Follow()
		r := rebuilder.twin("")
		defer r.stop()
		r.elect(Leadership{Epoch: 2})
		settle()
		assert.Contains(t, r.problems()["tier-objects-damaged"], "--give-up-missing")
		require.ErrorIs(t, r.Download(r.Context(), unhindered{}), objectstore.ErrNotFound)
	})
}

func TestStalledDownloadIsReportedUntilItsObjectIsGivenUp(t *testing.T) {
	run(t, "local.retention.bytes=1", func(r *rig) {
		r.elect(Leadership{})
		r.write(3)
		settle()
		lost := r.stored().Objects[0]
		r.remove(lost.Key(testID))
		r.configure("remote.log.leave=download")
		require.ErrorIs(r.T, r.Download(r.Context(), unhindered{}), objectstore.ErrNotFound)
		settle()
		assert.Contains(r.T, r.problems(), "tier-download-failing")
		_, err := r.GiveUp(r.Context(), lost.ID)
		require.NoError(r.T, err)
		status, _ := r.DownloadStatus()
		require.NoError(r.T, status.Obstacle)
		require.Empty(r.T, r.problems())
	})
}

// shuffledStore lists in no order, as a directory bucket of S3 does.
type shuffledStore struct {
	objectstore.Store
	random *rand.Rand
}

func (s shuffledStore) List(ctx context.Context, q objectstore.Query) (objectstore.Page, error) {
	page, err := s.Store.List(ctx, q)
	s.random.Shuffle(len(page.Objects), func(i, j int) { page.Objects[i], page.Objects[j] = page.Objects[j], page.Objects[i] })
	return page, err
}

func TestRebuildDoesNotDependOnTheOrderOfTheListing(t *testing.T) {
	run(t, "", func(r *rig) {
		for epoch := range int32(3) {
			r.elect(Leadership{Epoch: epoch})
			r.write(7)
			r.empty(r.stored().Objects[7*epoch+1]) // The replaced object is still listed.
		}
		r.Follow()
		want := r.stored()
		r.remove(manifest.Key(testID))
		for seed := range uint64(10) {
			remains, err := rebuild.Survey(r.Context(), shuffledStore{r.bucket, rand.New(rand.NewPCG(seed, 0))}, testID)
			require.NoError(r.T, err)
			got, err := remains.Rebuild(r.Context(), rebuild.Input{Base: remains.Stored.Manifest}, nil)
			require.NoError(r.T, err)
			require.Equal(r.T, object.Extents(want, want.End), object.Extents(got.Manifest, got.End))
			require.Equal(r.T, want.Epochs, got.Epochs)
		}
	})
}

type unhindered struct{}

func (unhindered) Pace(context.Context, int) error { return nil }
func (unhindered) Room(int) error                  { return nil }
func (unhindered) BeforeCommit(int64) error        { return nil }
