package throttle

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const mib = 1 << 20

// transfer moves 1 MiB at a time for ten seconds, at most one each millisecond, and returns their number. write runs every millisecond.
func transfer(rate int64, write func(b *Background, ms int, now time.Time)) (moved int) {
	start := time.Unix(0, 0)
	b, s, resume := NewBackground(func() int64 { return rate }, start.Add(-time.Hour)), &Stream{}, start
	for ms := range 10_000 {
		now := start.Add(time.Duration(ms) * time.Millisecond)
		if write(b, ms, now); !now.Before(resume) {
			moved, resume = moved+1, now.Add(b.Pause(s, mib, now))
		}
	}
	return moved
}

func every(period int, sizes ...int) func(*Background, int, time.Time) {
	return func(b *Background, ms int, now time.Time) {
		for _, n := range sizes {
			if ms%period == 0 {
				b.Wrote(n, now)
			}
		}
	}
}

func TestRateOfABackgroundTransfer(t *testing.T) {
	require.Equal(t, 10_000, transfer(50*mib, every(1)), "no writes")
	require.Equal(t, 10_000, transfer(50*mib, every(1, 16_000)), "full batches")
	require.Equal(t, 10_000, transfer(math.MaxInt64, every(1, 1)), "no limit")
	require.InDelta(t, 500+8, transfer(50*mib, every(5, 1)), 1, "the rate and one burst")
	require.InDelta(t, 500+2*2000, transfer(50*mib, every(5, 1, mib)), 50, "twice the written bytes come on top")
	require.Greater(t, transfer(50*mib, every(1000, 1)), 9800, "one write a second")
}

func TestAReaderAtTheEndOfTheLogNeverPauses(t *testing.T) {
	now := time.Unix(0, 0)
	b, s := NewBackground(func() int64 { return mib }, now.Add(-time.Hour)), &Stream{}
	for _, n := range []int{1, 50 * mib, 100, 50 * mib, 50 * mib} {
		b.Wrote(1, now)
		b.Wrote(n, now)
		require.Zero(t, b.Pause(s, n+1, now))
	}
	require.Equal(t, time.Second, b.Pause(s, 1000*mib, now), "a pause is bounded")
	require.Equal(t, time.Second, b.Paused())
	require.Zero(t, b.Pause(s, mib, now.Add(maxHold)), "the debt does not outlast the writes")
}
