package replication

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// replication.F10
func TestCatchUpPausesOnlyWhileItGainsOnTheLeader(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.next()
		l.logs[0].pause = 100 * time.Millisecond
		var pausedAt []int
		for offset, highWatermark := range []int64{8, 8, 10, 10, 10, 10, 10, 10, 10, 10, 11} {
			begin := time.Now()
			l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) {
				a.RecordBatches, a.HighWatermark = batchAt(t, int64(offset)), highWatermark
			}))
			if l.next(); time.Since(begin) > 0 {
				pausedAt = append(pausedAt, offset)
			}
		}
		require.Equal(t, []int{1, 6, 7, 8}, pausedAt, "the leader's two new records free four; the last two responses find it in sync")
	})
}

func TestASeriesOfChangesCostsAnIdleFetcherOneSession(t *testing.T) {
	following(t, 2, func(l *leader) {
		l.next()
		l.fetchers.Change(nil, l.assignments(0))
		for epoch := range int32(30) {
			req, _, _ := l.next()
			require.Equal(t, epoch, req.SessionEpoch)
			l.fetchers.Change(nil, l.assignments(0))
			time.Sleep(time.Duration(req.MaxWaitMillis) * time.Millisecond)
			l.answer()
		}
		l.next()
		time.Sleep(settleTime)
		l.answer()
		req, _, _ := l.next()
		require.EqualValues(t, 500, req.MaxWaitMillis)
	})
}
