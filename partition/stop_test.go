package partition

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// lead appends n records in a leader epoch, each with a time of its own that now and then goes back.
func (b *bench) lead(epoch int32, n int, size int) {
	b.Helper()
	require.NoError(b, b.part.BecomeLeader(epoch))
	for range n {
		at := b.part.LogEndOffset()
		bl := record.NewBuilder(record.Options{Idempotent: true, ProducerID: int64(epoch), BaseSequence: int32(at)})
		bl.Add(1_700_000_000_000+(at*7919)%100, nil, []byte(strings.Repeat("v", size)))
		batch, err := bl.Finish()
		require.NoError(b, err)
		_, err = b.part.AppendAsLeader(batch, epoch, AppendOptions{ProduceVersion: 9})
		require.NoError(b, err)
		b.part.SetHighWatermark(b.part.LogEndOffset())
	}
}

// picture is everything that a partition knows, as its readers see it.
func (b *bench) picture() string {
	b.Helper()
	s := fmt.Sprintln(b.part.Offsets(), b.values(b.part.LogStartOffset(), LogEnd))
	for e := range int32(10) {
		found, end := b.part.EpochEnd(e)
		s += fmt.Sprintln("epoch", e, found, end)
	}
	for ms := int64(1_700_000_000_000 - 1); ms < 1_700_000_000_000+101; ms += 3 {
		at, ok, err := b.part.OffsetForTime(ms, b.part.LogEndOffset())
		require.NoError(b, err)
		s += fmt.Sprintln("time", ms, at, ok)
	}
	top, err := b.part.MaxTimestamp()
	require.NoError(b, err)
	s += fmt.Sprintln("newest", top)
	for _, p := range b.part.DescribeProducers() {
		s += fmt.Sprintf("producer %+v\n", p)
	}
	res, err := b.part.Read(ReadRequest{Offset: b.part.LogStartOffset(), MaxBytes: 1 << 20, UpTo: LastStable, WithAborted: true})
	require.NoError(b, err)
	defer res.Release()
	return s + fmt.Sprintln("aborted", res.Aborted)
}

// A start after a clean stop runs no recovery. Everything that it trusts must therefore survive a power failure right after the stop,
// despite unsynced data and files from the previous stop.
func TestACleanStopOutlivesAPowerFailure(t *testing.T) {
	long.Search(t)
	aborted := func(b *bench) {
		b.transactional(90, 0, 0, "aborted")
		b.end(90, 0, false)
	}
	for name, life := range map[string]func(b *bench){
		"a few records": func(b *bench) { b.lead(1, 3, 10) },
		"an index":      func(b *bench) { b.lead(1, 60, 100) },
		"segments":      func(b *bench) { b.lead(1, 150, 200); aborted(b) },
		"a second stop": func(b *bench) { b.lead(1, 60, 100); aborted(b); b.restart(); b.lead(2, 60, 90) },
		"an idle life":  func(b *bench) { b.lead(1, 40, 100); aborted(b); b.restart(); b.restart() },
		"cut, and other records instead": func(b *bench) {
			b.lead(1, 60, 100)
			aborted(b)
			b.restart()
			require.NoError(b, b.part.Truncate(10))
			b.lead(3, 45, 130)
		},
		"cut to a few records": func(b *bench) {
			b.lead(1, 60, 100)
			aborted(b)
			b.restart()
			require.NoError(b, b.part.Truncate(2))
			b.lead(3, 3, 130)
		},
		"many stops": func(b *bench) {
			for e := range int32(9) {
				b.lead(e, 3, 100)
				b.restart()
			}
			require.NoError(b, b.part.Truncate(7))
			b.lead(9, 20, 100)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, func(c *config.Topic) { c.SegmentBytes, c.IndexIntervalBytes = 20_000, 500 })
			life(b)
			require.NoError(t, b.part.Close())
			o := b.options(true)
			after := func(seed uint64, percent int) *bench {
				disk := b.mem.CrashClone(seed, percent)
				c := &bench{T: t, fs: disk, mem: disk, cfg: b.cfg}
				o.FS = disk
				var err error
				c.part, err = Open(context.Background(), o)
				require.NoError(t, err, "seed %d, %d%% of unsynced data kept\n%s", seed, percent, disk)
				return c
			}
			want := after(0, 100).picture()
			for seed := range uint64(40) {
				percent := int(seed%5) * 25
				c := after(seed, percent)
				require.Equal(t, want, c.picture(), "seed %d, %d%% of unsynced data kept\n%s", seed, percent, c.mem)
				c.lead(10, 30, 100)
				require.NoError(t, c.part.Close())
			}
		})
	}
}

func TestNothingIsTakenOnceACloseHasBegun(t *testing.T) {
	b := newBench(t)
	b.produce("a")
	b.part.BeginClose()
	_, err := b.part.AppendAsLeader(batchOf(t, record.Options{}, "b"), 0, AppendOptions{ProduceVersion: 9})
	require.ErrorIs(t, err, kerr.KafkaStorageError)
	b.restart()
	require.Equal(t, []string{"0=a"}, b.values(0, LogEnd))
}

// A log is not closed cleanly if a final write fails, in either phase of the close.
func TestACloseThatFailsSaysSo(t *testing.T) {
	for op := faultfs.OpOpen; op <= faultfs.OpUsage; op <<= 1 {
		b := newBench(t)
		b.lead(1, 3, 10)
		ff := b.faulty()
		b.lead(2, 3, 10)
		failed := false
		ff.SetHook(func(c faultfs.Call) error {
			if c.Op != op {
				return nil
			}
			failed = true
			return errPower
		})
		b.part.BeginClose()
		err := b.part.Close()
		if failed {
			require.ErrorIs(t, err, errPower, op.String())
		} else {
			require.NoError(t, err, op.String())
		}
	}
}

// BenchmarkStop closes 1,000 logs with new records in a new leader epoch, many at a time as a stopping broker does.
func BenchmarkStop(b *testing.B) {
	const logs = 1000
	cfg, err := config.Default().Topic(nil)
	require.NoError(b, err)
	each := func(dir string, fn func(dir string, i int)) {
		var g errgroup.Group
		g.SetLimit(32)
		for i := range logs {
			g.Go(func() error { fn(filepath.Join(dir, fmt.Sprint("t-", i)), i); return nil })
		}
		_ = g.Wait() // never fails
	}
	for b.Loop() {
		b.StopTimer()
		root, files, parts := b.TempDir(), segment.NewCache(2*logs), make([]*Partition, logs)
		each(root, func(dir string, i int) {
			require.NoError(b, vfs.MkdirAllDurable(vfs.OS{}, dir, 0o755))
			p, err := Open(context.Background(), Options{FS: vfs.OS{}, Dir: dir, TP: model.TopicPartition{Topic: "t", Partition: int32(i)}, Config: cfg, Files: files, CleanShutdown: true})
			require.NoError(b, err)
			for epoch := range int32(2) {
				require.NoError(b, p.Flush())
				require.NoError(b, p.BecomeLeader(epoch))
				_, err := p.AppendAsLeader(batchOf(b, record.Options{}, "value"), epoch, AppendOptions{ProduceVersion: 9})
				require.NoError(b, err)
			}
			parts[i] = p
		})
		b.StartTimer()
		each(root, func(_ string, i int) { parts[i].BeginClose() })
		each(root, func(_ string, i int) { require.NoError(b, parts[i].Close()) })
	}
}
