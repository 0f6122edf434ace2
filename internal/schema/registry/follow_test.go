package registry

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/schema/state"
	"github.com/kbroker/kbroker/protocol/record"
)

// leaderLog is a Cluster that serves one batch with each fetch, and a follower of it.
type leaderLog struct {
	Cluster
	t        *testing.T
	batches  []record.Batch
	end      int64
	epoch    int32
	registry *Registry
	cursor   *cursor
}

func newLeaderLog(t *testing.T, subjects ...string) *leaderLog {
	l := &leaderLog{t: t, cursor: newCursor(model.UUID{1})}
	l.registry = &Registry{o: Options{Cluster: l}}
	l.register(subjects...)
	return l
}

func (l *leaderLog) register(subjects ...string) {
	for _, subject := range subjects {
		b := record.NewBuilder(record.Options{BaseOffset: l.end, LeaderEpoch: l.epoch})
		b.Add(0, fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1}`, subject), []byte(`{"id":1,"schema":"\"int\""}`))
		batch, err := b.Finish()
		require.NoError(l.t, err)
		l.batches, l.end = append(l.batches, batch), l.end+1
	}
}

func (l *leaderLog) Offset(_ context.Context, _ Leader, timestamp int64) (int64, error) {
	if timestamp == highWatermark {
		return l.end, nil
	}
	return 0, nil
}

func (l *leaderLog) Fetch(_ context.Context, _ Leader, offset int64, _ time.Duration) ([]byte, int64, error) {
	if offset > l.end {
		return nil, 0, kerr.OffsetOutOfRange
	}
	if i := slices.IndexFunc(l.batches, func(b record.Batch) bool { return b.NextOffset() > offset }); i >= 0 {
		return l.batches[i], l.end, nil
	}
	return nil, l.end, nil
}

// follow fetches a number of times, or until an error.
func (l *leaderLog) follow(fetches int) (err error) {
	for ; fetches > 0 && err == nil; fetches-- {
		err = l.registry.advance(l.t.Context(), &tenure{Leader: Leader{ID: 1, Epoch: l.epoch}, over: l.t.Context()}, l.cursor)
	}
	return err
}

func (l *leaderLog) served() []string {
	return state.View{State: l.registry.Loaded(), Access: state.AllowAll}.Subjects("", state.Live)
}

// elect gives the log a new leader that has only its first batches.
func (l *leaderLog) elect(batches int) {
	l.batches, l.end, l.epoch = l.batches[:batches], int64(batches), l.epoch+1
}

func TestNothingIsServedBeforeTheLoadIsComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeaderLog(t, "a", "compacted", "b", "c")
		l.batches = slices.Delete(l.batches, 1, 2)
		require.NoError(t, l.follow(2))
		require.Nil(t, l.registry.Loaded())
		require.NoError(t, l.follow(1))
		require.Equal(t, []string{"a", "b", "c"}, l.served())

		l.cursor = newCursor(model.UUID{1})
		require.NoError(t, l.follow(1))
		require.Equal(t, []string{"a", "b", "c"}, l.served(), "the previous state serves during a second load")
		time.Sleep(2 * longestInterruption)
		require.ErrorIs(t, l.follow(1), errStartOver)
	})
}

// registry.R4
func TestFollowerStartsOverOnlyIfItsRecordsMayBeWrong(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*leaderLog)
		want  error
	}{
		"clean election":       {func(l *leaderLog) { l.elect(3) }, nil},
		"last record lost":     {func(l *leaderLog) { l.elect(2) }, errStartOver},
		"several records lost": {func(l *leaderLog) { l.elect(1) }, errStartOver},
		"record replaced":      {func(l *leaderLog) { l.elect(2); l.register("x", "y") }, errStartOver},
		"tombstone missed":     {func(l *leaderLog) { l.end++; l.register("x") }, errStartOver},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLeaderLog(t, "a", "b", "c")
			require.NoError(t, l.follow(3))
			c.event(l)
			require.ErrorIs(t, l.follow(1), c.want, name)
			require.Equal(t, []string{"a", "b", "c"}, l.served(), name)
		})
	}
}

func TestDamagedBatchIsNeitherAppliedNorSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeaderLog(t, "a", "b")
		damaged := &l.batches[0][len(l.batches[0])-5]
		*damaged++
		require.ErrorContains(t, l.follow(2), "offset 0 cannot be read")
		*damaged--
		require.NoError(t, l.follow(2))
		require.Equal(t, []string{"a", "b"}, l.served())
	})
}

// registry.R3
func TestReadsShareOnlyAQuestionThatBeganAfterThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared, answers := sharedPosition{turn: make(slots, 1)}, make(chan int64)
		var questions int64
		for range 4 {
			go func() {
				at, _ := shared.get(t.Context(), func() (position, error) {
					questions++
					time.Sleep(time.Second)
					return position{offset: questions}, nil
				})
				answers <- at.offset
			}()
			synctest.Wait()
		}
		require.Equal(t, []int64{1, 2, 2, 2}, []int64{<-answers, <-answers, <-answers, <-answers})
	})
}
