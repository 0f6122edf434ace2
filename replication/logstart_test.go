package replication

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// send answers with batches of one record and the leader's bounds. It returns the log end and the log start of the next request.
func (l *leader) send(start, highWatermark int64, offsets ...int64) []int64 {
	l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) {
		a.LogStartOffset, a.HighWatermark = start, highWatermark
		for _, o := range offsets {
			a.RecordBatches = slices.Concat(a.RecordBatches, batchAt(l.T, o))
		}
	}))
	req, _, _ := l.next()
	return reported(req)
}

func reported(req *kmsg.FetchRequest) []int64 {
	p := req.Topics[0].Partitions[0]
	return []int64{p.FetchOffset, p.LogStartOffset}
}

// replication.F6
func TestFetchingGoesOnWhileALogStartIsSynced(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.next()
		l.logs[0].disk = make(chan struct{})
		require.Equal(t, []int64{2, 0}, l.send(0, 0, 0, 1))
		require.Equal(t, []int64{3, -1}, l.send(1, 2, 2))
		require.Equal(t, []int64{4, -1}, l.send(2, 3, 3), "the start has moved again")
		close(l.logs[0].disk)
		synctest.Wait()
		l.answer()
		req, _, _ := l.next()
		require.Equal(t, []int64{4, 1}, reported(req), "the first trim counts although the second has begun")
		require.EqualValues(t, trimPoll.Milliseconds(), req.MaxWaitMillis)
		synctest.Wait()
		l.answer()
		req, _, _ = l.next()
		require.Equal(t, []int64{4, 2}, reported(req))
		require.EqualValues(t, 500, req.MaxWaitMillis)
	})
}

// replication.F6. A follower may learn of retention from its tier before the leader tells it.
func TestFetchingGoesOnWhileTheResultOfRetentionIsSynced(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.next()
		l.logs[0].disk = make(chan struct{})
		require.Equal(t, []int64{2, 0}, l.send(0, 2, 0, 1))
		require.NoError(t, l.logs[0].log.SetLogStartOffset(1))
		require.Equal(t, []int64{3, -1}, l.send(0, 2, 2))
		require.Equal(t, []int64{4, -1}, l.send(0, 3, 3))
		close(l.logs[0].disk)
		synctest.Wait()
		require.EqualValues(t, 1, l.logs[0].SavedLogStart())
		require.Equal(t, []int64{5, 1}, l.send(0, 4, 4))
	})
}

// A paused follower may have left the ISR, and its next request may bring it back.
func TestFollowerWhoseTrimHasFailedAsksAgainOnlyOnceItsStartIsDurable(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.next()
		l.send(0, 0, 0, 1)
		l.logs[0].disk = make(chan struct{})
		l.logs[0].full.Store(true)
		require.Equal(t, []int64{3, -1}, l.send(1, 2, 2))
		close(l.logs[0].disk)
		synctest.Wait()
		l.answer()
		time.Sleep(time.Minute)
		l.logs[0].full.Store(false)
		req, _, _ := l.next()
		require.Equal(t, []int64{3, 1}, reported(req))
	})
}

func TestFollowerThatWasBehindTrimsBeforeItsNextRequest(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.next()
		l.send(0, 0, 0)
		require.Equal(t, []int64{3, 1}, l.send(1, 3, 1, 2))
		require.EqualValues(t, 1, l.logs[0].SavedLogStart())
	})
}
