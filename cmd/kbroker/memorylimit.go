package main

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"runtime/debug"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// memoryLimitInterval is how often a node reads its memory limit, because Kubernetes and Docker can change it in place.
const memoryLimitInterval = 10 * time.Second

// memoryLimit tells Go's collector about the memory limit of a container or a service, unless the user has set GOMEMLIMIT. The
// collector would otherwise let garbage grow to the size of the live heap, and the kernel would end a process that uses half of its
// limit. A fifth is left for sockets and the page cache.
type memoryLimit struct {
	read memlimit.Provider
	log  *zap.Logger
	// bytes is the last limit that was read, or 0 for none. failing is set while it cannot be read.
	bytes   uint64
	failing bool
}

// limitMemory applies the limit that read returns, and returns nil if the user has set one.
func limitMemory(read memlimit.Provider, log *zap.Logger) *memoryLimit {
	if os.Getenv("GOMEMLIMIT") != "" {
		return nil
	}
	m := &memoryLimit{read: read, log: log}
	if m.update() {
		log.Info("memory is limited by the cgroup", zap.Uint64("bytes", m.bytes))
	}
	return m
}

// follow applies changes of the limit until ctx ends.
func (m *memoryLimit) follow(ctx context.Context) {
	for m != nil && loop.Sleep(ctx, memoryLimitInterval, nil) {
		if before := m.bytes; m.update() {
			m.log.Warn("the memory limit of the cgroup has changed, and the garbage collector follows it; "+
				"restart the node to resize its caches and its limits on clients too", zap.Uint64("bytes", m.bytes), zap.Uint64("before", before))
		}
	}
}

// update reports whether the limit has changed. After an error the last one stays.
func (m *memoryLimit) update() (changed bool) {
	limit, err := m.read()
	if errors.Is(err, memlimit.ErrNoLimit) || errors.Is(err, memlimit.ErrNoCgroup) || errors.Is(err, memlimit.ErrCgroupsNotSupported) || limit > math.MaxInt64 {
		limit, err = 0, nil
	}
	if err != nil && !m.failing {
		m.log.Warn("the memory limit of the cgroup cannot be read, so the node may exceed it; if there is one, set GOMEMLIMIT to four fifths of it", zap.Error(err))
	}
	m.failing = err != nil
	if m.failing || limit == m.bytes {
		return false
	}
	m.bytes = limit
	debug.SetMemoryLimit(cmp.Or(int64(limit/5*4), math.MaxInt64))
	return true
}
