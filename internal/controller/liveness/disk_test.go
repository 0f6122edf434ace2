package liveness

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

// Each case delays or refuses operations for a minute, while a writer syncs the file "log" again and again.
func TestDiskStates(t *testing.T) {
	const ms, forever = time.Millisecond, time.Minute
	for name, tc := range map[string]struct {
		write, logSync, otherSync time.Duration
		refusal                   error
		want                      model.ImpairmentCause
		after, within             time.Duration
	}{
		"fast":                     {},
		"every operation is slow":  {write: 2500 * ms, logSync: 2500 * ms, otherSync: 2500 * ms},
		"large syncs are slow":     {logSync: 20_000 * ms, otherSync: 1500 * ms},
		"syncs hang":               {logSync: forever, otherSync: forever, want: model.DiskHanging, after: 3000 * ms, within: 3500 * ms},
		"writes hang":              {write: forever, want: model.DiskHanging, after: 3000 * ms, within: 3500 * ms},
		"only one operation hangs": {logSync: forever, want: model.DiskHanging, after: 30_000 * ms, within: 30_500 * ms},
		"read-only":                {refusal: syscall.EROFS, want: model.DiskReadOnly, within: 500 * ms},
		"another error":            {refusal: syscall.EIO},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fault, endFault := context.WithTimeout(t.Context(), time.Minute)
				defer endFault()
				disk := faultfs.New(memfs.New(), 1)
				var probes atomic.Int64
				disk.SetHook(func(c faultfs.Call) error {
					if c.Op == faultfs.OpCreate && strings.HasSuffix(c.Path, probeFile) {
						probes.Add(1)
					}
					delays := map[faultfs.Op]time.Duration{faultfs.OpWrite: tc.write, faultfs.OpSync: tc.otherSync}
					if c.Path == "/log" {
						delays[faultfs.OpSync] = tc.logSync
					}
					if loop.Sleep(fault, delays[c.Op], nil) {
						return tc.refusal
					}
					return nil
				})
				states, took := watchWhileWriting(fault, vfs.Watch(disk))
				if tc.want == model.NotImpaired {
					require.Empty(t, states)
				} else {
					require.Equal(t, []model.ImpairmentCause{tc.want, model.NotImpaired}, states)
					require.GreaterOrEqual(t, took, tc.after)
					require.LessOrEqual(t, took, tc.within)
				}
				require.Equal(t, name == "fast" || name == "another error", probes.Load() == 0, "liveness.D7")
			})
		})
	}
}

// watchWhileWriting writes until the fault ends, and returns the reported states and the time of the first report.
func watchWhileWriting(fault context.Context, disk *vfs.Watched) (states []model.ImpairmentCause, took time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	start := time.Now()
	var watcher sync.WaitGroup
	watcher.Go(func() {
		WatchDisk(ctx, DiskOptions{
			FS: disk, Path: "/", Full: func() bool { return false }, Timeout: 2 * time.Second, OperationTimeout: 30 * time.Second,
			Compared: func() bool { return false }, ReportSpeed: func(model.ImpairmentCause) {},
			Report: func(c model.ImpairmentCause) {
				if c == model.DiskStalling || c == model.NotImpaired && len(states) == 0 {
					return
				}
				if states = append(states, c); len(states) == 1 {
					took = time.Since(start)
				}
			},
		})
	})
	for loop.Sleep(fault, 10*time.Millisecond, nil) {
		if vfs.WriteFile(disk, "/log", []byte("record")) == nil {
			_ = vfs.SyncFile(disk, "/log") // the watcher is what is tested
		}
	}
	time.Sleep(2 * time.Second)
	cancel()
	watcher.Wait()
	return states, took
}
