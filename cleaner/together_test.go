package cleaner_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// large returns a lab with a log that several goroutines have something to do for.
func large(t testing.TB, codec record.Codec, helpers int, now time.Time) *lab {
	l := newLab(t, func(c *config.Topic) { c.SegmentBytes = 1 << 20 })
	l.codec, l.helpers, l.now = codec, helpers, now
	l.put(0, "gone=1", "deleted")
	l.fill(12_000, 5_000)
	l.put(0, "gone")
	l.fill(8_000, 5_000)
	return l
}

// files returns the names of the log's files with what is in them.
func (l *lab) files() map[string]string {
	l.Helper()
	entries, err := l.mem.ReadDir(l.dir)
	require.NoError(l, err)
	all := map[string]string{}
	for _, e := range entries {
		b, err := vfs.ReadFile(l.mem, l.dir+"/"+e.Name())
		require.NoError(l, err)
		all[e.Name()] = string(b)
	}
	return all
}

// Helpers make a pass faster, and nothing else.
func TestHelpersMakeNoDifference(t *testing.T) {
	long.Test(t)
	for _, codec := range []record.Codec{record.None, record.Zstd} {
		t.Run(codec.String(), func(t *testing.T) {
			now := time.Now()
			alone := large(t, codec, 0, now)
			want := alone.mustPass(everybody)
			require.Positive(t, want.Freed)
			require.EqualValues(t, 2, want.Tombstones)
			files := alone.files()
			for _, helpers := range []int{1, 3} {
				l := large(t, codec, helpers, now)
				require.Equal(t, want, l.mustPass(everybody))
				got := l.files()
				require.Len(t, got, len(files))
				for name, content := range files {
					require.True(t, content == got[name], "%s is another one with %d helpers", name, helpers)
				}
			}
		})
	}
}

// A pass that is told to end does so before it reads or writes anything more. It leaves no goroutine, otherwise the test would not end, and
// no file.
func TestPassEndsWithItsContext(t *testing.T) {
	for _, after := range []int{0, 1, 7, 14} {
		synctest.Test(t, func(t *testing.T) {
			l := large(t, record.Snappy, 2, time.Now())
			defer l.log.Close()
			before := l.read(partition.LastStable)
			a, err := cleaner.Assess(l.log, 0, l.now)
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			s, calls := l.settings(), 0
			s.Throttle = func(ctx context.Context, _ int) error {
				if calls++; calls > after {
					cancel()
				}
				return ctx.Err()
			}
			_, err = cleaner.Run(ctx, l.log, a, everybody, l.now, s)
			require.ErrorIs(t, err, context.Canceled)
			require.Equal(t, after+1, calls)
			l.leftAsItWas(before)
		})
	}
}

// leftAsItWas checks that an interrupted pass has lost no record and left no file behind.
func (l *lab) leftAsItWas(before view) {
	l.Helper()
	require.Equal(l, before.newest, l.read(partition.LastStable).newest)
	for name := range l.files() {
		require.False(l, strings.Contains(name, ".cleaned"), name)
	}
}

// A disk that fails in the middle of a segment ends the pass with an error that says where.
func TestAPassEndsWhenTheDiskFails(t *testing.T) {
	broken := errors.New("the disk is broken")
	for _, op := range []faultfs.Op{faultfs.OpRead, faultfs.OpWrite} {
		t.Run(fmt.Sprint(op), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := large(t, record.Snappy, 2, time.Now())
				require.NoError(t, l.log.Close())
				faults := faultfs.New(l.mem, 1)
				l.fs = faults
				require.NoError(t, l.open(true))
				defer l.log.Close()
				l.log.SetHighWatermark(l.log.LogEndOffset())
				before := l.read(partition.LastStable)
				rule := faults.Add(faultfs.Rule{Ops: op, Path: "*.log*", Nth: 5, Err: broken})
				_, err := l.pass(everybody)
				require.ErrorIs(t, err, broken)
				require.ErrorContains(t, err, ".log")
				rule.Remove()
				l.leftAsItWas(before)
				l.mustPass(everybody)
			})
		})
	}
}
