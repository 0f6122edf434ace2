package follow

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/protocol/record"
)

// ErrTakenOver ends Run when a controller of kbroker answers. In a cluster that was never Kafka's, that is the first answer.
var ErrTakenOver = controlnet.ErrOwnControllers

// Options configures a Follower. All fields are required unless noted.
type Options struct {
	Peer      peer.Options
	Directory *controlnet.Directory
	// ClusterID is empty for a new node, which asks the controllers.
	ClusterID string
	FS        vfs.FS
	// Dir is metadata.log.dir.
	Dir string
	// Wait is the time for which the controller may hold a fetch, and the time for a round trip.
	Wait time.Duration
	// Admit decides on the first image (follow.F2).
	Admit  func(*metadata.Image) error
	Logger *zap.Logger
}

// Follower reads the metadata log of Kafka's controllers. WaitRead and Voters may be called beside Run.
type Follower struct {
	o      Options
	source *controlnet.KRaft
	state  *kraft.State
	loops  loop.Group

	admitted bool
	stored   kraft.Position
	storedAt time.Time

	read     atomic.Int64
	voters   atomic.Pointer[voterSet]
	progress loop.Broadcast
}

// New returns a Follower that does nothing until Run.
func New(o Options) *Follower {
	return &Follower{o: o, source: controlnet.NewKRaft(o.Peer, o.Directory, o.Wait, o.Logger)}
}

// WaitRead returns once the records below an end offset are published, or with ctx's error.
func (f *Follower) WaitRead(ctx context.Context, end int64) error {
	for next := f.progress.Next(); f.read.Load() < end; next = f.progress.Next() {
		if err := f.loops.Await(ctx, next); err != nil {
			return err
		}
	}
	return nil
}

// Voters returns the voters as last read, and whether the quorum is dynamic. Those of a static one come from the registrations of
// the controllers. The slice must not be modified.
func (f *Follower) Voters() (voters []kraft.Voter, dynamic bool) {
	if v := f.voters.Load(); v != nil {
		return v.voters, v.dynamic
	}
	return nil, false
}

type voterSet struct {
	voters  []kraft.Voter
	dynamic bool
}

func votersOf(s *kraft.State) *voterSet {
	if len(s.Voters()) > 0 {
		return &voterSet{s.Voters(), true}
	}
	set := &voterSet{}
	for _, c := range s.Controllers() {
		v := kraft.Voter{ID: c.ControllerID}
		for _, e := range c.Endpoints {
			v.Endpoints = append(v.Endpoints, kraft.VoterEndpoint{Name: e.Name, Host: e.Host, Port: e.Port})
		}
		if s.Electorate() == nil || slices.Contains(s.Electorate(), v.ID) {
			set.voters = append(set.voters, v)
		}
	}
	return set
}

func (f *Follower) shareVoters() {
	f.voters.Store(votersOf(f.state))
	var endpoints []kraft.VoterEndpoint
	for _, v := range f.state.Voters() {
		endpoints = append(endpoints, v.Endpoints...)
	}
	f.o.Directory.SetKRaftVoters(endpoints)
}

