package main

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const largeHeap = 128 << 20

// gcPercent returns how far a heap may grow between two collections. Go's default of 100 collects a small heap dozens of times a
// second. It doubles a large one, which consists of metadata and partitions that rarely change.
func gcPercent(liveBytes uint64) int {
	switch {
	case liveBytes < 4<<20:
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
func paceCollector(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	go releaseAtRest(ctx, readHeap, debug.FreeOSMemory)
	var adjust func(current int)
	adjust = func(current int) {
		wanted := gcPercent(readHeap().live)
		if wanted != current { // a change stops all goroutines
			debug.SetGCPercent(wanted)
		}
		if ctx.Err() == nil {
			runtime.AddCleanup(new(*byte), adjust, wanted) // the next collection frees this object
		}
	}
	adjust(0)
}

// heapBytes describes the heap. allocated counts everything since the start of the process.
type heapBytes struct{ live, allocated uint64 }

func readHeap() heapBytes {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(s)
	return heapBytes{live: s[0].Value.Uint64(), allocated: s[1].Value.Uint64()}
}

// A node is at rest if it allocates less than restBytes in restPeriod.
const (
	restPeriod = 3 * time.Second
	restBytes  = 1 << 20
)

// releaseAtRest returns the headroom of a large heap to the system once a burst of work, such as a failover, is over. The runtime
// would keep it for ever. A busy node keeps it, because touching new memory is expensive. A release needs as much garbage as an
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
		if now.live >= largeHeap && now.allocated-before.allocated < restBytes && now.allocated-released.allocated > now.live/2 {
			release()
			released = now
		}
		before = now
	}
}
