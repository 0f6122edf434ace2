package tier

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/continuity"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
)

func TestRestartedLeaderNeedsTheStoreOrTheController(t *testing.T) {
	for _, returns := range []string{"the store", "the controller"} {
		t.Run(returns, func(t *testing.T) {
			run(t, "", func(old *rig) {
				old.elect(Leadership{})
				old.write(2)
				r := old.twin("")
				defer r.stop()
				var reachable atomic.Bool
				var granted atomic.Int32
				r.m.o.Reelect = func(_ context.Context, _ model.TopicPartition, e Reelection) error {
					if !reachable.Load() {
						return context.DeadlineExceeded
					}
					granted.Store(e.Wanted)
					return nil
				}
				r.store.SetAway(true)
				r.elect(Leadership{Epoch: 1})
				for range 4 {
					time.Sleep(maxHold)
					require.True(r, r.HoldsWrites())
				}
				require.Contains(r, r.problems()["tier-comparison-waiting"], "neither the bucket nor the controller answers")

				r.store.SetAway(returns != "the store")
				reachable.Store(returns == "the controller")
				time.Sleep(time.Minute)
				if reachable.Load() {
					require.Greater(r, granted.Load(), int32(continuity.SkippedEpochs))
					r.elect(Leadership{Epoch: granted.Load()})
				}
				require.False(r, r.HoldsWrites())
			})
		})
	}
}

// Only the epoch of the manifest shows this conflict, so nothing may raise that while the log has the records.
func TestConflictWithAnEmptyTierOutlastsInterruptedCommands(t *testing.T) {
	keepTier := func(r *rig) {
		_, err := r.TakeOver(r.Context(), tierapi.KeepTier, false)
		require.NoError(r, err)
	}
	for name, command := range map[string]func(*rig){
		"a takeover that gets no epoch": keepTier,
		"a takeover that cannot set the log aside": func(r *rig) {
			keepTier(r)
			r.refusesSetAside.Store(true)
			r.elect(Leadership{Epoch: r.reelection.Load().Wanted, Recovering: true})
		},
		"a rewritten manifest": func(r *rig) { require.ErrorIs(r, r.RewriteManifest(r.Context()), ErrConflict) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, "", func(original *rig) {
				open := func(from *rig) *rig {
					r := from.twin("")
					r.m.o.Cluster = func() metadata.TierStore { return metadata.TierStore{Owner: testOwner} }
					r.m.o.Reelect = func(context.Context, model.TopicPartition, Reelection) error { return nil }
					return r
				}
				original.elect(Leadership{})
				original.write(1)
				first := open(original)
				defer first.stop()
				original.write(1)
				original.expireTier()

				first.store.SetAway(true)
				first.elect(Leadership{Epoch: continuity.SkippedEpochs})
				first.write(1)
				first.elect(Leadership{Epoch: continuity.SkippedEpochs + 1})
				first.store.SetAway(false)
				settle()
				command(first)
				settle()
				first.Follow()

				r := open(first)
				defer r.stop()
				r.elect(Leadership{Epoch: first.epoch + 2, Recovering: true})
				settle()
				require.Zero(r, r.log.LogStartOffset())
				require.Contains(r, r.problems(), "tier-conflict")
				keepTier(r)
				r.elect(Leadership{Epoch: r.reelection.Load().Wanted, Recovering: true})
				require.EqualValues(r, 4, r.setAside.Load())
				r.write(1)
				settle()
				require.Empty(r, r.problems())
				require.EqualValues(r, 6, r.stored().End)
			})
		})
	}
}

// Both histories use one epoch, so nothing shows the conflict.
func TestLeaderSetsAsideWhatAnExpiredTierCannotVouchFor(t *testing.T) {
	for _, recovering := range []bool{false, true} {
		for segments := 1; segments <= 2; segments++ {
			run(t, "local.retention.ms=1", func(original *rig) {
				original.store.SetAway(true)
				original.elect(Leadership{})
				original.write(1)
				r := original.twin("local.retention.ms=1")
				defer r.stop()
				r.store.SetAway(true)
				original.store.SetAway(false)
				original.write(1)
				original.expireTier()

				r.elect(Leadership{})
				r.write(segments)
				r.Follow()
				r.store.SetAway(false)
				r.refusesSetAside.Store(true)
				r.elect(Leadership{Epoch: 2, Recovering: recovering})
				settle()
				require.Zero(r, r.log.LocalStart())

				r.refusesSetAside.Store(false)
				settle()
				require.EqualValues(r, 4, r.setAside.Load())
				require.EqualValues(r, 4, r.log.LogStartOffset())
				require.EqualValues(r, 2+2*segments, r.stored().End)
			})
		}
	}
}

func TestShortLogIsSetAsideIfTheTierLacksAnObjectOfIt(t *testing.T) {
	for missing, setAside := range []int{4, 4, 0} {
		run(t, "", func(original *rig) {
			original.elect(Leadership{})
			original.write(2)
			r := original.twin("")
			defer r.stop()
			original.write(2)
			original.Follow()
			require.NoError(r, r.bucket.Delete(r.Context(), []string{r.stored().Objects[missing].Key(testID)}))
			r.elect(Leadership{Epoch: 2, Recovering: true})
			require.EqualValues(r, 8, r.log.LogEndOffset())
			require.EqualValues(r, setAside, r.setAside.Load())
		})
	}
}

// expireTier deletes all records, and ends the leadership.
func (r *rig) expireTier() {
	settle()
	require.NoError(r, r.log.By(removal.Operator("a test")).SetLogStartOffset(r.log.LogEndOffset()))
	r.LogStartMoved()
	settle()
	r.Follow()
}
