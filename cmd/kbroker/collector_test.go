package main

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCollectorGivesALargeHeapLessHeadroom(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	percentAfterCollection := func() uint64 {
		runtime.GC()
		s := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	t.Setenv("GOGC", "")
	paceCollector(t.Context())
	large := make([]byte, 128<<20)
	require.Eventually(t, func() bool { return percentAfterCollection() == 50 }, time.Minute, time.Millisecond)
	larger := make([]byte, 96<<20)
	require.Eventually(t, func() bool { return percentAfterCollection() == 25 }, time.Minute, time.Millisecond)
	runtime.KeepAlive(large)
	runtime.KeepAlive(larger)
	require.Eventually(t, func() bool { return percentAfterCollection() >= 100 }, time.Minute, time.Millisecond)
}

func TestMemoryIsReleasedOnceAfterEachBurstOnALargeHeap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const burst = largeHeap
		periods := []heapBytes{
			{1 << 20, burst}, {1 << 20, burst}, // a small heap
			{largeHeap, 2 * burst}, {largeHeap, 3 * burst}, {largeHeap, 3 * burst}, {largeHeap, 3*burst + 100},
			{largeHeap, 4 * burst}, {largeHeap, 4 * burst},
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(len(periods))*restPeriod+time.Second)
		defer cancel()
		at, released := -1, []int{}
		releaseAtRest(ctx, func() heapBytes { at++; return periods[at] }, func() { released = append(released, at) })
		require.Equal(t, []int{4, 7}, released)
	})
}
