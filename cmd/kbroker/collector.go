package main

import (
	"context"
	"math/bits"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// These sizes are in bytes.
const (
	largeHeap = 128 << 20
	// smallWriteHeadroom is about how far a small heap may grow while small writes arrive.
	smallWriteHeadroom = 32 << 20
	// minGoal is the runtime's smallest heap goal at 100 percent. It grows with the percentage.
	minGoal = 4 << 20
)

// gcPercent returns how far a heap may grow between two collections. Go's default of 100 collects a small heap dozens of times a
// second. It doubles a large one, which consists of metadata and partitions that rarely change. Even the smallest collection delays
// requests by some milliseconds, so it must be rare while writers wait for each answer.
func gcPercent(liveBytes uint64, smallWrites bool) int {
	switch {
	case smallWrites && liveBytes < smallWriteHeadroom/2:
		return 100 * smallWriteHeadroom / max(minGoal, 1<<bits.Len64(liveBytes)) // in steps, because each change stops all goroutines
	case liveBytes < minGoal:
		return 150
	case liveBytes < largeHeap:
		return 100
	case liveBytes < largeHeap*7/4:
		return 50
	default:
		return 25
	}
}

// paceCollector applies gcPercent after every collection until ctx ends, and starts releaseAtRest. GOGC in the environment takes precedence.
// Any goroutine may call smallWrites.
func paceCollector(ctx context.Context, smallWrites func() bool) {
	if os.Getenv("GOGC") != "" {
		return
	}
	go releaseAtRest(ctx, readHeap, debug.FreeOSMemory)
	var adjust func(current int)
	adjust = func(current int) {
		wanted := gcPercent(readHeap().live, smallWrites())
		if wanted != current { // a change stops all goroutines
			debug.SetGCPercent(wanted)
		}
		if ctx.Err() == nil {
			runtime.AddCleanup(new(*byte), adjust, wanted) // the next collection frees this object
		}
	}
	adjust(0)
}

// heapBytes describes the heap. allocated counts everything since the start of the process. The next collection is due at goal.
type heapBytes struct{ live, allocated, goal uint64 }

func readHeap() heapBytes {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/goal:bytes"}}
	metrics.Read(s)
	return heapBytes{live: s[0].Value.Uint64(), allocated: s[1].Value.Uint64(), goal: s[2].Value.Uint64()}
}

// A node is at rest if it allocates less than restBytes in restPeriod.
const (
	restPeriod = 3 * time.Second
	restBytes  = 1 << 20
)

// minRelease is the least headroom, in bytes, that is worth a collection.
const minRelease = smallWriteHeadroom / 4

// releaseAtRest returns the headroom of the heap to the system once a burst of work, such as a failover, is over. The runtime
// would keep it for ever. A busy node keeps it, because touching new memory is expensive. A release needs about as much garbage as an
// ordinary collection, so the collector's work doubles at worst.
func releaseAtRest(ctx context.Context, read func() heapBytes, release func()) {
	var before, released heapBytes
	for tick := time.Tick(restPeriod); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		now := read()
		atRest, garbage := now.allocated-before.allocated < restBytes, now.allocated-released.allocated
		if atRest && now.goal >= now.live+minRelease && garbage > max(minRelease, now.live/2) {
			release()
			released = now
		}
		before = now
	}
}
