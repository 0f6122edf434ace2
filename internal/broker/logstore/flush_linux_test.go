package logstore

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition"
)

// Only real files are written in pieces.
func TestTheSyncAfterARollGivesWayUnlessItIsAwaited(t *testing.T) {
	for name, c := range map[string]struct {
		settings []string
		askAgain bool
		took     time.Duration
	}{
		"five pieces":    {took: 3 * time.Second},
		"second request": {askAgain: true, took: time.Second},
		"flush.messages": {settings: []string{"log.flush.interval.messages=1000"}},
		"flush.ms":       {settings: []string{"log.flush.interval.ms=3600000"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &fixture{t: t, background: throttle.NewBackground(func() int64 { return 4 << 20 }, time.Now().Add(-time.Hour))}
				f.startOn(vfs.OS{}, append(c.settings, "log.dirs="+t.TempDir(), "log.segment.bytes=22500000"))
				f.Activate(nil)
				l := f.open(0)[0]
				defer l.Partition().Abandon()
				for range 23 {
					_, err := l.Partition().AppendAsLeader(batchOf(t, strings.Repeat("x", 1_000_000)), 0, partition.AppendOptions{ProduceVersion: 9})
					require.NoError(t, err)
				}
				begin := time.Now()
				for first := true; l.Partition().RecoveryPoint() < 23; first = false {
					f.background.Wrote(1, time.Now())
					if first || c.askAgain {
						l.RequestFlush()
					}
					time.Sleep(5 * time.Millisecond)
				}
				require.InDelta(t, c.took.Seconds(), time.Since(begin).Seconds(), 0.1)
			})
		})
	}
}
