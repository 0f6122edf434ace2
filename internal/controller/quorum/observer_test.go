package quorum

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// direct is an observer's source that asks a quorum without a network, in pieces of at most so many bytes.
type direct struct {
	q        atomic.Pointer[Quorum]
	maxBytes int32
	// before, when set, sees every request first.
	before func(req *private.FetchMetadataRequest)
	asked  atomic.Int32
}

func directTo(q *Quorum) *direct {
	d := &direct{}
	d.q.Store(q)
	return d
}

func (d *direct) FetchMetadata(ctx context.Context, req *private.FetchMetadataRequest) (*private.FetchMetadataResponse, error) {
	d.asked.Add(1)
	if d.before != nil {
		d.before(req)
	}
	if d.maxBytes > 0 {
		req.MaxBytes = d.maxBytes
	}
	resp, err := d.q.Load().Fetch(ctx, req)
	if err != nil {
		return nil, err
	}
	over := &private.FetchMetadataResponse{}
	return over, over.ReadFrom(resp.AppendTo(nil))
}

// watching is a running observer and its published images.
type watching struct {
	*Observer
	t      *testing.T
	cancel context.CancelFunc
	done   chan error

	mu   sync.Mutex
	seen []*metadata.Image
}

func watch(t *testing.T, s Source) *watching {
	w := &watching{Observer: NewObserver(ObserverOptions{NodeID: 70, Source: s, Wait: time.Second, Logger: zap.NewNop()}), t: t, done: make(chan error, 1)}
	w.Subscribe(func(img *metadata.Image, d *metadata.Delta) {
		w.mu.Lock()
		defer w.mu.Unlock()
		old := metadata.Empty()
		if n := len(w.seen); n > 0 {
			old = w.seen[n-1]
		}
		require.Equal(t, confs(old), confs(d.Old), "deltas join up")
		w.seen = append(w.seen, img)
	})
	var ctx context.Context
	ctx, w.cancel = context.WithCancel(context.Background())
	go func() { w.done <- w.Run(ctx) }()
	return w
}

// shown returns the images that were published.
func (w *watching) shown() []*metadata.Image {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.seen)
}

func (w *watching) stop() {
	w.t.Helper()
	w.cancel()
	require.NoError(w.t, <-w.done)
	require.ErrorIs(w.t, w.WaitPublished(context.Background(), 1<<40), ErrClosed)
}

func TestObserverFollows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, single(newDisk(t))).caught()
		for i := range 5 {
			n.propose(batch(i)...)
		}
		w := watch(t, directTo(n.Quorum))
		<-w.CaughtUp()
		require.Equal(t, n.Image().Offset(), w.Image().Offset())
		for i := range 20 {
			n.propose(batch(5 + i)...)
			require.NoError(t, w.WaitPublished(t.Context(), n.Image().Offset()))
			require.Equal(t, confs(n.Image()), confs(w.Image()))
		}
		id, epoch := w.Leader()
		require.Equal(t, []int32{0, n.Leadership().Epoch}, []int32{id, epoch})

		synctest.Wait() // the leader learns the observer's position from its next fetch
		d, err := n.Describe(t.Context())
		require.NoError(t, err)
		require.Len(t, d.Observers, 1)
		require.Equal(t, int32(70), d.Observers[0].ID)
		require.Equal(t, d.HighWatermark, d.Observers[0].LogEndOffset)
		w.stop()
		require.NotEmpty(t, w.shown())
		time.Sleep(2 * observerSession)
		d, err = n.Describe(t.Context())
		require.NoError(t, err)
		require.Empty(t, d.Observers, "one that is gone is forgotten")
		n.stop()
	})
}

// An observer that lacks more than the log still holds reads the snapshot, in pieces, also when it is replaced meanwhile.
func TestObserverReadsSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := single(newDisk(t))
		o.SnapshotBytes = 300
		n := start(t, o).caught()
		for i := range 40 {
			n.propose(batch(i)...)
			awaitSnapshot(n.Quorum)
		}
		committed := n.Image().Offset()
		d := directTo(n.Quorum)
		d.maxBytes = 100
		var replaced atomic.Bool
		d.before = func(req *private.FetchMetadataRequest) {
			if req.SnapshotOffset > 0 && !replaced.Swap(true) {
				for i := range 20 {
					n.propose(batch(40 + i)...)
					awaitSnapshot(n.Quorum)
				}
			}
		}
		w := watch(t, d)
		<-w.CaughtUp()
		require.True(t, replaced.Load())
		require.Greater(t, d.asked.Load(), int32(10), "in pieces")
		require.NoError(t, w.WaitPublished(t.Context(), n.Image().Offset()))
		require.Equal(t, confs(n.Image()), confs(w.Image()))
		require.GreaterOrEqual(t, w.shown()[0].Offset(), committed, "nothing is published before the observer has caught up")
		w.stop()
		n.stop()
	})
}

// Controllers may have another history, for example after losing all their disks. A broker must not drop its partitions because of that.
func TestObserverDoesNotFollowAnotherHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, single(newDisk(t))).caught()
		for i := range 9 {
			n.propose(batch(i)...)
		}
		d := directTo(n.Quorum)
		w := watch(t, d)
		<-w.CaughtUp()
		fresh := start(t, single(newDisk(t))).caught()
		known := w.Image()
		d.q.Store(fresh.Quorum)
		require.ErrorContains(t, <-w.done, "the metadata known to this node are not those of the controllers")
		require.Same(t, known, w.Image())
		w.cancel()

		_, err := fresh.Fetch(t.Context(), &private.FetchMetadataRequest{Index: 1, Epoch: 2})
		require.ErrorIs(t, err, kerr.InconsistentClusterID, "the same index in another epoch")
		n.stop()
		fresh.stop()
	})
}

func TestFetchIsRefusedByOthersThanTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		l := c.leader()
		l.propose(batch(0)...)
		c.agree()
		_, err := c.followers(l)[0].Fetch(t.Context(), &private.FetchMetadataRequest{})
		require.ErrorIs(t, err, kerr.NotController)
		resp, err := l.Fetch(t.Context(), &private.FetchMetadataRequest{NodeID: -1, MaxBytes: 1})
		require.NoError(t, err)
		require.Len(t, resp.Entries, 1, "one entry comes whatever its size")
		begin := time.Now()
		resp, err = l.Fetch(t.Context(), &private.FetchMetadataRequest{NodeID: -1, Index: l.Image().Offset(), Epoch: l.Image().Epoch(), MaxBytes: 1, MaxWaitMillis: 1 << 30})
		require.NoError(t, err)
		require.Empty(t, resp.Entries)
		require.Equal(t, maxFetchWait, time.Since(begin))
		_, err = l.Fetch(t.Context(), &private.FetchMetadataRequest{SnapshotIndex: 5, SnapshotOffset: 1})
		require.NoError(t, err, "a snapshot that is not there")
		c.stop()
	})
}

// A leader that stops has the next one elected at once.
func TestResign(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		l := c.leader()
		for i := range 3 {
			l.propose(batch(i)...)
		}
		begin := time.Now()
		require.NoError(t, l.Resign(t.Context()))
		for c.leader() == l {
			time.Sleep(time.Millisecond)
		}
		require.Less(t, time.Since(begin), l.opts.ElectionTimeout/2, "without an election timeout")
		next := c.leader()
		require.NoError(t, l.Resign(t.Context()), "who does not lead has nothing to resign")
		next.propose(batch(3)...)
		c.agree()
		require.Same(t, next, c.leader())
		c.stop()
	})
}
