package cleaner_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/partition"
)

func (l *lab) putSegment(records ...string) {
	for _, r := range records {
		l.put(0, r)
	}
	_, err := l.log.Roll()
	require.NoError(l, err)
}

func TestTombstoneBelowTheLogStartRemovesItsValue(t *testing.T) {
	l := newLab(t)
	l.putSegment("a=secret", "a", "b=1")
	require.NoError(t, l.log.SetLogStartOffset(2))
	l.mustPass(coord.Limits{})
	first, _, err := l.log.Segments()[0].Find(0)
	require.NoError(t, err)
	require.EqualValues(t, 1, first.Header.BaseOffset)
}

func TestMaxLagCountsFromTheAppendAfterARestart(t *testing.T) {
	for _, timestamp := range []int64{-1, 4_000_000_000_000} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, func(c *config.Topic) { c.MaxCompactionLag, c.TimestampAfterMax = time.Hour, 200*365*24*time.Hour })
			l.now = time.UnixMilli(timestamp)
			l.putSegment("a=1")
			l.put(0, "a")
			time.Sleep(50 * time.Minute)
			l.putSegment("b=1")
			require.NoError(t, l.log.Close())
			require.NoError(t, l.open(true))
			for wait, want := range map[time.Duration]bool{9 * time.Minute: false, 11 * time.Minute: true} {
				a, err := cleaner.Assess(l.log, 1, time.Now().Add(wait))
				require.NoError(t, err)
				require.Equal(t, want, a.Overdue)
			}
		})
	}
}

func TestPassesDoNotKeepRecordsWithoutTimestamps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, func(c *config.Topic) { c.CleanupDelete, c.Retention = true, 10*time.Second })
		l.now = time.UnixMilli(-1)
		l.putSegment("old=1")
		for range 24 {
			time.Sleep(time.Second / 2)
			l.putSegment("busy=1")
			l.mustPass(everybody)
		}
		_, err := l.log.Retain(time.Now())
		require.NoError(t, err)
		require.Equal(t, map[string]string{"busy": "1"}, l.read(partition.LastStable).newest)
	})
}
