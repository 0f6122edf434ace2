package main

import (
	"math"
	"os"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestMemoryLimitIsFollowedAndItsErrorsAreLogged(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	type reading struct {
		bytes     uint64
		err       error
		collector int64
		logged    string
	}
	readings := []reading{
		{0, os.ErrPermission, math.MaxInt64, "cannot be read"},
		{10 << 30, nil, 8 << 30, "has changed"},
		{10 << 30, nil, 8 << 30, ""},
		{5 << 30, nil, 4 << 30, "restart the node"},
		{0, os.ErrPermission, 4 << 30, "set GOMEMLIMIT"},
		{0, os.ErrPermission, 4 << 30, ""},
		{0, memlimit.ErrNoLimit, math.MaxInt64, "has changed"},
		{0, memlimit.ErrCgroupsNotSupported, math.MaxInt64, ""},
	}
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		var current atomic.Pointer[reading]
		current.Store(&readings[0])
		read := func() (uint64, error) { return current.Load().bytes, current.Load().err }
		go limitMemory(read, zap.New(core)).follow(t.Context())
		for i, r := range readings {
			current.Store(&r)
			time.Sleep(memoryLimitInterval)
			synctest.Wait()
			require.Equal(t, r.collector, debug.SetMemoryLimit(-1), i)
			if lines := logs.TakeAll(); r.logged == "" {
				require.Empty(t, lines, i)
			} else {
				require.Len(t, lines, 1, i)
				require.Contains(t, lines[0].Message, r.logged)
			}
		}
	})
}

func TestMemoryLimitOfTheUserStays(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "8GiB")
	before := debug.SetMemoryLimit(-1)
	limitMemory(memlimit.Limit(5<<30), zap.NewNop()).follow(t.Context())
	require.Equal(t, before, debug.SetMemoryLimit(-1))
}
