package registry

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/coordtest"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestUnavailableNamesTheCause(t *testing.T) {
	require.ErrorContains(t, unavailable(context.DeadlineExceeded), "timed out while it waited for _schemas")
	require.NotContains(t, unavailable(kerr.NotCoordinator).Error(), "..")
}

// The metadata name the leader of a tiered partition before it has checked the tier, and until then its log refuses it.
func TestLeaderServesOnceItsLogHasRecovered(t *testing.T) {
	t.Run("uncommitted", func(t *testing.T) { testRecovery(t, 0, 1) })
	t.Run("longer than the tier", func(t *testing.T) { testRecovery(t, 3, 3) })
}

func testRecovery(t *testing.T, committed, end int64) {
	synctest.Test(t, func(t *testing.T) {
		b, id := metadata.NewBuilder(metadata.Empty()), model.UUID{1}
		require.NoError(t, b.Apply(&metadata.TopicRecord{Name: model.SchemasTopic, ID: id}))
		led := metadata.Partition{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, LeaderEpoch: 3, Directories: []model.UUID{{}}, Incarnations: []int64{1}}
		require.NoError(t, b.Apply(&metadata.PartitionRecord{TopicID: id, State: led}))
		log := &recoveringLog{Log: coordtest.New(), committed: committed, end: end}
		log.Lead(schemasPartition, 3)
		r, err := New(Options{NodeID: 1, Image: b.Peek, Applied: b.Peek, Log: log, Logger: zap.NewNop()})
		require.NoError(t, err)
		go r.rt.Run(t.Context())
		var answered position
		ask := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return r.retry(ctx, func(*tenure) (err error) {
				answered, _, err = r.leaderPositions(ctx)
				return err
			})
		}
		require.Error(t, ask())
		log.recovered.Store(true)
		require.NoError(t, ask())
		require.EqualValues(t, 1, answered.offset)
	})
}

// recoveringLog has one committed record once it has recovered.
type recoveringLog struct {
	*coordtest.Log
	recovered atomic.Bool
	// committed and end apply until then.
	committed, end int64
}

func (l *recoveringLog) Bounds(model.TopicPartition) (int64, int64, int64, error) {
	if l.recovered.Load() {
		return 0, 1, 1, nil
	}
	return 0, l.committed, l.end, nil
}

func (l *recoveringLog) OnCommitted(_ model.TopicPartition, _ int32, _ int64, fn func(error)) {
	if l.recovered.Load() {
		fn(nil)
	} else {
		fn(kerr.NotLeaderForPartition)
	}
}
