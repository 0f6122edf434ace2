package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestPartitionsChangeLanesOnlyWhereTheyMeet(t *testing.T) {
	a, b, now := Key{Partition: 1}, Key{Partition: 2}, time.Unix(1000, 0)
	ordinary, bulk := &lane{}, &lane{bulk: true}
	var h laneHistory
	moves := func(l *lane, heavy bool) (moved bool) {
		for i := 0; i < laneStreak && !moved; i++ {
			moved = l.observe(a, &h, heavy, now)
		}
		return moved
	}
	require.False(t, moves(ordinary, false))
	require.False(t, moves(ordinary, true), "it delays no other partition")
	ordinary.observe(b, &laneHistory{}, false, now)
	require.True(t, moves(ordinary, true))

	require.False(t, moves(bulk, false), "no other partition delays it")
	bulk.observe(b, &laneHistory{}, true, now)
	require.True(t, moves(bulk, false))

	require.False(t, moves(ordinary, true), "it has just returned")
	now = now.Add(laneRest)
	require.False(t, moves(ordinary, true), "the other partition has gone idle")
	ordinary.observe(b, &laneHistory{}, false, now)
	require.True(t, moves(ordinary, true))
}

func TestFloodedPartitionIsFetchedApart(t *testing.T) { floodOnePartition(t, func(*leader) {}) }

func TestPartitionChangesLanesAfterAJob(t *testing.T) {
	floodOnePartition(t, func(l *leader) {
		l.next()
		l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.ErrorCode = kerr.OffsetMovedToTieredStorage.Code }))
		for named := []int32(nil); len(named) == 0; {
			var req *kmsg.FetchRequest
			if req, named, _ = l.next(); private.IsRepair(req) {
				named = nil
				l.answers <- (&private.StartPointResponse{ErrorCode: kerr.OffsetNotAvailable.Code}).Answer(req)
			} else {
				l.answer()
			}
			time.Sleep(minBackoff)
		}
	})
}

func floodOnePartition(t *testing.T, before func(*leader)) {
	following(t, 2, func(l *leader) {
		before(l)
		for offset := range int64(laneStreak) {
			b := record.NewBuilder(record.Options{BaseOffset: offset})
			b.Add(1, nil, make([]byte, heavyBytes))
			large, err := b.Finish()
			require.NoError(l, err)
			l.next()
			l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.RecordBatches = large }),
				about(1, func(a *kmsg.FetchResponseTopicPartition) { a.RecordBatches = batchAt(t, offset) }))
		}
		forgets := map[int32][]int32{}
		for range 2 { // both requests are in flight together
			req, named, forgotten := l.next()
			require.Len(l, named, 1)
			require.EqualValues(l, laneStreak, req.Topics[0].Partitions[0].FetchOffset)
			forgets[named[0]] = forgotten
		}
		require.Equal(l, map[int32][]int32{0: nil, 1: {0}}, forgets)

		l.fetchers.Change(nil, l.assignments(0))
		_, named, _ := l.next()
		require.Equal(l, []int32{0}, named, "a repeated assignment stays in its lane")

		l.fetchers.Change([]Key{{Topic: topicID, Partition: 0}}, nil)
		time.Sleep(time.Second)
		synctest.Wait()
		select {
		case <-l.requests:
			l.Fatal("the release has reached the wrong lane")
		default:
		}
	})
}
