package compute

import (
	"context"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// ask begins to take a turn, and returns when that has succeeded or waits.
func ask(turn *Turn) *Turn {
	go turn.Take()
	synctest.Wait()
	return turn
}

func TestJobsThatHaveBegunGoFirstAndOthersInOrder(t *testing.T) { // compute.C1
	synctest.Test(t, func(t *testing.T) {
		b := &Budget{size: BytesPerCore, maxTurn: LongTurn}
		var turns []*Turn
		for range 4 {
			turns = append(turns, ask(b.NewTurn(t.Context())))
		}
		turns[0].Release()
		ask(turns[0])
		for _, next := range []int{1, 0, 2, 3} {
			synctest.Wait()
			for i, turn := range turns {
				require.Equal(t, i == next, turn.Taken())
			}
			turns[next].Release()
		}
		require.Zero(t, b.mu.holders.Len())
	})
}

func TestLongJobKeepsOthersOutOnlyForOneTurn(t *testing.T) { // compute.C2
	synctest.Test(t, func(t *testing.T) {
		b := &Budget{size: BytesPerCore, maxTurn: LongTurn}
		long := ask(b.NewTurn(t.Context()))
		next := b.NewTurn(t.Context())
		require.NoError(t, next.Take())
		require.Equal(t, LongTurn, next.Waited())
		long.Release()
		require.False(t, ask(b.NewTurn(t.Context())).Taken(), "an expired turn is not returned twice")
	})
}

func TestWaiterThatGivesUpLeavesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Budget{size: BytesPerCore, maxTurn: LongTurn}
		ask(b.NewTurn(t.Context()))
		ctx, cancel := context.WithTimeout(t.Context(), LongTurn/2)
		defer cancel()
		turn := b.NewTurn(ctx)
		require.ErrorIs(t, turn.Take(), context.DeadlineExceeded)
		require.False(t, turn.Taken())
		require.Zero(t, b.Waiting())
	})
}

// The jobs are too short to be preempted. With a plain semaphore none would ever wait, and all would stay in the run queue.
func TestBurstLeavesTheRunQueueOfOneCore(t *testing.T) { // compute.C3
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const bursts, jobs = 20, 50
	var queued atomic.Int64
	for range bursts {
		b := NewBudget(LongTurn)
		var wg sync.WaitGroup
		for range jobs {
			wg.Go(func() {
				turn := b.NewTurn(t.Context())
				turn.Take()
				if b.Waiting() > 0 {
					queued.Add(1)
				}
				turn.Release()
			})
		}
		wg.Wait()
	}
	// The scheduler resumes a goroutine that has yielded after at most 61 others, so not every job of a burst is caught.
	require.Greater(t, queued.Load(), int64(bursts))
}

func TestShortJobsShareACore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Budget{size: BytesPerCore, maxTurn: ShortTurn}
		for i := range 33 {
			turn := b.NewTurn(t.Context())
			require.NoError(t, turn.TakeFor(32<<10))
			require.Equal(t, i == 32, turn.Waited() > 0, "job %d", i)
		}
	})
}

// The refill does not run here, as on a node whose run queue is long.
func TestEndedTurnsCountUntilTheRefill(t *testing.T) { // compute.C3
	synctest.Test(t, func(t *testing.T) {
		b := &Budget{size: BytesPerCore, maxTurn: ShortTurn}
		b.mu.refilling = true
		turn := b.NewTurn(t.Context())
		for range 32 {
			require.NoError(t, turn.TakeFor(32<<10))
			turn.Release()
		}
		require.False(t, ask(turn).Taken())
		b.refill()
		synctest.Wait()
		require.True(t, turn.Taken())
	})
}

func TestFewEndedTurnsKeepNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Budget{size: BytesPerCore, maxTurn: ShortTurn}
		require.NoError(t, b.NewTurn(t.Context()).TakeFor(BytesPerCore-1))
		turn := b.NewTurn(t.Context())
		require.NoError(t, turn.TakeFor(1))
		turn.Release()
		require.True(t, ask(turn).Taken())
	})
}
