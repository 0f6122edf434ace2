package group

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/detached"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/statebudget"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/readers"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/record"
)

// Verifier asks the transaction coordinator whether a producer's transaction is open and includes a partition of the
// offsets topic, before offsets are made part of it. With add set, the partition is added when it is missing (KIP-890).
type Verifier interface {
	Verify(ctx context.Context, tp model.TopicPartition, transactionalID string, producer coordinator.Producer, add bool) error
}

// Options configures a Coordinator.
type Options struct {
	Log coordinator.Log
	// Config returns the configuration in force. Image returns the newest metadata that the broker has applied. Both are
	// called often and from several goroutines.
	Config func() *config.Config
	Image  func() *metadata.Image
	// ClockTrusted reports whether offsets and groups may expire at a time. Nil allows it.
	ClockTrusted func(now time.Time) bool
	// Scheduler is nil outside the simulator.
	Scheduler loop.Scheduler
	// Partitions returns how many partitions the offsets topic has, or will have when it is created.
	Partitions func() int32
	// Led returns the partitions of the offsets topic that the newest metadata gives this broker. It may be nil.
	Led func() []int32
	// PreferredLeader returns the first replica of such a partition, whose limit on memory it counts against. It may be nil.
	PreferredLeader func(partition int32) int32
	// Budget is the memory that groups share with other state. It may be nil. Only the partitions whose preferred leader is NodeID count.
	Budget *statebudget.Budget
	NodeID int32
	// ShareStates gives access to the progress of share groups. Only they need it.
	ShareStates sharestate.Persister
	// EndOffsets asks the leaders for their high watermarks. It leaves out the partitions for which it gets none, and it is
	// called from several goroutines. The default gets none.
	EndOffsets func(ctx context.Context, partitions []model.TopicPartition) map[model.TopicPartition]int64
	// Readers compares the offsets with the tombstones of compacted topics. It may be nil.
	Readers *readers.Service
	// Verifier may be nil. Transactional commits are then accepted without verification.
	Verifier Verifier
	Logger   *zap.Logger
	// NewMemberID returns a unique member id that begins with prefix. The default appends a dash and a random UUID, as
	// Kafka does. It is called from several goroutines.
	NewMemberID func(prefix string) string
}

// EnsureDefaults fills the optional fields.
func (o *Options) EnsureDefaults() {
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	if o.NewMemberID == nil {
		o.NewMemberID = randomMemberID
	}
	if o.EndOffsets == nil {
		o.EndOffsets = func(context.Context, []model.TopicPartition) map[model.TopicPartition]int64 { return nil }
	}
}

// Validate reports options that are missing or unusable.
func (o *Options) Validate() error {
	if o.Log == nil || o.Config == nil || o.Image == nil || o.Partitions == nil {
		return errors.New("group coordinator: log, configuration, image and number of partitions are needed")
	}
	if cfg := o.Config(); cfg.Groups.MaxSize < 1 || cfg.Offsets.CheckInterval <= 0 {
		return errors.New("group coordinator: group.max.size and offsets.retention.check.interval.ms must be positive")
	}
	return nil
}

