package main

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCollectorsHeadroomFollowsTheHeapAndTheLoad(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	percentAfterCollection := func() uint64 {
		runtime.GC()
		s := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	t.Setenv("GOGC", "")
	var smallWrites atomic.Bool
	paceCollector(t.Context(), smallWrites.Load)
	large := make([]byte, 128<<20)
	require.Eventually(t, func() bool { return percentAfterCollection() == 50 }, time.Minute, time.Millisecond)
	larger := make([]byte, 96<<20)
	require.Eventually(t, func() bool { return percentAfterCollection() == 25 }, time.Minute, time.Millisecond)
	runtime.KeepAlive(large)
	runtime.KeepAlive(larger)
	require.Eventually(t, func() bool { return percentAfterCollection() >= 100 }, time.Minute, time.Millisecond)
	smallWrites.Store(true)
	require.Eventually(t, func() bool { return percentAfterCollection() >= 200 }, time.Minute, time.Millisecond)
	smallWrites.Store(false)
	require.Eventually(t, func() bool { return percentAfterCollection() <= 150 }, time.Minute, time.Millisecond)
}

func TestSmallWritesWidenOnlyASmallHeap(t *testing.T) {
	for live, want := range map[uint64]int{0: 800, 3 << 20: 800, 5 << 20: 400, 15 << 20: 200, 16 << 20: 100, largeHeap: 50} {
		require.Equal(t, want, gcPercent(live, true), "%d bytes", live)
	}
}

func TestMemoryIsReleasedOnceAfterEachBurstWithMuchHeadroom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const burst = largeHeap
		small := func(allocated uint64) heapBytes { return heapBytes{1 << 20, allocated, 6 << 20} }
		wide := func(allocated uint64) heapBytes { return heapBytes{1 << 20, allocated, smallWriteHeadroom} }
		large := func(allocated uint64) heapBytes { return heapBytes{largeHeap, allocated, largeHeap * 3 / 2} }
		periods := []heapBytes{
			small(burst), small(burst),
			large(2 * burst), large(3 * burst), large(3 * burst), large(3*burst + 100), large(4 * burst), large(4 * burst),
			wide(5 * burst), wide(5 * burst), wide(5*burst + restBytes - 1),
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(len(periods))*restPeriod+time.Second)
		defer cancel()
		at, released := -1, []int{}
		releaseAtRest(ctx, func() heapBytes { at++; return periods[at] }, func() { released = append(released, at) })
		require.Equal(t, []int{4, 7, 9}, released)
	})
}
