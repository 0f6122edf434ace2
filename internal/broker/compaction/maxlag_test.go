package compaction

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

// compaction.K1, compaction.K6, with the default settings.
func TestIdleLogIsLeftAloneAndCostsNothing(t *testing.T) {
	withLog(t, nil, func(t *testing.T, l *fakeLog) {
		l.write(time.Now(), []byte("v"))
		l.deleteKey()
		time.Sleep(time.Minute)
		uses := l.uses.Load()
		time.Sleep(100 * day)
		require.Equal(t, []int64{0, 0, uses}, []int64{l.rolls.Load(), l.compacted.Load(), l.uses.Load()})
	})
}

// compaction.K1, S1
func TestLogThatKeepsItsTombstonesCostsNothing(t *testing.T) {
	withLog(t, nil, func(t *testing.T, l *fakeLog) {
		l.listed.Store(true)
		l.deleteKey()
		l.replica.Force(2)
		l.listed.Store(false) // The periodic warnings look at every listed replica.
		time.Sleep(2 * day)
		uses := l.uses.Load()
		time.Sleep(100 * day)
		require.Equal(t, []int64{uses, 1, 1}, []int64{l.uses.Load(), l.replica.c.counters.Passes.Load(), l.tombstonesAfter(0)})
	})
}

// Each burst fills a third of a segment, and the pauses are longer than delete.retention.ms.
func TestBurstsOfDeletesKeepOnlyTheirLastTombstones(t *testing.T) {
	withLog(t, []string{"log.cleaner.delete.retention.ms=60000", "log.segment.bytes=1048576", distantDeadline}, func(t *testing.T, l *fakeLog) {
		for burst := range 25 {
			for i := range 10 {
				key := fmt.Sprint(burst, "-", i)
				l.writeKey(record.Options{}, time.Now(), key, make([]byte, 34_000))
				l.writeKey(record.Options{}, time.Now(), key, nil)
			}
			l.replica.Grown()
			time.Sleep(time.Hour)
		}
		require.Zero(t, l.rolls.Load())
		require.Greater(t, l.compacted.Load(), int64(2*10*21))
		require.Zero(t, l.tombstonesAfter(0))
	})
}

func TestOldTimestampsRollOncePerMaxLag(t *testing.T) {
	withLog(t, []string{"log.cleaner.max.compaction.lag.ms=600000"}, func(t *testing.T, l *fakeLog) {
		for range 25 {
			l.write(time.UnixMilli(1), []byte("v"))
			time.Sleep(time.Minute)
		}
		require.EqualValues(t, 3, l.rolls.Load())
	})
}

func TestFutureTimestampDoesNotDelayMaxLag(t *testing.T) {
	withLog(t, []string{"log.cleaner.max.compaction.lag.ms=60000", "log.cleaner.min.cleanable.ratio=1"}, func(t *testing.T, l *fakeLog) {
		l.write(time.Now().Add(50*time.Minute), []byte("v"))
		time.Sleep(61 * time.Second)
		require.EqualValues(t, 1, l.compacted.Load())
	})
}

func TestRollForTheMaxLagObeysTheMinLag(t *testing.T) {
	lags := []string{"log.cleaner.max.compaction.lag.ms=3600000", "log.cleaner.min.compaction.lag.ms=3600000"}
	withLog(t, lags, func(t *testing.T, l *fakeLog) {
		l.write(time.Now(), nil)
		time.Sleep(59 * time.Minute)
		require.Zero(t, l.compacted.Load())
		time.Sleep(2 * time.Minute)
		require.EqualValues(t, 1, l.compacted.Load())
	})
}

func TestTruncatedOffsetsAreCompactedAgain(t *testing.T) {
	withLog(t, dayLag, func(t *testing.T, l *fakeLog) {
		l.write(time.Now(), []byte("v"))
		l.write(time.Now(), []byte("v"))
		time.Sleep(2 * day)
		require.NoError(t, l.p.Truncate(1))
		l.replica.Truncated()
		l.write(time.Now(), nil)
		time.Sleep(2 * day)
		require.EqualValues(t, 2, l.compacted.Load())
	})
}

// compaction.K2.
func TestBusyLogIsLeftAloneUntilTheNextCheck(t *testing.T) {
	withLog(t, dayLag, func(t *testing.T, l *fakeLog) {
		l.busy.Store(true)
		l.write(time.Now(), nil)
		time.Sleep(2 * day)
		require.Zero(t, l.rolls.Load())
		l.busy.Store(false)
		l.replica.Check()
		time.Sleep(time.Second)
		require.EqualValues(t, 1, l.compacted.Load())
	})
}

func TestLastTombstoneAndItsMarkerStayUntilARecordFollows(t *testing.T) {
	for markers := range int64(2) {
		withLog(t, []string{distantDeadline}, func(t *testing.T, l *fakeLog) {
			l.listed.Store(true)
			l.write(time.Now(), nil)
			l.writeKey(record.Options{Idempotent: true, Transactional: markers > 0, ProducerID: 1}, time.Now(), "last", nil)
			for range markers {
				_, err := l.p.AppendMarker(model.Marker{ProducerID: 1, Commit: true}, 0)
				require.NoError(t, err)
				l.p.SetHighWatermark(l.p.LogEndOffset())
			}
			l.replica.Force(l.p.LogEndOffset())
			stateAfter := func(d time.Duration) []int64 {
				time.Sleep(d)
				s := l.replica.c.States(nil)[0]
				return []int64{s.Tombstones, s.Markers, s.Release.SafeFrom, s.HeldSince}
			}
			require.Equal(t, []int64{1, markers, 1, -1}, stateAfter(8*day))
			require.EqualValues(t, 2, l.replica.c.counters.Passes.Load())
			for id, commit := range []bool{false, true} {
				require.EqualValues(t, 1, stateAfter(time.Minute)[0], "nothing has been committed since")
				l.writeKey(record.Options{Idempotent: true, Transactional: true, ProducerID: int64(2 + id)}, time.Now(), "k", []byte("v"))
				_, err := l.p.AppendMarker(model.Marker{ProducerID: int64(2 + id), Commit: commit}, 0)
				require.NoError(t, err)
				l.p.SetHighWatermark(l.p.LogEndOffset())
				l.replica.Committed()
			}
			require.Equal(t, []int64{0, 0, 2, -1}, stateAfter(time.Minute))
		})
	}
}

func TestRemovingATombstoneCompactsNothingElse(t *testing.T) {
	withLog(t, []string{"log.cleaner.min.cleanable.ratio=1", "log.roll.ms=1000", distantDeadline}, func(t *testing.T, l *fakeLog) {
		l.deleteKey()
		l.replica.Force(l.p.LogEndOffset())
		require.EqualValues(t, 1, l.tombstonesAfter(time.Hour))
		for range 10 {
			l.deleteKey()
			time.Sleep(day / 2)
		}
		require.Equal(t, []int64{0, 2, 2}, []int64{l.tombstonesAfter(0), l.compacted.Load(), l.replica.c.counters.Passes.Load()})
	})
}
