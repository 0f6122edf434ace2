package compaction

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction/eraser"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// list adds one offset to the erased records.
func (l *fakeLog) list(offset int64) eraser.Query {
	request := erased.Request{ID: model.UUID{1, byte(offset)}, Ranges: []erased.Range{{First: offset, Last: offset}}}
	l.controller.apply(metadata.NewEraseRecord(l.replica.id(), request))
	l.replica.Check()
	return eraser.Query{List: l.replica.Erased()}
}

// offsetsAfter returns those that the segments still have a record for.
func (l *fakeLog) offsetsAfter(d time.Duration) (offsets []int64) {
	time.Sleep(d)
	for _, s := range l.p.Segments() {
		require.NoError(l.t, s.Headers(0, func(f segment.Found) bool {
			if f.Header.Count > 0 {
				offsets = append(offsets, f.Header.BaseOffset)
			}
			return true
		}))
	}
	return offsets
}

func (l *fakeLog) erasure(q eraser.Query) eraser.Copy {
	disk, _ := l.replica.Erasure(q)
	return disk
}

var withoutCleaner = []string{"log.cleaner.enable=false"}

func TestRecordsAreErasedUnaskedAndThenCostNothing(t *testing.T) {
	withLog(t, withoutCleaner, func(t *testing.T, l *fakeLog) {
		l.listed.Store(true)
		l.write(time.Now(), []byte("secret"))
		l.write(time.Now(), []byte("v"))
		require.Nil(t, l.replica.eraser.Load())
		l.list(0)
		q := l.list(2)
		require.Equal(t, []int64{1}, l.offsetsAfter(time.Minute))
		before := l.erasure(q)
		l.write(time.Now(), []byte("fetched late"))
		require.Equal(t, []int64{1}, l.offsetsAfter(time.Minute))
		require.Nil(t, l.erasure(q).Obstacle)
		require.NotEqual(t, before.Changes, l.erasure(q).Changes)
		l.listed.Store(false) // The warnings about blocked compaction look at all replicas.
		uses := l.uses.Load()
		time.Sleep(day)
		require.Equal(t, uses, l.uses.Load())
	})
}

// compaction.K12
func TestAFullDiskIsNamedAndCompactionWaitsForTheErasure(t *testing.T) {
	withLog(t, nil, func(t *testing.T, l *fakeLog) {
		l.listed.Store(true)
		l.write(time.Now(), []byte("v"))
		l.write(time.Now(), []byte("secret"))
		l.writeKey(record.Options{}, time.Now(), "next", []byte("v"))
		l.nearlyFull.Store(true)
		q := l.list(1)
		require.Contains(t, l.replica.Force(3).WaitsFor, "erased records")
		require.Equal(t, []int64{0, 1, 2}, l.offsetsAfter(time.Hour))
		require.Contains(t, l.erasure(q).Obstacle.What, "the disk is too full")
		require.Contains(t, l.replica.c.Status().Problems()[0].Message, "free some space")
		l.nearlyFull.Store(false)
		require.Equal(t, []int64{0, 2}, l.offsetsAfter(time.Minute))
		require.EqualValues(t, 3, l.compacted.Load())
		require.Nil(t, l.erasure(q).Obstacle)
		require.Empty(t, l.replica.c.Status().Problems())
	})
}

func TestOnlyAConfirmedLogStartIsEmptied(t *testing.T) {
	withLog(t, withoutCleaner, func(t *testing.T, l *fakeLog) {
		l.deleteKey()
		require.NoError(t, l.p.SetLogStartOffset(1))
		l.startInDoubt.Store(true)
		q := eraser.Query{EmptyBelow: 1}
		require.Contains(t, l.erasure(q).Obstacle.What, "has yet to confirm")
		require.Equal(t, []int64{0, 1}, l.offsetsAfter(time.Minute))
		l.startInDoubt.Store(false)
		require.False(t, l.erasure(q).Emptied)
		require.Equal(t, []int64{1}, l.offsetsAfter(time.Minute))
		require.Nil(t, l.erasure(q).Obstacle)
	})
}

func TestRereadingFindsARecordThatTheProgressHides(t *testing.T) {
	withLog(t, withoutCleaner, func(t *testing.T, l *fakeLog) {
		l.listed.Store(true)
		l.deleteKey()
		unerased, _, err := l.p.ReadVerified(0, 2, 1<<20)
		require.NoError(t, err)
		q := l.list(0)
		require.Equal(t, []int64{1}, l.offsetsAfter(time.Minute))
		old, err := l.p.CreateCleaned(0)
		require.NoError(t, err)
		require.NoError(t, old.Append(unerased, 4096))
		require.NoError(t, l.p.Replace(l.p.Generation(), l.p.Segments()[:1], []*segment.Segment{old}))
		for i, returned := range []int64{1, 0} {
			q.Reread = model.UUID{1, byte(i)}
			require.False(t, l.erasure(q).Applied)
			require.Equal(t, []int64{1}, l.offsetsAfter(time.Minute))
			require.Nil(t, l.erasure(q).Obstacle)
			require.Equal(t, returned, l.erasure(q).Returned)
		}
	})
}
