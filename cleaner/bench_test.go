package cleaner_test

import (
	"encoding/binary"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// fill appends records of about 110 bytes, 16 KiB to a batch, whose keys are drawn at random.
func (l *lab) fill(records, keys int) (bytes int64) {
	r := rand.New(rand.NewPCG(1, 2))
	value := make([]byte, 90)
	for n := 0; n < records; {
		b := record.NewBuilder(record.Options{Codec: l.codec})
		for range 150 {
			for i := range 45 { // half of a value packs well
				value[i] = byte(r.Uint32())
			}
			b.Add(l.now.UnixMilli(), binary.BigEndian.AppendUint64(nil, r.Uint64N(uint64(keys))), value)
			n++
		}
		batch, err := b.Finish()
		require.NoError(l, err)
		_, err = l.log.AppendAsLeader(batch, 0, partition.AppendOptions{ProduceVersion: 9})
		require.NoError(l, err)
	}
	l.log.SetHighWatermark(l.log.LogEndOffset())
	return l.log.Size()
}

// BenchmarkPass cleans a log for the first time. It measures processor time, because passes are bound by the processor and wall time
// includes other processes.
func BenchmarkPass(b *testing.B) {
	const records = 1_000_000
	for _, c := range []record.Codec{record.None, record.Zstd} {
		b.Run(c.String(), func(b *testing.B) {
			l := newLab(b, func(t *config.Topic) { t.SegmentBytes = 16 << 20 })
			require.NoError(b, l.log.Close())
			l.fs, l.log, l.codec, l.keys, l.dir = vfs.OS{}, nil, c, 64<<20, b.TempDir()
			require.NoError(b, l.open(true))
			l.fill(records, records/3)
			require.NoError(b, l.log.Close())
			source, spent := os.DirFS(l.dir), time.Duration(0)
			for b.Loop() {
				b.StopTimer()
				l.log, l.dir, l.clean = nil, b.TempDir(), 0
				require.NoError(b, os.CopyFS(l.dir, source))
				require.NoError(b, l.open(true))
				l.log.SetHighWatermark(l.log.LogEndOffset())
				before := cpu(b)
				b.StartTimer()
				l.mustPass(coord.Limits{})
				b.StopTimer()
				spent += cpu(b) - before
				require.NoError(b, l.log.Close())
				b.StartTimer()
			}
			b.ReportMetric(float64(b.N)*records*110/1e6/spent.Seconds(), "MB/core-s")
		})
	}
}

func cpu(t testing.TB) time.Duration {
	var u syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
