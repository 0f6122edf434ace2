package compaction

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// fakeController keeps the metadata of a fakeLog, and accepts every permit.
type fakeController struct {
	l     *fakeLog
	image atomic.Pointer[metadata.Image]
	down  atomic.Bool
}

func (c *fakeController) apply(records ...metadata.Record) {
	img, d, err := c.image.Load().Apply(records)
	require.NoError(c.l.t, err)
	c.image.Store(img)
	c.l.replica.c.ImageApplied(d)
}

func (c *fakeController) Forward(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if c.down.Load() {
		return nil, kerr.RequestTimedOut
	}
	p := req.(*private.ReleaseTombstonesRequest).Partitions[0]
	c.apply(&metadata.RemovalRecord{ID: c.l.replica.id(), Removal: metadata.Removal{Below: p.Below, ReleasedMs: p.ReleasedMs, Upcoming: p.Upcoming}})
	return &private.ReleaseTombstonesResponse{ErrorCodes: []int16{0}}, nil
}

// ownImage has the log's topic under kbroker's controllers. The topic is older than the permits, as after a takeover.
func (l *fakeLog) ownImage() *metadata.Image {
	img, _, err := metadata.Empty().Apply([]metadata.Record{&metadata.ClusterRecord{ClusterID: "c"}, &metadata.TopicRecord{Name: "t", ID: l.TopicID()},
		&metadata.PartitionRecord{TopicID: l.TopicID(), State: metadata.Partition{Leader: 1, Replicas: []int32{1}, ISR: []int32{1},
			Incarnations: []int64{1}, Directories: []model.UUID{{}}}}, &metadata.UntrackedRecord{TopicID: l.TopicID()},
		&metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "t"}, Key: "cleanup.policy", Value: new("compact")}})
	require.NoError(l.t, err)
	return img
}

// handOver replaces Apache Kafka's controllers, so that tombstones need a permit.
func (l *fakeLog) handOver() {
	l.listed.Store(true)
	img := l.ownImage()
	l.replica.c.ImageApplied(metadata.Diff(l.controller.image.Swap(img), img))
	time.Sleep(time.Second)
}

func underKRaft() *metadata.Image {
	b := metadata.NewBuilder(metadata.Empty())
	b.SetUnderKRaft()
	_ = b.Apply(&metadata.ClusterRecord{ClusterID: "c"}) // An empty image takes it.
	img, _ := b.Build()
	return img
}

func (l *fakeLog) tombstonesAfter(d time.Duration) int64 {
	time.Sleep(d)
	l.replica.mu.Lock()
	defer l.replica.mu.Unlock()
	return l.replica.disk().inventory.retained.Tombstones
}

// compaction.K1, compaction.K7
func TestTombstoneFromBeforeTheHandoverWaitsForTheControllerAndThenCostsNothing(t *testing.T) {
	withLog(t, dayLag, func(t *testing.T, l *fakeLog) {
		l.controller.image.Store(underKRaft())
		l.write(time.Now(), []byte("v"))
		l.deleteKey()
		require.EqualValues(t, 1, l.tombstonesAfter(day+time.Hour))
		require.Nil(t, l.replica.permitState(time.Now()))
		l.handOver()
		require.Equal(t, &private.ReleaseState{SafeFrom: 1, HeldSince: -1}, l.replica.permitState(time.Now()))

		l.controller.down.Store(true)
		require.EqualValues(t, 1, l.tombstonesAfter(day+time.Hour))
		require.Contains(t, l.replica.permitState(time.Now()).Obstacle, "the controller")
		require.Equal(t, 1, l.warnings.FilterMessageSnippet("the controller cannot be asked").Len())
		l.controller.down.Store(false)
		require.Zero(t, l.tombstonesAfter(2*time.Minute))
		require.Equal(t, &private.ReleaseState{SafeFrom: 2, HeldSince: -1}, l.replica.permitState(time.Now()))

		l.listed.Store(false) // the periodic warnings look at every listed replica
		uses := l.uses.Load()
		time.Sleep(3 * day)
		require.Equal(t, uses, l.uses.Load())
	})
}

