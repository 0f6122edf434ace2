package loop

import (
	"bytes"
	"context"
	"runtime/pprof"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSleepEndsWithTheFirstOfTimeHintAndContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		ctx, cancel := context.WithCancel(t.Context())
		hint := make(chan struct{}, 1)
		begin := time.Now()
		require.True(t, g.Sleep(ctx, time.Second, hint))
		require.Equal(t, time.Second, time.Since(begin))

		time.AfterFunc(time.Minute, func() { hint <- struct{}{} })
		require.True(t, g.Sleep(ctx, Forever, hint))
		require.Equal(t, time.Second+time.Minute, time.Since(begin))

		time.AfterFunc(time.Minute, cancel)
		require.False(t, g.Sleep(ctx, Forever, nil))
		require.False(t, g.Sleep(ctx, time.Hour, hint))
		require.Equal(t, time.Second+2*time.Minute, time.Since(begin))
	})
}

func TestWaitReturnsWhenEveryLoopHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		begin := time.Now()
		for n := range 3 {
			g.Go("test", func() { g.Sleep(t.Context(), time.Duration(n)*time.Second, nil) })
		}
		g.Wait()
		require.Equal(t, 2*time.Second, time.Since(begin))
	})
}

func TestLoopsHaveNamesInProfiles(t *testing.T) {
	var g Group
	ctx, cancel := context.WithCancel(t.Context())
	started := make(chan struct{})
	g.Go("sweeper", func() {
		close(started)
		g.Sleep(ctx, Forever, nil)
	})
	<-started
	var text bytes.Buffer
	require.NoError(t, pprof.Lookup("goroutine").WriteTo(&text, 1))
	require.Contains(t, text.String(), `"loop":"sweeper"`)
	cancel()
	g.Wait()
}

// lazyScheduler runs a loop only when it is waited for.
type lazyScheduler struct{ log []string }

func (h *lazyScheduler) Go(name string, fn func()) func() {
	h.log = append(h.log, "go "+name)
	return func() { fn() }
}

func (h *lazyScheduler) Sleep(context.Context, time.Duration, <-chan struct{}) bool {
	h.log = append(h.log, "sleep")
	return false
}

func TestASchedulerTakesTheLoopsOver(t *testing.T) {
	h := &lazyScheduler{}
	g := Group{Scheduler: h}
	g.Go("a", func() { require.False(t, g.Sleep(t.Context(), Forever, nil)) })
	require.Equal(t, []string{"go a"}, h.log)
	g.Wait()
	g.Wait()
	require.Equal(t, []string{"go a", "sleep"}, h.log)
}

func (h *lazyScheduler) Parallelism() int { return 1 }

func TestSchedulerLimitsParallelism(t *testing.T) {
	require.Equal(t, 8, (&Group{}).Parallelism(8))
	require.Equal(t, 1, (&Group{Scheduler: &lazyScheduler{}}).Parallelism(8))
}
