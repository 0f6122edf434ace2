package tier

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
	"github.com/kbroker/kbroker/protocol/record"
)

func (r *rig) beginTakeover() {
	r.m.o.Cluster = func() metadata.TierStore {
		return metadata.TierStore{Owner: model.UUID{3}, Origin: testOwner, Access: metadata.TierTakingOver}
	}
}

func TestTakeoverKeepsTheObjectsThatTheManifestLacks(t *testing.T) {
	for name, spoil := range map[string]func(*rig, []*manifest.Manifest){
		"lost":                func(r *rig, _ []*manifest.Manifest) { r.remove(manifest.Key(testID)) },
		"damaged":             func(r *rig, _ []*manifest.Manifest) { r.overwrite([]byte("x")) },
		"older than the copy": func(r *rig, versions []*manifest.Manifest) { r.overwrite(versions[0].Encode()) },
		"as old as the copy":  func(r *rig, versions []*manifest.Manifest) { r.overwrite(versions[1].Encode()) },
		"one upload behind":   func(r *rig, versions []*manifest.Manifest) { r.overwrite(versions[2].Encode()) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, "", func(original *rig) {
				var versions []*manifest.Manifest
				upload := func() {
					for range 2 {
						original.write(1)
						versions = append(versions, original.stored())
					}
				}
				original.elect(Leadership{})
				upload()
				r := original.twin("")
				defer r.stop()
				upload()
				original.Follow()
				spoil(r, versions)
				r.beginTakeover()
				r.elect(Leadership{Epoch: 1})
				found, err := r.TakeOver(r.Context(), "", false)
				require.NoError(r.T, err)
				require.EqualValues(r.T, 8, found.TierEnd)
				r.elect(Leadership{Epoch: 3, Recovering: true})
				r.write(1)
				r.requireWhole(10)
			})
		})
	}
}

func TestCopyBeginsNoTierOverTheObjectsOfItsOriginal(t *testing.T) {
	run(t, "", func(original *rig) {
		r := original.twin("")
		defer r.stop()
		original.elect(Leadership{})
		original.write(2)
		original.Follow()
		r.remove(manifest.Key(testID))
		r.beginTakeover()
		r.elect(Leadership{Epoch: 1})
		r.write(1)
		require.False(r.T, r.stored().Exists())
		_, err := r.TakeOver(r.Context(), "", false)
		require.ErrorContains(r.T, err, "--keep tier sets the log aside")
	})
}

func TestLogFromABackupDoesNotContinueAnOutdatedManifest(t *testing.T) {
	for _, c := range []struct {
		kept       int // how many of the two later uploads the backup and the manifest have
		recovering bool
		lost       bool
	}{{}, {recovering: true}, {kept: 1}, {lost: true}} {
		run(t, "", func(original *rig) {
			original.elect(Leadership{})
			original.write(1)
			original.elect(Leadership{Epoch: 1})
			original.write(c.kept)
			r, early := original.twin(""), original.stored()
			defer r.stop()
			original.write(2 - c.kept)
			original.Follow()
			if r.overwrite(early.Encode()); c.lost {
				r.remove(manifest.Key(testID))
			}
			r.m.o.Cluster = func() metadata.TierStore { return metadata.TierStore{Owner: testOwner} }
			r.elect(Leadership{Epoch: 1, Recovering: c.recovering})
			settle()
			require.True(r.T, r.HoldsWrites() || r.term.Load().is(recovering), c)
			code := "tier-objects-ahead"
			if c.recovering { // A recovering leader only checks whether the manifest is the newest.
				code = "tier-manifest-unusable"
			}
			require.Contains(r.T, r.problems()[code], "kbroker tier take-over")
			_, err := r.TakeOver(r.Context(), "", false)
			require.NoError(r.T, err)
			r.elect(Leadership{Epoch: 3, Recovering: true})
			r.write(1)
			settle()
			require.Empty(r.T, r.problems())
			r.requireWhole(8)
		})
	}
}

func TestCopyReportsAnOutdatedManifest(t *testing.T) {
	for lacking := range 3 {
		run(t, "", func(original *rig) {
			original.elect(Leadership{})
			original.write(1)
			r, early := original.twin(""), original.stored()
			defer r.stop()
			original.write(lacking)
			original.Follow()
			r.overwrite(early.Encode())
			r.m.o.Cluster = func() metadata.TierStore {
				return metadata.TierStore{Owner: model.UUID{3}, Origin: testOwner, Access: metadata.TierReadOnly}
			}
			r.elect(Leadership{Epoch: 1})
			settle()
			require.Equal(r.T, lacking > 0, r.problems()["tier-manifest-outdated"] != "", r.problems())
			r.beginTakeover()
			_, err := r.TakeOver(r.Context(), "", false)
			require.NoError(r.T, err)
			r.elect(Leadership{Epoch: 3, Recovering: true})
			require.Empty(r.T, r.problems())
			r.requireWhole(int64(2 + 2*lacking))
		})
	}
}

func TestTakeoverNotesThatTheKeptLogWasCompacted(t *testing.T) {
	run(t, "", func(original *rig) {
		original.elect(Leadership{})
		original.write(1)
		r := original.twin("")
		defer r.stop()
		original.write(1)
		original.Follow()

		afterGap := record.NewBuilder(record.Options{BaseOffset: 3, LeaderEpoch: 1})
		afterGap.Add(0, nil, []byte("other"))
		batch, err := afterGap.Finish()
		require.NoError(r.T, err)
		_, err = r.log.AppendAsFollower(batch, 1)
		require.NoError(r.T, err)
		r.beginTakeover()
		r.elect(Leadership{Epoch: 2})
		r.write(1)

		_, err = r.TakeOver(r.Context(), tierapi.KeepLog, false)
		require.NoError(r.T, err)
		require.EqualValues(r.T, 6, r.stored().WholeFrom)
	})
}
