package detached

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/loop"
)

func taking(d time.Duration, answered bool) func(context.Context) bool {
	return func(ctx context.Context) bool { return loop.Sleep(ctx, d, nil) && answered }
}

// detached.D1
func TestAnOutageCostsOneWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tasks := New(nil)
		defer tasks.Close()
		wait := func(fn func(context.Context) bool) time.Duration {
			began := time.Now()
			tasks.Go("test", fn).Wait(t.Context())
			return time.Since(began)
		}
		quick, timedOut := taking(time.Millisecond, true), taking(5*time.Second, false)
		require.Equal(t, time.Millisecond, wait(quick))
		require.Equal(t, Patience, wait(timedOut))
		require.Zero(t, wait(timedOut))
		time.Sleep(time.Minute)
		require.Zero(t, wait(quick), "nothing has shown yet that the outage is over")
		time.Sleep(time.Second)
		require.Equal(t, time.Millisecond, wait(quick))
	})
}

// detached.D2
func TestTasksAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tasks, endless := New(nil), taking(loop.Forever, false)
		for range MaxTasks - 1 {
			require.NotNil(t, tasks.Go("test", endless))
		}
		short := tasks.Go("test", taking(time.Millisecond, true))
		require.Nil(t, tasks.Go("test", endless))
		short.Wait(t.Context())
		last := tasks.Go("test", endless)
		require.False(t, last.Done())
		tasks.Close()
		require.True(t, last.Done())
		require.Nil(t, tasks.Go("test", endless))
	})
}
