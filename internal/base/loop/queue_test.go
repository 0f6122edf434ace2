package loop

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestQueueAgreesWithASlice(t *testing.T) {
	const limit = 8
	rng, wake := rand.New(rand.NewPCG(1, 1)), NewHint()
	q := NewQueue[int](&Group{}, limit, wake)
	var want []int
	for i := range 1000 {
		switch {
		case len(want) > 0 && rng.IntN(3) == 0:
			require.Len(t, wake, 1, "the loop is woken while items wait")
			<-wake
			var got []int
			n := 1 + rng.IntN(3)
			q.Drain(n, func(item int) { got = append(got, item) })
			require.Equal(t, want[:min(n, len(want))], got)
			want = want[len(got):]
		case len(want) == limit:
			require.ErrorIs(t, q.TryPut(i), ErrFull)
		default:
			require.NoError(t, q.TryPut(i))
			want = append(want, i)
		}
		require.Equal(t, len(want), q.Len())
	}
}

func TestQueuePutWaitsForRoomContextOrClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue[int](&Group{}, 3, NewHint())
		results := make(chan error, 20)
		for i := range cap(results) {
			go func() { results <- q.Put(t.Context(), i) }()
		}
		expect := func(n int, want error) {
			synctest.Wait()
			require.Len(t, results, n)
			for range n {
				require.ErrorIs(t, <-results, want)
			}
		}
		expect(3, nil)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, q.Put(short, -1), context.DeadlineExceeded)

		seen := map[int]bool{}
		q.Drain(3, func(i int) { seen[i] = true })
		expect(3, nil)
		q.Close(func(i int) { seen[i] = true })
		expect(14, ErrClosed)
		require.Len(t, seen, 6)
	})
}

func TestBroadcastWakesCurrentWaitersOnly(t *testing.T) {
	var b Broadcast
	var g Group
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	first, second := b.Next(), b.Next()
	b.Notify()
	require.NoError(t, g.Await(ended, first))
	require.NoError(t, g.Await(ended, second))
	require.ErrorIs(t, g.Await(ended, b.Next()), context.Canceled)
}