// randomMemberID shortens a prefix that would make the id too long for the protocol.
func randomMemberID(prefix string) string {
	const suffixBytes = 37 // a dash and a UUID
	if room := protocol.MaxStringBytes - suffixBytes; len(prefix) > room {
		prefix = strings.ToValidUTF8(prefix[:room], "")
	}
	var b [16]byte
	_, _ = rand.Read(b[:]) // documented never to fail
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%s-%x-%x-%x-%x-%x", prefix, b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// Coordinator serves the group requests of clients for the partitions of the offsets topic that this broker leads. Groups
// of other partitions are answered with NOT_COORDINATOR. Safe for concurrent use.
type Coordinator struct {
	opts    Options
	rt      *coordinator.Runtime[*shard]
	loops   loop.Group
	markers markerCounts
	stats   counters
	memory  coordinator.Memory
	share   *statebudget.Share
	// maxBytes is the memory of all groups from which new ones are refused, unless other state leaves less.
	maxBytes   int64
	limitedLog *zap.Logger
	// initializations create the states of share groups.
	initializations *detached.Tasks
}

// New returns a coordinator that leads no partition yet.
func New(o Options) (*Coordinator, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	c, cfg := &Coordinator{opts: o, loops: loop.Group{Scheduler: o.Scheduler}, initializations: detached.New(o.Scheduler)}, o.Config()
	c.maxBytes, c.limitedLog = cfg.Groups.MaxStateBytes(), logging.Limit(o.Logger, time.Minute, 3)
	c.memory.PreferredLeader = o.PreferredLeader
	c.share = o.Budget.Share(cfg.Groups.StateBytes, bytesPerEstimated, func() int64 { return c.memory.Of(o.NodeID) })
	rt, err := coordinator.New(coordinator.Options[*shard]{
		Topic: model.GroupMetadataTopic, Log: o.Log, NewShard: c.newShard, Logger: o.Logger, Scheduler: o.Scheduler,
		Workers: int(cfg.Groups.Threads), CommitTimeout: cfg.Offsets.CommitTimeout, LoadBytes: int(cfg.Offsets.LoadBuffer),
		Codec: record.Codec(cfg.Offsets.Codec), Led: o.Led, Loaded: c.share.Loaded,
	})
	if err != nil {
		return nil, err
	}
	c.rt = rt
	readers.Attach(o.Readers, model.GroupMetadataTopic, rt)
	return c, nil
}

func (c *Coordinator) newShard(partition int32, timers *coordinator.Timers) *shard {
	memory := c.memory.Partition(partition)
	s := newShard(&kind.Env{
		Timers: timers, Logger: c.opts.Logger, Config: c.opts.Config, Image: c.opts.Image, NewMemberID: c.opts.NewMemberID,
		Memory: memory, Room: func(group string, exists bool) error { return c.checkRoom(memory, group, exists) },
		Full: c.logFullGroup, Clock: time.Now, ClockTrusted: c.opts.ClockTrusted,
		HighWatermark: func() int64 { return c.rt.HighWatermark(partition) },
		MaxBatchBytes: func() int {
			return c.opts.Log.MaxBatchBytes(model.TopicPartition{Topic: model.GroupMetadataTopic, Partition: partition})
		},
	}, &c.stats)
	s.offsets.Track(c.opts.Readers)
	s.Tracker().CountMembers(s)
	return s
}

// Run works until ctx ends. It may be called once. When it returns, every request was answered.
func (c *Coordinator) Run(ctx context.Context) error {
	defer c.initializations.Close()
	return c.rt.Run(ctx)
}

// Elected reports that this broker leads a partition of the offsets topic in a leader epoch. It does not wait.
func (c *Coordinator) Elected(partition, leaderEpoch int32) { c.rt.Elected(partition, leaderEpoch) }

// Resigned reports that this broker no longer leads a partition, as of a leader epoch. Epoch -1 means that the partition was
// deleted. It does not wait.
func (c *Coordinator) Resigned(partition, leaderEpoch int32) { c.rt.Resigned(partition, leaderEpoch) }

// ImageChanged must be called for each delta, in order, once Options.Image shows it. It does not wait. Shards hear only of
// topics that were created, deleted or enlarged, not of the far more frequent changes of leaders and replicas.
func (c *Coordinator) ImageChanged(d *metadata.Delta) {
	if slices.ContainsFunc(d.Topics, func(t metadata.TopicDelta) bool {
		return t.Old == nil || t.New == nil || len(t.Old.Partitions) != len(t.New.Partitions)
	}) {
		coordinator.ImageChanged(c.rt, d)
	}
}

// PartitionFor returns the partition of the offsets topic that a group belongs to; its leader is the group's coordinator.
func (c *Coordinator) PartitionFor(group string) int32 {
	return coordinator.PartitionFor(group, max(c.opts.Partitions(), 1))
}
