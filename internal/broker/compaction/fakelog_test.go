package compaction

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// fakeLog is the only replica of a compacted partition, with a compactor of its own. It runs in virtual time.
type fakeLog struct {
	t                              *testing.T
	p                              *partition.Partition
	replica                        *Replica
	busy, wrongClock, startInDoubt atomic.Bool
	rollFails                      atomic.Bool
	controller                     fakeController
	warnings                       *observer.ObservedLogs
	// nearlyFull leaves only the reserve, which compaction may use.
	nearlyFull atomic.Bool
	// listed puts the replica into Options.Replicas.
	listed atomic.Bool
	// uses counts how often the compactor touches the log.
	uses, rolls, compacted atomic.Int64
}

func (*fakeLog) Name() model.TopicPartition        { return model.TopicPartition{Topic: "t"} }
func (*fakeLog) TopicID() model.UUID               { return model.UUID{1} }
func (l *fakeLog) Partition() *partition.Partition { l.uses.Add(1); return l.p }
func (l *fakeLog) UnverifiedFrom() (int64, bool)   { return 0, false }
func (*fakeLog) SyncLogStart() error               { return nil }
func (*fakeLog) AwaitRolls(context.Context) error  { return nil }
func (*fakeLog) Moving() bool                      { return false }
func (*fakeLog) HandleError(error)                 {}
func (l *fakeLog) SetCompactedOffset(offset int64) { l.compacted.Store(offset) }

var errRoll = errors.New("the segment cannot be sealed")

func (l *fakeLog) Roll() (int64, error) {
	if l.rollFails.Load() {
		return 0, errRoll
	}
	l.rolls.Add(1)
	return l.p.Roll()
}

func (l *fakeLog) Admit(u logdir.Use, _ int) error {
	if u == logdir.Move && l.nearlyFull.Load() {
		return logdir.ErrFull
	}
	return nil
}

func (l *fakeLog) ConfirmedLogStart() (int64, bool) {
	if l.startInDoubt.Load() {
		return 0, true
	}
	return l.p.LogStartOffset(), false
}

func (l *fakeLog) Try(ctx context.Context, _ logstore.Kind, _ func(), fn func(context.Context) error) error {
	if l.busy.Load() {
		return logstore.ErrBusy
	}
	return fn(ctx)
}

func withLog(t *testing.T, settings []string, fn func(*testing.T, *fakeLog)) {
	synctest.Test(t, func(t *testing.T) {
		cfg, _, err := config.Load(config.Options{Overrides: append(settings, "log.cleanup.policy=compact")})
		require.NoError(t, err)
		topic, err := cfg.Topic(nil)
		require.NoError(t, err)
		l, fs := &fakeLog{t: t}, memfs.New()
		require.NoError(t, fs.MkdirAll("t-0", 0o755))
		l.p, err = partition.Open(t.Context(), partition.Options{FS: fs, Dir: "t-0", Config: topic, Files: segment.NewCache(100), CleanShutdown: true})
		require.NoError(t, err)
		var warnings zapcore.Core
		warnings, l.warnings = observer.New(zap.WarnLevel)
		l.controller.l = l
		l.controller.image.Store(l.ownImage())
		c := New(Options{NodeID: 1, Image: l.controller.image.Load, Applied: l.controller.image.Load, Controller: &l.controller,
			Config: func() *config.Config { return cfg }, Logger: zap.New(warnings), Loops: &loop.Group{},
			BrokerEpoch: func() int64 { return 1 }, Lookup: func(model.UUID, int32) (*Replica, error) { return l.replica, nil },
			Record:       func(model.PartitionID) {},
			Background:   throttle.NewBackground(func() int64 { return 1 << 30 }, time.Now()),
			ClockTrusted: func(time.Time) bool { return !l.wrongClock.Load() },
			Replicas: func(yield func(*Replica) bool) {
				if l.listed.Load() {
					yield(l.replica)
				}
			}})
		c.Start(t.Context())
		t.Cleanup(c.o.Loops.Wait)
		l.replica = c.NewReplica(l, 0)
		l.replica.Update(&metadata.Partition{Leader: 1, Replicas: []int32{1}, Incarnations: []int64{1}})
		time.Sleep(time.Second)
		fn(t, l)
	})
}

// write appends a compressed record. A nil value is a tombstone.
func (l *fakeLog) write(timestamp time.Time, value []byte) {
	l.writeKey(record.Options{Codec: record.Snappy}, timestamp, "k", value)
}

// deleteKey writes a tombstone that is not the last record.
func (l *fakeLog) deleteKey() {
	l.write(time.Now(), nil)
	l.writeKey(record.Options{}, time.Now(), "next", []byte("v"))
}

func (l *fakeLog) writeKey(o record.Options, timestamp time.Time, key string, value []byte) {
	b := record.NewBuilder(o)
	b.Add(timestamp.UnixMilli(), []byte(key), value)
	batch, err := b.Finish()
	require.NoError(l.t, err)
	_, err = l.p.AppendAsLeader(batch, 0, partition.AppendOptions{ProduceVersion: 9, OnlyReplica: true})
	require.NoError(l.t, err)
	l.replica.Committed()
}

const day = 24 * time.Hour

// dayLag has a record compacted after one day, and its tombstone removed after two.
var dayLag = []string{"log.cleaner.max.compaction.lag.ms=86400000"}

// distantDeadline causes no pass, but has tombstones removed on time instead of kept for readers.
const distantDeadline = "log.cleaner.max.compaction.lag.ms=31536000000"