// A roll would expose the follower's newest records to compaction, and rule R15 would then have all replicas follow.
func TestTombstoneThatTheLeaderHasSupersededWaitsForTheFollowersNextPass(t *testing.T) {
	withLog(t, nil, func(t *testing.T, l *fakeLog) {
		l.write(time.Now(), nil)
		l.replica.Force(1)
		require.EqualValues(t, 1, l.tombstonesAfter(time.Hour))
		l.write(time.Now(), []byte("v"))
		l.replica.Update(&metadata.Partition{Leader: 2, LeaderEpoch: 1, Replicas: []int32{1, 2}, Incarnations: []int64{1, 1}})
		l.listed.Store(true)
		require.EqualValues(t, 1, l.tombstonesAfter(10*day))
		require.EqualValues(t, 1, l.rolls.Load())

		l.replica.Force(2)
		require.Zero(t, l.tombstonesAfter(time.Hour))
	})
}

// compaction.K8
func TestWrongClockNeitherSetsNorObeysADeleteHorizon(t *testing.T) {
	withLog(t, dayLag, func(t *testing.T, l *fakeLog) {
		l.listed.Store(true)
		l.deleteKey()
		l.wrongClock.Store(true)
		time.Sleep(3 * day)
		require.EqualValues(t, 2, l.compacted.Load())
		require.True(t, l.replica.disk().inventory.retained.LacksHorizons())
		require.Contains(t, l.replica.c.States(nil)[0].Error, "clock")
		l.wrongClock.Store(false)
		require.EqualValues(t, 1, l.tombstonesAfter(day-time.Hour))

		l.wrongClock.Store(true)
		require.EqualValues(t, 1, l.tombstonesAfter(2*time.Hour))
		require.Zero(t, l.replica.permitState(time.Now()).SafeFrom, "nothing is permitted for the other replicas")
		l.wrongClock.Store(false)
		require.Zero(t, l.tombstonesAfter(time.Minute))
	})
}

// compaction.K8
func TestWrongClockStopsOnlyWhatDependsOnTime(t *testing.T) {
	withLog(t, []string{distantDeadline}, func(t *testing.T, l *fakeLog) {
		l.listed.Store(true)
		l.wrongClock.Store(true)
		l.write(time.Now(), []byte("v"))
		l.deleteKey()
		l.replica.Force(3)
		require.EqualValues(t, 1, l.tombstonesAfter(time.Second))
		require.Equal(t, Forced{CleanUpTo: 3}, l.replica.Force(3))
		require.Positive(t, l.replica.c.counters.FreedBytes.Load())
		require.EqualValues(t, 1, l.tombstonesAfter(day+time.Hour))
		require.EqualValues(t, 1, l.replica.c.counters.Passes.Load())

		l.wrongClock.Store(false)
		require.EqualValues(t, 1, l.tombstonesAfter(day-time.Hour), "delete.retention.ms begins only now")
		require.EqualValues(t, 1, l.replica.permitState(time.Now()).SafeFrom, "the tombstone at offset 1 has no permit")
		require.EqualValues(t, 2, l.replica.c.counters.Passes.Load())
		require.Zero(t, l.tombstonesAfter(2*time.Hour))
	})
	withLog(t, []string{"log.cleaner.min.compaction.lag.ms=1000"}, func(t *testing.T, l *fakeLog) {
		l.listed.Store(true)
		l.wrongClock.Store(true)
		l.deleteKey()
		require.Contains(t, l.replica.Force(2).WaitsFor, "a clock that it can trust, which min.compaction.lag.ms needs")
		time.Sleep(time.Minute)
		require.Zero(t, l.compacted.Load())
		l.wrongClock.Store(false)
		time.Sleep(time.Minute)
		require.EqualValues(t, 2, l.compacted.Load())
	})
}
