package partition

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// A disk that does not answer stops the flush, and nothing else: appends go on from segment to segment, and are read.
func TestAppendsRollWhileASyncBlocks(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes = 100 })
	ff := b.faulty()
	stuck, answer := make(chan struct{}, 1), make(chan struct{})
	ff.SetHook(func(c faultfs.Call) error {
		if c.Op&(faultfs.OpSync|faultfs.OpSyncDir) != 0 {
			select {
			case stuck <- struct{}{}:
			default: // it was said
			}
			<-answer
		}
		return nil
	})
	b.produce("a")
	flushed := make(chan error, 1)
	go func() { flushed <- b.part.Flush() }()
	<-stuck
	for _, v := range []string{"b", "c", "d"} {
		b.produce(v)
	}
	require.Equal(t, []int64{0, 1, 2, 3}, b.bases())
	require.Equal(t, []string{"0=a", "1=b", "2=c", "3=d"}, b.values(0, HighWatermark))
	require.Zero(t, b.part.RecoveryPoint())
	close(answer)
	require.NoError(t, <-flushed)
	require.NoError(t, b.part.Flush())
	require.EqualValues(t, 4, b.part.RecoveryPoint())
	b.fs = b.mem.CrashClone(1, 0)
	b.open(false)
	require.Equal(t, []string{"0=a", "1=b", "2=c", "3=d"}, b.values(0, LogEnd))
}

// Whatever a log does while it is appended to, it does not keep the lock over a sync: each sync here is used for an append.
func TestNoSyncIsWaitedForUnderTheLock(t *testing.T) {
	for name, do := range map[string]func(*bench) error{
		"flush":          func(b *bench) error { return b.part.Flush() },
		"delete records": func(b *bench) error { return b.part.SetLogStartOffset(3) },
		"retention":      func(b *bench) error { _, err := b.retainLater(); return err },
		"compaction": func(b *bench) error {
			old := b.part.Segments()[:2]
			s := copyOf(b, old, func(v record.Batch) bool { return v.BaseOffset() == 1 })
			return b.part.Replace(b.part.Generation(), old, []*segment.Segment{s})
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, func(c *config.Topic) { c.SegmentBytes, c.Retention = 100, time.Hour })
			ff := b.faulty()
			require.NoError(t, b.part.Close())
			o := b.options(true)
			o.Files = segment.NewCache(1024) // Each append rolls, and would have to sync a file that it evicts.
			var err error
			b.part, err = Open(t.Context(), o)
			require.NoError(t, err)
			for i := range 5 {
				require.NoError(t, b.part.BecomeLeader(int32(i)))
				b.produce("before")
			}
			syncs := 0
			ff.SetHook(func(c faultfs.Call) error {
				if c.Op&(faultfs.OpSync|faultfs.OpSyncDir) != 0 {
					syncs++
					require.True(t, b.part.mu.TryLock(), "%s is waited for under the lock", c)
					b.part.mu.Unlock()
					b.produce("meanwhile")
				}
				return nil
			})
			require.NoError(t, do(b))
			ff.SetHook(nil)
			require.Greater(t, syncs, 5)
			require.EqualValues(t, 5+syncs, b.part.LogEndOffset())
			want := b.values(b.part.LogStartOffset(), LogEnd)
			b.crash()
			require.Equal(t, want, b.values(b.part.LogStartOffset(), LogEnd))
			b.restart()
			require.Equal(t, want, b.values(b.part.LogStartOffset(), LogEnd))
		})
	}
}

// The power fails at each step of a flush during which segments roll. The records below the earlier recovery point survive, and the rest
// has no hole.
func TestPowerFailsWhileAFlushFollowsTheAppends(t *testing.T) {
	long.Search(t)
	for seed := range uint64(2) {
		for stopAt := 1 + 2*int(seed); ; stopAt += 4 {
			b := newBench(t, func(c *config.Topic) { c.SegmentBytes = 200 })
			ff := b.faulty()
			write := func() { b.produce(fmt.Sprint("value-", b.part.LogEndOffset())) }
			var left *memfs.FS
			var o Options
			steps, appending := 0, false
			ff.SetHook(func(c faultfs.Call) error {
				if steps++; steps == stopAt {
					o = b.options(false)
					left = b.mem.CrashClone(seed, 50)
				}
				if !appending && steps%3 == 0 && c.Op&(faultfs.OpSync|faultfs.OpSyncDir) != 0 {
					appending = true
					write()
					appending = false
				}
				return nil
			})
			for range 3 {
				for range 3 {
					write()
				}
				require.NoError(t, b.part.Flush())
			}
			ff.SetHook(nil)
			if left == nil {
				require.Greater(t, stopAt, 50)
				break
			}
			o.FS = left
			p, err := Open(t.Context(), o)
			require.NoError(t, err, "seed %d, step %d\n%s", seed, stopAt, left)
			require.GreaterOrEqual(t, p.LogEndOffset(), o.RecoveryPoint, "seed %d, step %d", seed, stopAt)
			after := &bench{T: t, fs: left, mem: left, cfg: b.cfg, part: p}
			after.produce(fmt.Sprint("value-", p.LogEndOffset()))
			var want []string
			for i := range p.LogEndOffset() {
				want = append(want, fmt.Sprintf("%d=value-%d", i, i))
			}
			require.Equal(t, want, after.values(0, LogEnd), "seed %d, step %d\n%s", seed, stopAt, left)
			require.NoError(t, p.Close())
			_ = b.part.Close()
		}
	}
}

// A killed process loses nothing, although the file names still mark the segments as provisional.
func TestSegmentsThatWereBegunAheadOutliveAKill(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes = 100 })
	for _, v := range []string{"a", "b", "c"} {
		b.produce(v)
	}
	names := func() (out []string) {
		entries, err := b.mem.ReadDir(dir)
		require.NoError(t, err)
		for _, e := range entries {
			if strings.Contains(e.Name(), segment.LogSuffix) {
				out = append(out, strings.TrimLeft(e.Name(), "0"))
			}
		}
		return out
	}
	for range 2 {
		require.Equal(t, []string{".log", "1.log.swap", "2.log.swap"}, names())
		b.crash()
		require.Equal(t, []string{"0=a", "1=b", "2=c"}, b.values(0, LogEnd))
	}
	require.NoError(t, b.part.Flush())
	require.Equal(t, []string{".log", "1.log", "2.log"}, names())

	b.produce("d")
	b.produce("e")
	require.NoError(t, b.mem.Remove(b.part.Segments()[3].LogPath()))
	require.Equal(t, []string{".log", "1.log", "2.log", "4.log.swap"}, names())
	b.part = nil // with what the checkpoints knew long ago
	b.crash()
	require.Equal(t, []string{"0=a", "1=b", "2=c"}, b.values(0, LogEnd), "what follows on records that were never synced goes")
	require.Equal(t, []string{".log", "1.log", "2.log"}, names())
}
