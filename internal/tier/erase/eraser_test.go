package erase

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// The last byte of tierID makes broker 1 the first for it.
var owner, tierID, unknownID = model.UUID{9}, model.UUID{1}, model.UUID{2}

func partition(i int32) model.PartitionID { return model.PartitionID{Topic: tierID, Partition: i} }

// rig is a store with three partitions of a tier, the last without a manifest, and a tier that the metadata do not know.
type rig struct {
	*testing.T
	store   *memstore.Store
	image   atomic.Pointer[metadata.Image]
	erasers []*Eraser
}

func inRig(t *testing.T, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, store: memstore.New()}
		r.store.SetPageSize(2)
		r.image.Store(metadata.Empty())
		r.apply(&metadata.RegisterBrokerRecord{ID: 1, Epoch: 1}, &metadata.RegisterBrokerRecord{ID: 2, Epoch: 2})
		unknown := model.PartitionID{Topic: unknownID}
		for _, p := range []model.PartitionID{partition(0), partition(1), unknown} {
			assert.NoError(t, r.swap(p, owner))
		}
		for _, p := range []model.PartitionID{partition(0), partition(1), partition(2), unknown} {
			r.upload(p, 3)
		}
		before := r.store.Keys(manifest.TopicPrefix(unknownID))
		test(r)
		require.Equal(t, before, r.store.Keys(manifest.TopicPrefix(unknownID)), "erase.E1")
	})
}

func (r *rig) apply(records ...metadata.Record) {
	img, _, err := r.image.Load().Apply(records)
	require.NoError(r, err)
	r.image.Store(img)
	for _, e := range r.erasers {
		e.Wake()
	}
	synctest.Wait()
}

func (r *rig) enter(phase metadata.TierDeletionPhase, lasts time.Duration) {
	r.apply(&metadata.TierDeletionRecord{Deletion: metadata.TierDeletion{
		ID: tierID, TopicID: tierID, Topic: "orders", Partitions: 3, Phase: phase, Due: time.Now().Add(lasts).UnixMilli(),
	}})
}

// swap writes a partition's manifest as a leader or a restore would.
func (r *rig) swap(p model.PartitionID, as model.UUID) error {
	old, err := bucket.Load(r.Context(), r.store, p, nil)
	if err != nil {
		return err
	}
	return r.swapFrom(old, as)
}

func (r *rig) swapFrom(old bucket.Stored, as model.UUID) error {
	next := old.Clone()
	next.Owner = as
	_, err := bucket.Swap(r.Context(), r.store, old, next, bucket.SwapOptions{})
	return err
}

func (r *rig) upload(p model.PartitionID, objects int64) {
	for base := range objects {
		require.NoError(r, bucket.Put(r.Context(), r.store, p, manifest.ID{Base: base}, strings.NewReader("x")))
	}
}

// start runs a broker's eraser, and returns it with its client of the store.
func (r *rig) start(broker int32) (*Eraser, *memstore.Store) {
	client := r.store.Client(nil)
	e := New(Options{
		NodeID: broker, Image: r.image.Load, Finished: func() {}, Logger: zap.NewNop(),
		Open: func() (objectstore.Store, model.UUID, error) { return client, owner, nil },
	})
	r.erasers = append(r.erasers, e)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { e.Run(ctx) })
	r.Cleanup(func() {
		cancel()
		running.Wait()
	})
	synctest.Wait()
	return e, client
}

func (r *rig) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) keys() []string { return r.store.Keys(manifest.TopicPrefix(tierID)) }

func (r *rig) requireOnlyFences() {
	r.Helper()
	require.Equal(r, []string{manifest.Key(partition(0)), manifest.Key(partition(1)), manifest.Key(partition(2))}, r.keys())
	for i := range int32(3) {
		fence, err := bucket.Load(r.Context(), r.store, partition(i), nil)
		require.NoError(r, err)
		require.True(r, fence.Deleted)
	}
}

func reported(e *Eraser) string {
	fenced, erased := e.Done()
	return fmt.Sprintf("%d fenced, %d erased", len(fenced), len(erased))
}

