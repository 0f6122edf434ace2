package holder

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
)

// rig is the metadata of a cluster and the holders of its brokers, in a synctest bubble.
type rig struct {
	*testing.T
	image   atomic.Pointer[metadata.Image]
	holders []*Holder
}

func inRig(t *testing.T, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t}
		r.image.Store(metadata.Empty())
		r.apply(&metadata.ClusterRecord{ClusterID: "c"})
		test(r)
	})
}

func (r *rig) apply(records ...metadata.Record) {
	img, _, err := r.image.Load().Apply(records)
	require.NoError(r, err)
	r.image.Store(img)
	for _, h := range r.holders {
		h.MetadataChanged()
	}
	synctest.Wait()
}

// start runs a broker's holder on store, or on the directory that the URL names in disk.
func (r *rig) start(url string, store objectstore.Store, disk vfs.FS) *Holder {
	cfg, _, err := config.Load(config.Options{Overrides: []string{"remote.log.storage.system.enable=true", "remote.log.storage.url=" + url}})
	require.NoError(r, err)
	h := New(Options{Config: cfg, FS: disk, Store: store, Image: r.image.Load, Logger: zap.NewNop()})
	r.holders = append(r.holders, h)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { h.Run(ctx) })
	r.Cleanup(func() {
		cancel()
		running.Wait()
	})
	synctest.Wait()
	return h
}

// accept does what the controller does with a proposal.
func (r *rig) accept(h *Holder) {
	report := h.Report()
	require.NotZero(r, report.Owner)
	require.Equal(r, r.image.Load().TierStore().Owner, report.Replaces)
	r.apply(&metadata.TierStoreRecord{Store: metadata.TierStore{Owner: report.Owner, Location: report.Location}})
	require.True(r, h.Ready())
	require.Empty(r, h.Problems())
}

func (r *rig) tierATopic() {
	r.apply(&metadata.TopicRecord{Name: "t", ID: model.UUID{1}}, &metadata.TopicTierRecord{TopicID: model.UUID{1}, TierID: model.UUID{1}})
}

func (r *rig) waitForACheck() {
	time.Sleep(longestPause)
	synctest.Wait()
}

func (r *rig) whyUnusable(h *Holder) string {
	problems := h.Problems()
	require.Len(r, problems, 1)
	require.Equal(r, "tier-store-unusable", problems[0].Code)
	return problems[0].Message
}

func (r *rig) valueOf(m prometheus.Metric) float64 {
	var sample dto.Metric
	require.NoError(r, m.Write(&sample))
	return sample.GetGauge().GetValue() + sample.GetCounter().GetValue()
}

func (r *rig) put(h *Holder) error {
	_, err := h.Put(r.Context(), "a", strings.NewReader("a"), objectstore.Condition{})
	return err
}

// requireNotYet checks that the holder does not pass for a store without objects (holder.H2).
func (r *rig) requireNotYet(h *Holder) {
	_, err := h.Head(r.Context(), "missing")
	require.ErrorIs(r, err, objectstore.ErrUnavailable)
	require.NotErrorIs(r, err, objectstore.ErrNotFound)
}

func TestBrokersAgreeOnOneMarkAndThenLeaveTheStoreAlone(t *testing.T) {
	inRig(t, func(r *rig) {
		store := memstore.New()
		first, second := r.start("file:///tier", store, nil), r.start("file:///tier", store, nil)
		r.requireNotYet(first)
		require.True(r, objectstore.NotApplied(r.put(first)))
		r.accept(first)
		_, owner, err := second.Open()
		require.NoError(r, err)
		require.Equal(r, first.Owner(), owner)
		require.Equal(r, []string{MarkKey(owner)}, store.Keys(""))
		_, err = second.Head(r.Context(), "missing")
		require.ErrorIs(r, err, objectstore.ErrNotFound)

		before := store.Counts()
		r.tierATopic()
		time.Sleep(24 * time.Hour)
		require.Equal(r, before, store.Counts())
	})
}

func TestStoreIsNotTouchedUnderKafkasControllers(t *testing.T) {
	inRig(t, func(r *rig) {
		own := r.image.Load()
		kafka := metadata.NewBuilder(own)
		kafka.SetUnderKRaft()
		r.image.Store(kafka.Peek())
		store := memstore.New()
		h := r.start("file:///tier", store, nil)
		require.Contains(r, r.whyUnusable(h), "still those of Apache Kafka")
		require.True(r, h.Problems()[0].Warning)
		require.Zero(r, store.Counts())
		r.image.Store(own)
		r.apply()
		r.accept(h)
	})
}

func TestFirstStoreIsRefusedUntilItWorks(t *testing.T) {
	for want, fault := range map[string]memstore.Fault{
		"ignores conditional writes": {IgnoreCondition: true}, "Give the broker credentials": {Err: objectstore.ErrDenied},
		"Create the bucket": {Err: objectstore.ErrNoBucket}, "no progress for 30s": {Stuck: true},
	} {
		inRig(t, func(r *rig) {
			store := memstore.New()
			store.SetHook(func(memstore.Request) memstore.Fault { return fault })
			h := r.start("file:///tier", store, nil)
			time.Sleep(61 * time.Second) // A request that hangs is repeated once.
			require.Contains(r, r.whyUnusable(h), want)
			require.Contains(r, h.Report().Refusal, want)
			require.Zero(r, h.Report().Owner)
			store.SetHook(nil)
			time.Sleep(time.Minute)
			r.accept(h)
			require.Len(r, store.Keys(""), 1)
		})
	}
}