// Run is a quorum.Feed. It returns nil when ctx ends, and may be called once.
func (f *Follower) Run(ctx context.Context, publish quorum.Subscriber) (err error) {
	defer f.source.Close()
	if f.o.ClusterID == "" {
		f.o.ClusterID, err = f.source.ClusterID(ctx)
	}
	if err == nil {
		if HasImage(f.o.FS, f.o.Dir) {
			f.source.RequireSuccessor(f.o.ClusterID)
		}
		f.load()
		f.shareVoters()
		err = f.follow(ctx, publish)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// The controller answers at once while it has uncommitted records, so the wait for their commit is spent here.
const (
	firstPause   = 2 * time.Millisecond
	longestPause = 100 * time.Millisecond
)

func (f *Follower) follow(ctx context.Context, publish quorum.Subscriber) error {
	goal, pause := int64(-1), firstPause
	for {
		from := f.state.Position()
		p, err := f.source.Fetch(ctx, f.o.ClusterID, from, f.admitted)
		if err != nil {
			if f.admitted && ctx.Err() != nil {
				f.store()
			}
			return err
		}
		if goal < 0 {
			goal = p.HighWatermark
		}
		idle := f.admitted && len(p.RecordBatches) == 0 && p.SnapshotID.EndOffset < 0
		if err := f.advance(ctx, p, publish); err != nil {
			return fmt.Errorf("the metadata log of Kafka's controller %d: %w", p.CurrentLeader.LeaderID, err)
		}
		if err := f.settle(goal, publish); err != nil {
			return err
		}
		if idle || f.state.Position() != from {
			pause = firstPause
		} else if f.loops.Sleep(ctx, pause, nil) {
			pause = loop.Backoff(pause, firstPause, longestPause)
		}
	}
}

// advance applies one answer.
func (f *Follower) advance(ctx context.Context, p *kmsg.FetchResponseTopicPartition, publish quorum.Subscriber) error {
	snapshot := kraft.Position{EndOffset: p.SnapshotID.EndOffset, Epoch: p.SnapshotID.Epoch}
	switch at := f.state.Position(); {
	case snapshot.EndOffset >= at.EndOffset:
		return f.install(ctx, snapshot, publish)
	case snapshot.EndOffset >= 0 || p.DivergingEpoch.EndOffset >= 0:
		return fmt.Errorf("it lacks records that were committed before offset %d, so the controllers have lost their disks or were restored from a backup; "+
			"to accept that, remove %s and %s from %s", at.EndOffset, ImageFile, kraft.Folder, f.o.Dir)
	}
	from := f.state.Position()
	for b, err := range record.Split(p.RecordBatches) {
		if err != nil && f.state.Position() == from {
			return err
		}
		if err != nil || b.NextOffset() > p.HighWatermark {
			break // the size limit may cut any batch but the first; follow.F1
		}
		d, err := f.state.Apply(b)
		if err != nil {
			return err
		}
		if d != nil && f.admitted {
			f.publish(d, publish)
		}
	}
	return nil
}

// install replaces the state by a snapshot of the controller. A failed transfer is no error: the next fetch starts another.
func (f *Follower) install(ctx context.Context, at kraft.Position, publish quorum.Subscriber) error {
	data, err := f.source.Snapshot(ctx, f.o.ClusterID, at)
	if err != nil {
		f.o.Logger.Info("the transfer of a snapshot of the cluster metadata was interrupted", zap.Int64("offset", at.EndOffset), zap.Error(err))
		return nil
	}
	next, err := kraft.ReadSnapshot(f.o.ClusterID, at, data)
	if err != nil {
		return fmt.Errorf("snapshot %s: %w", kraft.SnapshotName(at), err)
	}
	f.o.Logger.Info("read a snapshot of the cluster metadata", zap.Int64("offset", at.EndOffset), zap.Int("bytes", len(data)))
	old := f.state.Image()
	if f.state = next; f.admitted {
		f.publish(metadata.Diff(old, next.Image()), publish)
	}
	return nil
}

// settle follows every answer. It publishes the first image once the state has reached goal, and stores the state from time to time.
func (f *Follower) settle(goal int64, publish quorum.Subscriber) error {
	f.shareVoters()
	end := f.state.Position().EndOffset
	if !f.admitted {
		bootstrapped := f.state.Image().Feature(metadata.FeatureMetadataVersion) > 0
		if end < goal || !bootstrapped {
			return nil
		}
		if err := f.admit(); err != nil {
			return err
		}
		f.source.RequireSuccessor(f.o.ClusterID)
		publish(f.state.Image(), metadata.Diff(metadata.Empty(), f.state.Image()))
	}
	f.read.Store(end)
	f.progress.Notify()
	if time.Since(f.storedAt) >= storeInterval {
		f.store()
	}
	return nil
}