func TestTierGoesInPhases(t *testing.T) {
	inRig(t, func(r *rig) {
		e, client := r.start(1)
		_, idle := r.start(2)
		r.enter(metadata.TierKept, time.Minute)
		r.sleep(time.Hour)
		require.Zero(r, client.Counts(), "only the controller ends that phase")

		deposed, err := bucket.Load(r.Context(), r.store, partition(0), nil)
		require.NoError(r, err)
		r.enter(metadata.TierDeleting, 0)
		r.requireOnlyFences()
		require.Equal(r, "1 fenced, 0 erased", reported(e))
		require.ErrorIs(r, r.swapFrom(deposed, owner), bucket.ErrConflict)
		require.ErrorIs(r, r.swapFrom(bucket.Stored{Manifest: manifest.Absent(partition(2))}, owner), bucket.ErrConflict)

		r.enter(metadata.TierFenced, metadata.TierFenceTime)
		r.upload(partition(1), 1)
		r.sleep(secondSweep)
		r.requireOnlyFences()
		require.Equal(r, "0 fenced, 0 erased", reported(e))

		r.upload(partition(1), 1)
		r.sleep(metadata.TierFenceTime - secondSweep)
		require.Empty(r, r.keys())
		require.Equal(r, "0 fenced, 1 erased", reported(e))
		r.apply(&metadata.TierDeletedRecord{ID: tierID})
		require.Equal(r, "0 fenced, 0 erased", reported(e))
		r.sleep(time.Hour)
		require.Zero(r, idle.Counts())
	})
}

func TestNextBrokerStepsIn(t *testing.T) {
	for name, firstFails := range map[string]func(r *rig){
		"after its turn": func(r *rig) { r.sleep(turn) },
		"at once if the first is fenced": func(r *rig) {
			r.apply(&metadata.BrokerChangeRecord{ID: 1, Epoch: 1, Fenced: new(true)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inRig(t, func(r *rig) {
				_, client := r.start(2)
				r.enter(metadata.TierDeleting, 0)
				require.Zero(r, client.Counts())
				firstFails(r)
				r.requireOnlyFences()
			})
		})
	}
}

func TestFaultAtEveryRequest(t *testing.T) {
	for _, fault := range []memstore.Fault{{Err: objectstore.ErrUnavailable}, {LoseResponse: true}, {ArriveLate: true}, {BreakOff: true}} {
		for at, reached := int32(1), true; reached; at++ {
			inRig(t, func(r *rig) {
				e, client := r.start(1)
				var requests atomic.Int32
				client.SetHook(func(memstore.Request) memstore.Fault {
					if requests.Add(1) == at {
						return fault
					}
					return memstore.Fault{}
				})
				r.enter(metadata.TierDeleting, 0)
				r.sleep(longestPause)
				r.store.DeliverLate()
				r.requireOnlyFences()
				require.Equal(r, "1 fenced, 0 erased", reported(e))
				r.enter(metadata.TierFenced, 0)
				r.sleep(longestPause)
				require.Empty(r, r.keys())
				reached = requests.Load() >= at
			})
		}
	}
}

func TestPartitionThatAnotherClusterRestoresMeanwhileStays(t *testing.T) {
	inRig(t, func(r *rig) {
		e, client := r.start(1)
		var once sync.Once
		client.SetHook(func(request memstore.Request) memstore.Fault {
			if request.Op == objectstore.OpPut {
				once.Do(func() { assert.NoError(r, r.swap(partition(0), model.UUID{8})) })
			}
			return memstore.Fault{}
		})
		restored := r.store.Keys(manifest.Prefix(partition(0)))
		r.enter(metadata.TierDeleting, 0)
		r.enter(metadata.TierFenced, 0)
		require.Equal(r, restored, r.keys())
		require.Equal(r, "0 fenced, 1 erased", reported(e))
	})
}

func TestDamagedManifestIsReportedAndNotGuessedAt(t *testing.T) {
	inRig(t, func(r *rig) {
		e, _ := r.start(1)
		damaged := manifest.Key(partition(0))
		require.True(r, r.store.Damage(damaged, 20))
		before := r.store.Keys(manifest.Prefix(partition(0)))
		r.enter(metadata.TierDeleting, 0)
		r.sleep(reportAfter)
		require.Equal(r, before, r.store.Keys(manifest.Prefix(partition(0))))
		require.Len(r, r.store.Keys(manifest.Prefix(partition(1))), 1, "the other partitions do not wait for it")
		require.Equal(r, "tier-deletion-failing", e.Problems()[0].Code)
		require.Contains(r, e.Problems()[0].Message, "delete the object "+damaged+" by hand")

		require.NoError(r, r.store.Delete(r.Context(), []string{damaged}))
		r.sleep(longestPause)
		r.requireOnlyFences()
		require.Empty(r, e.Problems())
	})
}

func TestCanceledDeletionDeletesNothing(t *testing.T) {
	inRig(t, func(r *rig) {
		e, _ := r.start(1)
		before := r.keys()
		r.enter(metadata.TierKept, time.Minute)
		require.NoError(r, Cancel(r.Context(), r.store, owner, r.image.Load().TierDeletion(tierID)))
		r.enter(metadata.TierDeleting, 0)
		require.Equal(r, before, r.keys())
		require.Equal(r, "0 fenced, 1 erased", reported(e))
	})
}