func TestOutageIsReportedUntilItEnds(t *testing.T) {
	inRig(t, func(r *rig) {
		store := memstore.New()
		h := r.start("file:///tier", store, nil)
		r.accept(h)
		store.SetAway(true)
		for range 1000 {
			require.ErrorIs(r, r.put(h), objectstore.ErrUnavailable)
			time.Sleep(100 * time.Millisecond)
		}
		require.Contains(r, r.whyUnusable(h), "local data is served")
		require.Empty(r, h.Report().Refusal)
		require.Zero(r, r.valueOf(h.metrics.up))
		require.EqualValues(r, 1005, r.valueOf(h.metrics.requests.WithLabelValues("put", "error")), "only the first is repeated")
		require.Less(r, store.Counts().Heads, 20, "failed requests do not multiply the checks")

		store.SetAway(false)
		require.NoError(r, r.put(h), "a request does not wait for the next check")
		r.waitForACheck()
		require.Empty(r, h.Problems())
		require.EqualValues(r, 1, r.valueOf(h.metrics.up))
	})
}

func TestStoreThatRefusesWritesIsStillRead(t *testing.T) {
	inRig(t, func(r *rig) {
		store := memstore.New()
		first := r.start("file:///tier", store, nil)
		r.accept(first)
		require.NoError(r, r.put(first))
		store.SetHook(func(memstore.Request) memstore.Fault { return memstore.Fault{IgnoreCondition: true} })
		second := r.start("file:///tier", store, nil)
		require.ErrorContains(r, r.put(second), "ignores conditional writes")
		_, err := second.Head(r.Context(), "a")
		require.NoError(r, err)
	})
}

func TestEmptiedStoreIsNotAStoreWithoutData(t *testing.T) {
	inRig(t, func(r *rig) {
		store := memstore.New()
		h := r.start("file:///tier", store, nil)
		r.accept(h)
		require.NoError(r, store.Delete(r.Context(), store.Keys("")))
		r.requireNotYet(h)
		r.waitForACheck()
		require.Contains(r, r.whyUnusable(h), "lacks the object clusters/")
		require.Error(r, r.put(h))
		require.Empty(r, store.Keys(""))
	})
}

func TestEmptyMountPointIsRefusedUntilItIsMounted(t *testing.T) {
	inRig(t, func(r *rig) {
		shared, own := memfs.New(), memfs.New()
		first := r.start("file:///tier", nil, shared)
		require.Contains(r, first.Report().Refusal, "there is no directory /tier")
		require.NoError(r, shared.MkdirAll("/tier", 0o700))
		r.waitForACheck()
		r.accept(first)

		require.NoError(r, own.MkdirAll("/tier", 0o700))
		before := own.String()
		second := r.start("file:///tier", nil, own)
		require.Contains(r, second.Report().Refusal, "empty mount point")
		r.requireNotYet(second)
		require.Equal(r, before, own.String())

		require.NoError(r, shared.Rename("/tier", "/away"))
		require.ErrorIs(r, r.put(first), objectstore.ErrNoBucket)
		r.waitForACheck()
		require.False(r, first.Ready())
		require.NoError(r, shared.Rename("/away", "/tier"))
		r.waitForACheck()
		require.NoError(r, r.put(first))
	})
}

func TestOtherStoreIsProposedOnlyWithoutTieredTopics(t *testing.T) {
	inRig(t, func(r *rig) {
		r.accept(r.start("file:///first", memstore.New(), nil))
		require.Empty(r, MissingStore(r.image.Load(), 3))
		r.tierATopic()
		require.Len(r, MissingStore(r.image.Load(), 3), 1)
		other := memstore.New()
		h := r.start("file:///second", other, nil)
		require.Contains(r, r.whyUnusable(h), "not the bucket that the cluster began to use at file:///first")
		require.Zero(r, other.Counts().Puts)
		r.apply(&metadata.RemoveTopicRecord{ID: model.UUID{1}})
		r.waitForACheck()
		r.accept(h)
		require.False(r, r.holders[0].Ready())
	})
}

func TestLostMarkIsWrittenAgainAlthoughListingsBeginEmpty(t *testing.T) {
	inRig(t, func(r *rig) {
		store := memstore.New()
		h := r.start("file:///tier", store, nil)
		r.accept(h)
		r.tierATopic()
		_, err := store.Put(r.Context(), ClusterPrefix(h.Owner())+"other", strings.NewReader("a"), objectstore.Condition{})
		require.NoError(r, err)
		require.NoError(r, store.Delete(r.Context(), []string{MarkKey(h.Owner())}))
		r.start("file:///tier", store, nil)
		require.Contains(r, store.Keys(""), MarkKey(h.Owner()))
	})
}
