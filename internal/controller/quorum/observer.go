package quorum

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
	"go.uber.org/zap"
)

// Source fetches new metadata from the active controller, and waits while there is no such controller. The answer is valid until
// the next call.
type Source interface {
	FetchMetadata(ctx context.Context, req *private.FetchMetadataRequest) (*private.FetchMetadataResponse, error)
}

// ObserverOptions configures an Observer. All fields but Before are required.
type ObserverOptions struct {
	NodeID int32
	Source Source
	// Wait is how long the controller may let a fetch wait for news. It may answer sooner.
	Wait   time.Duration
	Logger *zap.Logger
	// Before, if not nil, supplies the images until it returns nil. Source then continues from the last of them.
	Before Feed
}

// Feed publishes the images of another log than the quorum's, until that log or ctx ends. Its first image must hold everything
// that was committed when it began. Each delta leads on from the image before it, the first one from the empty image.
type Feed func(ctx context.Context, publish Subscriber) error

// Observer maintains the cluster image on a node outside the quorum. It fetches committed entries from the active controller,
// from the beginning at every start. It keeps nothing on disk, and the quorum need not know it. All methods are safe for
// concurrent use.
type Observer struct {
	o        ObserverOptions
	image    atomic.Pointer[metadata.Image]
	leader   atomic.Pointer[Leadership]
	caughtUp chan struct{}
	pub      publisher
	group    loop.Group
}

// NewObserver returns an Observer that knows nothing until Run.
func NewObserver(o ObserverOptions) *Observer {
	b := &Observer{o: o, caughtUp: make(chan struct{})}
	b.pub.init(&b.group)
	b.image.Store(metadata.Empty())
	b.leader.Store(&Leadership{LeaderID: model.NoLeader})
	return b
}

// Image returns the newest image. It never blocks.
func (b *Observer) Image() *metadata.Image { return b.image.Load() }

// Leader returns the quorum's leader (-1 for none) and epoch, as of the last answer.
func (b *Observer) Leader() (id, epoch int32) {
	l := b.leader.Load()
	return l.LeaderID, l.Epoch
}

// CaughtUp is closed once everything is applied that was committed when Run began.
func (b *Observer) CaughtUp() <-chan struct{} { return b.caughtUp }

// Subscribe is Quorum.Subscribe.
func (b *Observer) Subscribe(fn Subscriber) { b.pub.subscribe(fn) }

// WaitPublished is Quorum.WaitPublished.
func (b *Observer) WaitPublished(ctx context.Context, offset int64) error {
	return b.pub.wait(ctx, offset)
}

// Run follows the metadata until ctx ends and then returns nil. It fails if the controllers' log is unreadable or does not
// continue what it has applied.
func (b *Observer) Run(ctx context.Context) error {
	b.group.Go("metadata publisher", b.pub.run)
	err := b.follow(ctx)
	b.pub.close()
	b.group.Wait()
	return err
}

func (b *Observer) follow(ctx context.Context) error {
	if b.o.Before != nil {
		err := b.o.Before(ctx, func(img *metadata.Image, d *metadata.Delta) {
			b.set(img, d)
			b.markCaughtUp()
		})
		if err != nil {
			return err
		}
	}
	var goal int64 = -1 // what was committed at the first answer
	for ctx.Err() == nil {
		at := b.Image()
		resp, err := b.o.Source.FetchMetadata(ctx, &private.FetchMetadataRequest{
			NodeID: b.o.NodeID, Index: max(0, at.Offset()), Epoch: at.Epoch(), MaxBytes: maxFetchBytes, MaxWaitMillis: int32(b.o.Wait / time.Millisecond),
			History: uint64(at.HistoryID()),
		})
		if err != nil {
			if ctx.Err() != nil {
				return nil //nolint:nilerr // it was asked to end
			}
			return fmt.Errorf("follow the cluster's metadata: %w", err)
		}
		b.leader.Store(&Leadership{LeaderID: resp.LeaderID, Epoch: resp.LeaderEpoch})
		if goal < 0 {
			goal = resp.HighWatermark
		}
		if resp.SnapshotIndex > 0 {
			err = b.load(ctx, resp.SnapshotIndex, resp.SnapshotEpoch)
		} else {
			err = b.apply(resp.Entries)
		}
		if err != nil {
			return fmt.Errorf("metadata from controller %d: %w", resp.LeaderID, err)
		}
		if b.Image().Offset() >= goal {
			b.markCaughtUp()
		}
	}
	return nil
}

func (b *Observer) markCaughtUp() {
	if !b.pub.opened() {
		close(b.caughtUp)
		b.pub.open()
	}
}

// apply takes committed entries, which must follow what is known.
func (b *Observer) apply(entries []private.MetadataEntry) error {
	for i := range entries {
		e := &entries[i]
		if last := max(0, b.Image().Offset()); e.Index != last+1 {
			return fmt.Errorf("entry %d came behind entry %d", e.Index, last)
		}
		img, d, err := applyRecords(b.Image(), e.Records, e.Index, e.Epoch)
		if err != nil {
			return fmt.Errorf("entry %d of epoch %d: %w", e.Index, e.Epoch, err)
		}
		b.set(img, d)
	}
	return nil
}

func (b *Observer) set(img *metadata.Image, d *metadata.Delta) {
	b.image.Store(img)
	b.pub.put(img, d)
}

// load reads a snapshot piece by piece. One that is replaced meanwhile is given up: the next fetch names another.
func (b *Observer) load(ctx context.Context, index int64, epoch int32) error {
	var data []byte
	for size := int64(1); int64(len(data)) < size; {
		resp, err := b.o.Source.FetchMetadata(ctx, &private.FetchMetadataRequest{
			NodeID: b.o.NodeID, SnapshotIndex: index, SnapshotEpoch: epoch, SnapshotOffset: int64(len(data)), MaxBytes: maxFetchBytes,
		})
		if err != nil {
			return err
		}
		if resp.SnapshotIndex != index || resp.SnapshotEpoch != epoch || len(resp.SnapshotData) == 0 {
			b.o.Logger.Debug("a snapshot of the cluster metadata was replaced while it was read", zap.Int64("index", index))
			return nil
		}
		size = resp.SnapshotSize
		data = append(data, resp.SnapshotData...)
	}
	s, err := decodeSnapshot(data)
	if err != nil {
		return err
	}
	if at := (position{uint64(index), uint64(epoch)}); s.position != at {
		return fmt.Errorf("snapshot of %v where %v was announced: %w", s.position, at, ErrCorrupt)
	}
	if b.Image().UnderKRaft() && s.image.NeedsMigration() { // The broker has opened its logs, so it cannot wait (migration.U1).
		return fmt.Errorf("controllers of an earlier release have replaced Apache Kafka's, at %s %d: upgrade them, and start this node again",
			metadata.FeatureKbrokerVersion, s.image.Feature(metadata.FeatureKbrokerVersion))
	}
	b.o.Logger.Info("read a snapshot of the cluster metadata", zap.Int64("index", index), zap.Int("bytes", len(data)))
	b.set(s.image, metadata.Diff(b.Image(), s.image))
	return nil
}
