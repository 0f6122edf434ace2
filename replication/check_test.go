package replication

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
)

// answerCheck expects a report from the follower, gives the verdict, and takes the fetch that follows.
func (l *leader) answerCheck(verdict private.CheckResponse) private.CheckRequest {
	req := <-l.requests
	check, ok := private.CheckRequestOf(req)
	require.True(l, ok, "the follower tells the leader")
	l.answers <- verdict.Answer(req)
	l.next()
	return check
}

var damagedLeader = private.CheckResponse{ErrorCode: kerr.CorruptMessage.Code}

func TestFollowerReportsWhatItCannotAppend(t *testing.T) {
	for name, spoil := range map[string]func(record.Batch){
		"CRC":            func(b record.Batch) { b[len(b)-2] ^= 1 },
		"higher offset":  func(b record.Batch) { b.SetBaseOffset(5) },
		"lower offset":   func(b record.Batch) { b.SetBaseOffset(1) },
		"a future epoch": func(b record.Batch) { b.SetLeaderEpoch(64) },
	} {
		t.Run(name, func(t *testing.T) {
			following(t, 1, func(l *leader) {
				l.hold(3)
				l.end = 10
				bad := batchAt(l.T, 3)
				spoil(bad)
				l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.RecordBatches, a.HighWatermark = bad, 10 }))
				check := l.answerCheck(damagedLeader)
				require.Equal(l, int64(3), check.Offset)
				require.False(l, check.Truncates)
				require.Equal(l, int64(3), l.logs[0].log.LogEndOffset())
			})
		})
	}
}

func TestFollowerCopiesAGapThatTheLeaderHasChecked(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.hold(3)
		gap := about(0, func(a *kmsg.FetchResponseTopicPartition) {
			a.RecordBatches, a.HighWatermark = slices.Concat(batchAt(l.T, 5), batchAt(l.T, 6)), 7
		})
		l.answer(gap)
		l.answerCheck(private.CheckResponse{GapsBelow: 5})
		l.answer(gap)
		l.next()
		require.Equal(l, int64(7), l.logs[0].log.LogEndOffset())
	})
}

func TestFollowerDropsATailOfAnImpossibleEpoch(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.hold(3)
		l.end = 9
		log, damaged := l.logs[0].log, record.Batch(batchAt(l.T, 3))
		damaged.SetLeaderEpoch(64)
		_, err := log.AppendAsFollower(damaged, 64)
		require.NoError(l, err)
		l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.ErrorCode = kerr.OffsetOutOfRange.Code }))
		l.next()
		require.Equal(l, int64(3), log.LogEndOffset())
	})
}

func TestFollowerFetchesABatchWithAWrongEpochAgain(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.hold(3)
		log, raised := l.logs[0].log, record.Batch(batchAt(l.T, 3))
		raised.SetLeaderEpoch(2)
		_, err := log.AppendAsFollower(raised, 2)
		require.NoError(l, err)
		l.answer(about(0, func(*kmsg.FetchResponseTopicPartition) {})) // the fetcher reads the new position
		l.next()
		for _, c := range []struct {
			verdict private.CheckResponse
			logEnd  int64
		}{{damagedLeader, 4}, {private.CheckResponse{}, 3}} {
			l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.RecordBatches = batchAt(l.T, 4) }))
			check := l.answerCheck(c.verdict)
			require.Equal(l, []int64{3, 5}, []int64{check.Offset, check.End})
			require.Equal(l, c.logEnd, log.LogEndOffset())
		}
	})
}

// A leader that has restarted below min.insync.replicas cannot raise its high watermark until a follower has passed the gap.
func TestFollowerCopiesACheckedGapAboveTheLeadersHighWatermark(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.hold(3)
		gap := about(0, func(a *kmsg.FetchResponseTopicPartition) {
			a.RecordBatches, a.HighWatermark = slices.Concat(batchAt(l.T, 5), batchAt(l.T, 6)), 3
		})
		l.answer(gap)
		l.answerCheck(private.CheckResponse{GapsBelow: 5, Verified: true})
		l.answer(gap)
		l.next()
		require.Equal(l, int64(7), l.logs[0].log.LogEndOffset())
	})
}

// A broker that has led an idle partition has an epoch without records. Dropping it is an everyday event, and no sign of damage.
func TestFormerLeaderDropsItsEmptyEpochWithoutAReportOrAPause(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.hold(3)
		log := l.logs[0].log
		log.SetHighWatermark(3)
		require.NoError(l, log.BecomeLeader(1))
		l.answer(about(0, func(*kmsg.FetchResponseTopicPartition) {})) // the fetcher reads the new position
		req, _, _ := l.next()
		require.Equal(l, int32(1), req.Topics[0].Partitions[0].LastFetchedEpoch)

		began := time.Now()
		diverging := about(0, func(a *kmsg.FetchResponseTopicPartition) { a.DivergingEpoch.Epoch, a.DivergingEpoch.EndOffset = 0, 3 })
		l.answer(diverging)
		req, _, _ = l.next()
		_, reported := private.CheckRequestOf(req)
		require.False(l, reported)
		require.Zero(l, time.Since(began))
		require.Equal(l, int32(0), req.Topics[0].Partitions[0].LastFetchedEpoch)
		require.Equal(l, int64(3), req.Topics[0].Partitions[0].FetchOffset)

		l.answer(diverging) // a second time, it changes nothing
		require.Equal(l, int64(2), l.answerCheck(private.CheckResponse{}).Offset)
		require.GreaterOrEqual(l, time.Since(began), minBackoff)
	})
}

// Within a session, Apache Kafka says no more about an idle partition after it has reported a divergence.
func TestFollowerAsksForAFullResponseAfterADivergenceIfTheLeaderMayBeKafka(t *testing.T) {
	for _, kbroker := range []bool{false, true} {
		following(t, 1, func(l *leader) {
			l.hold(5)
			l.fetchers.o.ExtendedSessions = func() bool { return kbroker }
			l.answer()
			l.next()
			l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) {
				a.DivergingEpoch.Epoch, a.DivergingEpoch.EndOffset, a.HighWatermark = 0, 3, 3
			}))
			req, _, _ := l.next()
			require.Equal(l, !kbroker, req.SessionEpoch == 0, "a new session begins")
			require.Equal(l, int64(3), req.Topics[0].Partitions[0].FetchOffset)

			l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.HighWatermark = 3 }))
			req, _, _ = l.next()
			require.Equal(l, int64(3), l.logs[0].log.HighWatermark())
			require.Positive(l, req.SessionEpoch, "the session goes on")
		})
	}
}
