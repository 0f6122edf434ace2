package syncer

import (
	"context"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/internal/mirror/plan"
	"github.com/kbroker/kbroker/internal/mirror/survey"
	"github.com/kbroker/kbroker/protocol"
)

const (
	roundTimeout = 2 * time.Minute
	// TopicsPerChange bounds the time that one request takes in the controller.
	TopicsPerChange = 500
	// configsPerRound spares a large source from describing all its topics in every round. They take turns.
	configsPerRound = 500
	// recheckAfter is the time from a round to a second look at the offsets that it had to hold back.
	recheckAfter = time.Second
	linkInterval = time.Hour
)

// Cluster is this cluster.
type Cluster interface {
	Image() *metadata.Image
	Config() *config.Config
	// Change returns once Image shows the change.
	Change(ctx context.Context, m *metadata.Mirror, change mirrorapi.Change) (mirrorapi.Changed, error)
	// Logs asks the leaders that an image names.
	Logs(ctx context.Context, img *metadata.Image, a mirrorapi.LogsArguments) plan.Logs
	CopyOffsets(ctx context.Context, groups []mirrorapi.GroupOffsets) mirrorapi.CopiedOffsets
	// Groups asks all coordinators for the groups with offsets in a mirror's topics, and fails unless all answer.
	Groups(ctx context.Context, a mirrorapi.LocalGroupsArguments) ([]mirrorapi.LocalGroup, error)
}

// Source is the other cluster.
type Source interface {
	Read(ctx context.Context, q survey.Query) (*plan.Snapshot, error)
	MeasureLink(ctx context.Context) *mirrorapi.Link
	LookUpTopics(ctx context.Context, clusterID string, names []string) (map[string]plan.Presence, error)
	LookUpGroups(ctx context.Context, names []string) (map[string]plan.Offsets, error)
	BrokerSettings(ctx context.Context) (map[string]string, error)
	OpenTransactions(ctx context.Context, s *plan.Snapshot) []string
	TransactionalProducers(ctx context.Context, s *plan.Snapshot) plan.Producers
}

// Syncer is safe for concurrent use.
type Syncer struct {
	name    string
	id      model.UUID
	cluster Cluster
	source  Source
	logger  *zap.Logger
	wake    loop.Hint
	// published lets a description or a failover go on while a round waits for a dead source.
	published atomic.Pointer[State]

	// turn is held during a round, and guards the fields below. Unlike with a mutex, the wait for it can be canceled.
	turn       chan struct{}
	state      State
	rounds     int64
	measuredAt time.Time
	offsets    offsetCopier
	runs       map[int64]*run
	// failoverEnds keeps where the copied records end after a failover, because the metadata do not.
	failoverEnds map[model.PartitionID]int64
}

// New returns a Syncer that makes no rounds of its own until Run.
func New(m *metadata.Mirror, cluster Cluster, source Source, logger *zap.Logger) *Syncer {
	s := &Syncer{
		name: m.Name, id: m.ID, cluster: cluster, source: source, logger: logger, wake: loop.NewHint(),
		turn: make(chan struct{}, 1), runs: map[int64]*run{}, failoverEnds: map[model.PartitionID]int64{},
		offsets: offsetCopier{ahead: map[string]int64{}},
	}
	s.publish()
	return s
}

// State returns what the last round has found.
func (s *Syncer) State() *State { return s.published.Load() }

func (s *Syncer) publish() { s.published.Store(new(s.state)) }

// Wake asks for a round, because the mirror has changed.
func (s *Syncer) Wake() { s.wake.Wake() }

// Run makes rounds until ctx ends.
func (s *Syncer) Run(ctx context.Context) {
	for {
		l, err := s.local()
		if err != nil {
			return
		}
		s.inTurn(ctx, s.regularRound)
		pause := l.Mirror.Settings.SyncInterval
		if len(s.State().Awaited) > 0 && pause > recheckAfter && loop.Sleep(ctx, recheckAfter, nil) {
			s.inTurn(ctx, s.recheckOffsets)
			pause -= recheckAfter
		}
		if !loop.Sleep(ctx, pause, s.wake) {
			return
		}
	}
}

// inTurn calls work when no round is running, unless ctx ends first.
func (s *Syncer) inTurn(ctx context.Context, work func(context.Context)) {
	select {
	case s.turn <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-s.turn }()
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	work(ctx)
	s.publish()
}

// local returns the newest metadata, without logs.
func (s *Syncer) local() (plan.Local, error) {
	img := s.cluster.Image()
	if m := img.Mirror(s.name); m != nil && m.ID == s.id {
		return plan.Local{Image: img, Mirror: m}, nil
	}
	return plan.Local{}, mirrorapi.Refuse("mirror %s has been deleted", s.name)
}

// withLogs asks the leaders, unless that has been done.
func (s *Syncer) withLogs(ctx context.Context, l plan.Local) plan.Local {
	if l.Logs == nil {
		l.Logs = s.cluster.Logs(ctx, l.Image, mirrorapi.LogsArguments{Mirror: s.name})
	}
	return l
}

