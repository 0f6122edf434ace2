package compaction

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/compaction/exchange"
	"github.com/kbroker/kbroker/internal/broker/compaction/schedule"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// overdueLeader leads a partition of __consumer_offsets whose log has only tombstones, 20 of them. They are overdue because broker 3
// is away. Its compactor is not started, so a test can see what one call has queued.
type overdueLeader struct {
	fakeLog
	fs       *faultfs.FS
	topic    string
	cfg      config.Config
	image    *metadata.Image
	state    metadata.Partition
	decision decision
	reports  int
	// dials counts the brokers to which the exchange has begun to send.
	dials atomic.Int32
}

func (l *overdueLeader) Name() model.TopicPartition { return model.TopicPartition{Topic: l.topic} }

type unusedPeer struct{ exchange.Peer }

func (unusedPeer) Close() {}

func (l *overdueLeader) dial(int32) exchange.Peer {
	l.dials.Add(1)
	return unusedPeer{}
}

func newOverdueLeader(t *testing.T) *overdueLeader {
	l := &overdueLeader{fakeLog: fakeLog{t: t}, fs: faultfs.New(memfs.New(), 1), topic: "__consumer_offsets", cfg: *config.Default()}
	l.state = metadata.Partition{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2},
		Incarnations: []int64{1, 1, 1}, Directories: make([]model.UUID, 3)}
	defaults, err := l.cfg.Topic(nil)
	require.NoError(t, err)
	topic := *defaults
	topic.SegmentBytes = 500
	l.p, err = partition.Open(t.Context(), partition.Options{FS: l.fs, Dir: "/", Config: &topic, Files: segment.NewCache(10), CleanShutdown: true})
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.p.Close() })
	l.image = metadata.Empty()
	c := New(Options{NodeID: 1, Logger: zap.NewNop(), Loops: &loop.Group{},
		Image: func() *metadata.Image { return l.image }, Config: func() *config.Config { return &l.cfg },
		Record: func(model.PartitionID) { l.reports++ }, Dial: l.dial})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	c.exchange.Start(ended)
	t.Cleanup(c.o.Loops.Wait)
	l.replica = c.NewReplica(l, 0)
	for key := range 20 {
		l.writeKey(record.Options{}, time.Now(), fmt.Sprint(key), nil)
	}
	_, err = l.p.Roll()
	require.NoError(t, err)
	a, err := cleaner.Assess(l.p, 0, time.Now())
	require.NoError(t, err)
	res, err := cleaner.Run(t.Context(), l.p, a, l.decision.removal.Limits, time.Now(),
		cleaner.Settings{MapBytes: 1 << 16, LoadFactor: 0.9, Throttle: func(context.Context, int) error { return nil }})
	require.NoError(t, err)
	l.replica.disk().inventory = l.replica.disk().inventoryOf(&res)
	l.replica.mu.machine.Compacted(res.Progress)
	l.decision.removal.NowMs = time.Now().Add(2 * day).UnixMilli()
	return l
}

func (l *overdueLeader) damageLog() {
	first := l.p.Segments()[0]
	f, err := l.fs.Open(first.LogPath(), os.O_RDWR, 0)
	require.NoError(l.t, err)
	_, err = f.WriteAt([]byte("damage"), record.HeaderSize)
	require.NoError(l.t, err)
	require.NoError(l.t, f.Close())
	_, err = l.p.Scrub(new(partition.ScrubCursor), 1<<20)
	require.NoError(l.t, err)
	require.NotEmpty(l.t, l.p.Damage())
}

func TestWhenALeaderAsksForARebuild(t *testing.T) { // R16
	type effects struct{ tellsPeers, checksAgain, rebuilds bool }
	onlyTells := effects{tellsPeers: true}
	for name, c := range map[string]struct {
		change func(*overdueLeader)
		want   effects
	}{
		"a new copy is cheaper":       {func(*overdueLeader) {}, effects{true, true, true}},
		"the leader's log is damaged": {(*overdueLeader).damageLog, effects{tellsPeers: true, checksAgain: true}},
		"rebuilds are off": {func(l *overdueLeader) { l.cfg.Cleaner.RebuildsWhenCheaper = false },
			effects{tellsPeers: true, checksAgain: true}},
		"a user's topic":         {func(l *overdueLeader) { l.topic = "t" }, onlyTells},
		"the replica may lead":   {func(l *overdueLeader) { l.state.ELR = []int32{3} }, onlyTells},
		"the leader is alone":    {func(l *overdueLeader) { l.state.ISR = []int32{1} }, onlyTells},
		"little waits for it":    {func(l *overdueLeader) { l.decision.removal.Copies.TombstonesBelow = 19 }, onlyTells},
		"nothing is overdue yet": {func(l *overdueLeader) { l.decision.removal.NowMs = time.Now().UnixMilli() }, effects{checksAgain: true}},
		"the topic is tiered":    {func(l *overdueLeader) { l.decision.premises.tier = &tiered{} }, effects{}},
		"Kafka's controllers":    {func(l *overdueLeader) { l.image = underKRaft() }, effects{}},
	} {
		l := newOverdueLeader(t)
		c.change(l)
		r := l.replica
		r.Update(&l.state)
		r.checkOverdue(&l.decision, time.Now())
		r.c.o.Loops.Wait()
		require.Equal(t, c.want, effects{l.dials.Load() > 0, r.c.checks.Pending(r), l.reports > 0}, name)
		var want []metadata.Replica
		if c.want.rebuilds {
			want = append(want, l.state.Replica(3))
		}
		require.Equal(t, want, r.PendingRecord(l.state.Replica(1)).Rebuild, name)
		require.Empty(t, r.c.NewReplica(l, 0).PendingRecord(l.state.Replica(1)).Rebuild, "it was never examined")
	}
}

func TestLogIsRolledOnlyForAWantedOffsetInTheActiveSegment(t *testing.T) {
	for wanted, rolls := range map[int64]int64{20: 0, 21: 1} {
		l := newOverdueLeader(t)
		l.write(time.Now(), []byte("v"))
		j := &job{plan: schedule.Plan{Wanted: wanted}, facts: schedule.Facts{UnsealedFrom: 20, Config: l.p.Config()}}
		require.NoError(t, l.replica.disk().driver.acceptWanted(t.Context(), j))
		require.Equal(t, rolls, l.rolls.Load())
	}
}

// compaction.K8
func TestNothingIsOverdueByAClockInDoubt(t *testing.T) {
	for _, trusted := range []bool{true, false} {
		l := newOverdueLeader(t)
		cfg := *l.p.Config()
		cfg.CleanupCompact = true
		l.p.SetConfig(&cfg)
		r := l.replica
		r.c.o.ClockTrusted = func(time.Time) bool { return trusted }
		r.Update(&l.state)
		r.check(time.Now().Add(2 * day))
		require.Equal(t, trusted, len(r.PendingRecord(l.state.Replica(1)).Rebuild) > 0)
	}
}
