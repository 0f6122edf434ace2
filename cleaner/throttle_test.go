package cleaner

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestThrottleKeepsItsRateAndForgetsItsDebtAtANewOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rate := 1000.0
		limit := Throttle{Rate: func() float64 { return rate }}
		limit.Sleep = func(_ context.Context, d time.Duration) bool {
			time.Sleep(d)
			return true
		}
		took := func(n int) time.Duration {
			began := time.Now()
			require.NoError(t, limit.Wait(t.Context(), n))
			return time.Since(began)
		}
		require.Zero(t, took(250), "within the burst")
		require.Equal(t, 2500*time.Millisecond, took(2250))
		time.Sleep(time.Hour)
		require.Equal(t, time.Second, took(1000), "idle time is not saved up")
		require.Zero(t, took(250))
		rate = 2000
		require.Equal(t, time.Second, took(2000))
	})
}
