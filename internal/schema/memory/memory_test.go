package memory

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// memory.M1 to memory.M3
func TestWorkThatGrowsTakesTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const steps = 6
		budget := NewBudget(10 << 20)
		var used atomic.Int64
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				var granted int64
				assert.NoError(t, budget.Do(t.Context(), func(a *Account) error {
					for granted = 0; granted < steps && a.Charge(1<<20) == nil; granted++ {
						assert.LessOrEqual(t, used.Add(1), int64(10))
						time.Sleep(time.Second)
					}
					used.Add(-granted)
					return nil
				}))
				assert.EqualValues(t, steps, granted)
			})
		}
		all.Wait()
		require.ErrorIs(t, budget.Do(t.Context(), func(a *Account) error { a.Part().Charge(11 << 20); return nil }), ErrExceeded)

		whole := budget.Open()
		for range 3 {
			part := whole.Part()
			require.NoError(t, part.Charge(10<<20))
			part.Close()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, budget.Do(ctx, func(a *Account) error { return a.Charge(1) }), ErrBusy)
	})
}
