package tiered

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/internal/tier/stamps"
)

// Options are the dependencies of a Service. All are required unless noted.
type Options struct {
	NodeID int32
	// Store is nil if the broker has no tiered storage.
	Store tier.Store
	// Config returns the effective configuration.
	Config func() *config.Config
	// Applied returns the image that requests see, and Newest the one that is being applied.
	Applied, Newest func() *metadata.Image
	// The cache is in one of Dirs, or at CacheDir in CacheFS if that is set.
	Dirs     []*logdir.Dir
	CacheDir string
	CacheFS  vfs.FS
	Logs     *logstore.Store
	// RareLogger limits the repetitions of a message.
	Logger, RareLogger *zap.Logger
	Loops              *loop.Group
	Background         *throttle.Background
	// ProposeRecord sends a record to the controller. It may be nil.
	ProposeRecord func(context.Context, metadata.Record) error
	// TierExisted answers tier.Origin.TierExisted, and BeforeVerdict is that of stamps.Options. Both may be nil.
	TierExisted   func(tier model.UUID) bool
	BeforeVerdict func(context.Context) error
	// These are passed on in tier.Options.
	ClockTrusted  func(now time.Time) bool
	RetentionTime func() time.Time
	GaveUp        func(tp model.TopicPartition, from, to int64)
	// ObjectIsLive is reader.Options.Live.
	ObjectIsLive func(model.PartitionID, manifest.ID) bool
}

// Service has what the tiered replicas of a broker share. It is safe for concurrent use.
type Service struct {
	Tiers  *tier.Manager
	Stamps *stamps.Keeper
	// Reader is nil without a store.
	Reader *reader.Reader

	o         Options
	ctx       context.Context // It ends when the broker stops.
	downloads downloadQueues
	recalls   *loop.WorkQueue[recall]
}

// New returns a service whose work ends with ctx.
func New(ctx context.Context, o Options) *Service {
	s := &Service{o: o, ctx: ctx}
	s.Stamps = stamps.New(stamps.Options{
		NodeID: o.NodeID, Store: o.Store, Image: o.Newest, Propose: s.propose, BeforeVerdict: o.BeforeVerdict,
		Loops: o.Loops, Logger: o.Logger.Named("tier"),
	})
	s.Tiers = tier.New(tier.Options{
		NodeID: o.NodeID, Store: o.Store, Config: s.config, Logger: o.Logger.Named("tier"), Scheduler: o.Loops.Scheduler,
		ClockTrusted: o.ClockTrusted, RetentionTime: o.RetentionTime, GaveUp: o.GaveUp,
		Cluster: func() metadata.TierStore { return o.Newest().TierStore() }, Reelect: s.reelect,
		Image: o.Newest, Propose: s.propose, Stamps: s.Stamps,
	})
	s.Reader, s.recalls = s.newReader(), s.newRecalls()
	s.downloads.init(o.Loops)
	return s
}

// Start starts the background work.
func (s *Service) Start() {
	if s.Reader != nil {
		s.o.Loops.Go("reads of the tier", func() { s.Reader.Run(s.ctx) })
		s.o.Loops.Go("stamps in the bucket", func() { s.Stamps.Run(s.ctx) })
	}
	s.downloads.checks.Start(s.ctx)
	s.downloads.transfers.Start(s.ctx)
	s.recalls.Start(s.ctx)
}

func (s *Service) config() *config.Tier { return &s.o.Config().Tier }

// newReader returns nil without a store. The cache is in the first log directory that works, unless another place is configured.
func (s *Service) newReader() *reader.Reader {
	o := &s.o
	if o.Store == nil {
		return nil
	}
	dir := o.Dirs[max(0, slices.IndexFunc(o.Dirs, func(d *logdir.Dir) bool { return d.Err() == nil }))]
	fsys, folder := dir.FS(), filepath.Join(dir.Path(), logdir.TierCacheFolder)
	if o.CacheDir != "" { // The reader empties its directory, so it gets one of its own.
		fsys, folder = o.CacheFS, filepath.Join(o.CacheDir, fmt.Sprint("kbroker-cache-", o.NodeID))
	}
	return reader.New(reader.Options{
		NodeID: o.NodeID, Store: o.Store, FS: fsys, Dir: folder, KeepFree: s.keptFromCache, Live: o.ObjectIsLive,
		Logger: o.Logger.Named("tier"), Background: o.Background, Scheduler: o.Loops.Scheduler,
		Limits: func() reader.Limits {
			t := s.config()
			return reader.Limits{CacheBytes: t.CacheBytes, FooterBytes: t.IndexCacheBytes, Downloads: int(t.Downloads),
				BytesPerSecond: t.FetchBytesPerSecond}
		},
	})
}

// keptFromCache returns the space that the cache leaves free. It may share its volume with any log directory, and it must
// have given way before one of them is full.
func (s *Service) keptFromCache() (kept int64) {
	for _, d := range s.o.Dirs {
		kept = max(kept, 2*d.Reserve())
	}
	return kept
}

func (s *Service) propose(ctx context.Context, r metadata.Record) error {
	ctx, cancel := context.WithTimeout(ctx, s.config().Timeout)
	defer cancel()
	return s.o.ProposeRecord(ctx, r)
}

// reelect implements tier.Options.Reelect.
func (s *Service) reelect(ctx context.Context, tp model.TopicPartition, e tier.Reelection) error {
	img := s.o.Newest()
	p := img.Partition(tp)
	if p == nil || p.Leader != s.o.NodeID || p.LeaderEpoch != e.Epoch || s.o.ProposeRecord == nil {
		return tier.ErrNotLeader
	}
	want := metadata.Partition{Leader: p.Leader, LeaderEpoch: e.Wanted, PartitionEpoch: p.PartitionEpoch, Recovering: e.Recovering}
	if !e.RenewFollowers {
		want.Replicas, want.Directories, want.Incarnations = p.Replicas, p.Directories, p.Incarnations
	}
	return s.propose(ctx, &metadata.PartitionRecord{TopicID: img.Topic(tp.Topic).ID, Index: tp.Partition, State: want})
}
