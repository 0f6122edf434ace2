package main

import (
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"go.uber.org/zap"
)

// limitMemory tells Go's collector about the memory limit of a container or a service, unless the user has set GOMEMLIMIT. The
// collector would otherwise let garbage grow to the size of the live heap, and the kernel would end a process that uses half of its
// limit. A fifth is left for sockets and the page cache.
func limitMemory(log *zap.Logger) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	limit, err := memlimit.FromCgroup()
	if err != nil || limit == 0 || limit > math.MaxInt64 { // there is no limit, or the system has no cgroups
		return
	}
	debug.SetMemoryLimit(int64(limit / 5 * 4))
	log.Info("memory is limited by the cgroup", zap.Uint64("bytes", limit))
}