func (s *Syncer) regularRound(ctx context.Context) {
	s.forgetRuns()
	l, err := s.local()
	if err != nil {
		return
	}
	needsSource := func(t *metadata.Topic) bool { return t.Mirror.State != metadata.MirrorStopped }
	if l.Mirror.Paused && !slices.ContainsFunc(l.Image.TopicsOfMirror(l.Mirror), needsSource) {
		s.state = State{Snapshots: s.state.Snapshots, OffsetsAt: s.state.OffsetsAt}
		return
	}
	queried := l.Mirror
	if l, err = s.round(ctx, s.query(l)); err != nil {
		return
	}
	if l.Mirror == queried && plan.SwitchIsDue(s.state.Newest, l) { // Newer properties may select topics that the round has not read.
		if _, err := s.cluster.Change(ctx, l.Mirror, mirrorapi.Change{NoteSwitch: true}); err != nil {
			s.logger.Info("the mirror cannot record that all its topics are promoted; the next round tries again", zap.Error(err))
		}
	}
	s.copyOffsets(ctx, l)
	if time.Since(s.measuredAt) >= linkInterval {
		if link := s.source.MeasureLink(ctx); link != nil {
			s.state.Link, s.measuredAt = link, time.Now()
		}
	}
}

func (s *Syncer) recheckOffsets(ctx context.Context) {
	if l, err := s.local(); err == nil {
		s.copyOffsets(ctx, l)
	}
}

// query returns what a regular round reads.
func (s *Syncer) query(l plan.Local) survey.Query {
	turns := int64(1 + len(l.Image.TopicsOfMirror(l.Mirror))/configsPerRound)
	return survey.Query{
		ClusterID: l.Mirror.SourceClusterID, Group: l.Mirror.Settings.SelectsGroup,
		Topic: func(name string) bool { return l.Topic(name) != nil || l.Selects(name) || l.IsLate(name) },
		Configs: func(name string, partitions int) bool {
			t := l.Topic(name)
			if !t.Following() {
				return l.Image.Topic(name) == nil && !l.Mirror.Paused && !l.IsLate(name)
			}
			_, skipped := s.state.Skipped[name]
			return skipped || len(t.Partitions) < partitions || int64(crc32.ChecksumIEEE([]byte(name)))%turns == s.rounds%turns
		},
	}
}

// round reads the source and copies its topics. It returns the metadata after that.
func (s *Syncer) round(ctx context.Context, q survey.Query) (plan.Local, error) {
	s.state.ReadingSince = time.Now()
	s.publish()
	snapshot, err := s.source.Read(ctx, q)
	s.state.ReadingSince = time.Time{}
	if !errors.Is(ctx.Err(), context.Canceled) {
		s.state.Source = s.state.Source.after(textOf(err))
	}
	if err != nil {
		return plan.Local{}, err
	}
	l, err := s.local()
	if err != nil {
		return l, err
	}
	s.rounds++
	snapshot.Number, snapshot.Deleted = s.rounds, s.findDeleted(ctx, snapshot, l)
	s.state.Newest = snapshot
	skipped := map[string]Trouble{}
	for name, reason := range s.copyTopics(ctx, l) {
		skipped[name] = s.state.Skipped[name].after(reason)
	}
	s.state.Skipped = skipped
	s.findLateWrites(ctx, l)
	return s.local()
}

// findDeleted returns Snapshot.Deleted. It does not ask again for a topic that the last round has found deleted.
func (s *Syncer) findDeleted(ctx context.Context, snapshot *plan.Snapshot, l plan.Local) map[string]bool {
	deleted := map[string]bool{}
	var vanished []string
	for _, t := range l.Image.TopicsOfMirror(l.Mirror) {
		switch {
		case !t.Mirrored() || snapshot.Topics[t.Name] != nil:
		case s.state.Newest != nil && s.state.Newest.Deleted[t.Name]:
			deleted[t.Name] = true
		default:
			vanished = append(vanished, t.Name)
		}
	}
	found, err := s.source.LookUpTopics(ctx, l.Mirror.SourceClusterID, vanished)
	for _, name := range vanished {
		deleted[name] = err == nil && found[name].Lacks(l.Topic(name))
	}
	return deleted
}

// copyTopics returns the reason for each topic that still differs from the source's.
func (s *Syncer) copyTopics(ctx context.Context, l plan.Local) map[string]string {
	changes, skipped := plan.Topics(s.state.Newest, l, plan.NewConfigs(s.cluster.Config()))
	changes = slices.DeleteFunc(changes, func(change mirrorapi.CopiedTopic) bool {
		if t := l.Topic(change.Name); t != nil && t.Mirror.SourceID.IsZero() {
			if l = s.withLogs(ctx, l); plan.MayBeRecreated(t, l.Logs) {
				skipped[t.Name] = "its leaders have not checked it against the source yet"
			}
		}
		return skipped[change.Name] != ""
	})
	for chunk := range slices.Chunk(changes, TopicsPerChange) {
		changed, err := s.cluster.Change(ctx, l.Mirror, mirrorapi.Change{Copy: chunk})
		maps.Copy(skipped, changed.Refused)
		for i := 0; err != nil && i < len(chunk); i++ {
			skipped[chunk[i].Name] = textOf(err)
		}
		if len(changed.Topics) > 0 {
			s.logger.Info("the mirror has copied topics from its source", zap.Strings("topics", changed.Topics))
		}
	}
	return skipped
}

func (s *Syncer) findLateWrites(ctx context.Context, l plan.Local) {
	known := s.failoverEnds
	s.failoverEnds = map[model.PartitionID]int64{}
	s.state.LateWrites = plan.LateWrites(s.state.Newest, l, func(t *metadata.Topic, partition int32) int64 {
		if end := t.PartitionMirror(partition).SwitchOffset; end != model.NoOffset {
			return end
		}
		id := model.PartitionID{Topic: t.ID, Partition: partition}
		end, found := known[id]
		if !found {
			l = s.withLogs(ctx, l)
			log := l.Logs.Of(t.Name, int(partition))
			if log == nil || log.MirroredEnd == mirrorapi.Unknown {
				return mirrorapi.Unknown
			}
			end = log.MirroredEnd
		}
		s.failoverEnds[id] = end
		return end
	})
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return *protocol.MessageOf(err)
}
