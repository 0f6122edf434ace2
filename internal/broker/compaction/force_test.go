package compaction

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

// compaction.K10.
func TestForcedCompactionKeepsTombstonesAndEnds(t *testing.T) {
	withLog(t, []string{"log.cleaner.min.cleanable.ratio=1"}, func(t *testing.T, l *fakeLog) {
		l.write(time.Now(), []byte("v"))
		l.deleteKey()
		require.Contains(t, l.replica.Force(1000).WaitsFor, "replication")
		require.EqualValues(t, 1, l.tombstonesAfter(time.Second))
		l.write(time.Now(), []byte("later"))
		time.Sleep(time.Hour)
		require.Equal(t, Forced{CleanUpTo: 3}, l.replica.Force(3))
	})
}

func TestForcedCompactionMakesFewSegments(t *testing.T) {
	for want, hold := range map[string]struct {
		minLag   string
		open     bool
		segments int
	}{"a pass": {"0", false, 3}, "min.compaction.lag.ms": {"600000", false, 3}, "open transaction at offset 0": {"0", true, 1}} {
		withLog(t, []string{"log.cleaner.min.compaction.lag.ms=" + hold.minLag}, func(t *testing.T, l *fakeLog) {
			l.writeKey(record.Options{Idempotent: true, Transactional: hold.open, ProducerID: 1}, time.Now(), "k", []byte("v"))
			var last Forced
			for range 300 {
				l.write(time.Now(), []byte("v"))
				last = l.replica.Force(l.p.LogEndOffset())
				time.Sleep(300 * time.Millisecond)
			}
			require.Contains(t, last.WaitsFor, want)
			require.Equal(t, want == "a pass", last.CleanUpTo > 0)
			require.LessOrEqual(t, len(l.p.Segments()), hold.segments)
			require.LessOrEqual(t, l.rolls.Load(), int64(91))
			if hold.open {
				l.listed.Store(true)
				require.Equal(t, "open transaction", l.replica.c.States(nil)[0].Reason)
				_, err := l.p.AppendMarker(model.Marker{ProducerID: 1}, 0)
				require.NoError(t, err)
				l.p.SetHighWatermark(l.p.LogEndOffset())
				l.replica.Committed()
			}
			time.Sleep(11 * time.Minute)
			require.GreaterOrEqual(t, l.compacted.Load(), int64(301))
		})
	}
}

func TestNothingPostponesMaxLagOnABusyLog(t *testing.T) {
	for name, stamp := range map[string]func() time.Time{
		"present": time.Now,
		"future":  func() time.Time { return time.Now().Add(50 * time.Minute) },
		"none":    func() time.Time { return time.UnixMilli(-1) },
	} {
		for minLag, young := range map[string]int64{"0": 0, "300000": 30, "600000": 60} {
			settings := []string{"log.cleaner.max.compaction.lag.ms=600000", "log.cleaner.min.compaction.lag.ms=" + minLag, "log.cleaner.min.cleanable.ratio=1"}
			withLog(t, settings, func(t *testing.T, l *fakeLog) {
				for i := range int64(150) {
					require.GreaterOrEqual(t, l.compacted.Load(), i-67, "%s, %s", name, minLag)
					require.LessOrEqual(t, l.compacted.Load(), max(0, i-young+1), "%s, %s", name, minLag)
					l.write(stamp(), []byte("v"))
					time.Sleep(10 * time.Second)
				}
			})
		}
	}
}
