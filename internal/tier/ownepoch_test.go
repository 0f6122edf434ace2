package tier

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestRestartedLeaderNeedsTheStoreOrTheController(t *testing.T) {
	for _, returns := range []string{"the store", "the controller"} {
		t.Run(returns, func(t *testing.T) {
			run(t, "", func(old *rig) {
				old.elect(Leadership{})
				old.write(2)
				r := old.twin("")
				defer r.stop()
				var reachable atomic.Bool
				var granted atomic.Int32
				r.m.o.Reelect = func(_ context.Context, _ model.TopicPartition, e Reelection) error {
					if !reachable.Load() {
						return context.DeadlineExceeded
					}
					granted.Store(e.Wanted)
					return nil
				}
				r.store.SetAway(true)
				r.elect(Leadership{Epoch: 1})
				for range 4 {
					time.Sleep(maxHold)
					require.True(r, r.HoldsWrites())
				}

				r.store.SetAway(returns != "the store")
				reachable.Store(returns == "the controller")
				time.Sleep(time.Minute)
				if reachable.Load() {
					require.Greater(r, granted.Load(), int32(skippedEpochs))
					r.elect(Leadership{Epoch: granted.Load()})
				}
				require.False(r, r.HoldsWrites())
			})
		})
	}
}
