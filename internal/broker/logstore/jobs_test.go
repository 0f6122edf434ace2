package logstore

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// lasting starts a job that takes an hour unless it is canceled.
func lasting(t *testing.T, l *Log, kind Kind) <-chan error {
	done := make(chan error, 1)
	go func() {
		done <- l.Do(t.Context(), kind, func(ctx context.Context) error {
			loop.Sleep(ctx, time.Hour, nil)
			return ctx.Err()
		})
	}()
	synctest.Wait()
	return done
}

func nothing(context.Context) error { return nil }

func TestCompactionGivesWayOnlyToWhatItWouldHarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t, "log.cleanup.policy=compact")
		l := f.open(0)[0]
		other, plain := *l.Partition().Config(), *l.Partition().Config()
		other.RetentionBytes, plain.CleanupCompact = 1, false
		pass := lasting(t, l, Compaction)
		l.SetConfig(&other)
		l.retain(t.Context())
		require.NoError(t, <-pass)
		for i, urgent := range []func(){
			func() { l.SetConfig(&plain) },
			func() { l.Do(t.Context(), Repair, nothing) },
			func() { l.Move(Target{f.dirs[1]}) },
			func() { f.Delete([]*Log{l}) },
		} {
			pass = lasting(t, l, Compaction)
			urgent()
			require.ErrorIs(t, <-pass, ErrCanceled, "case %d", i)
		}
		require.ErrorIs(t, l.Do(t.Context(), Retention, nothing), ErrCanceled)
	})
}

func TestAWaitingJobIsNotOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began, again := startEmpty(t).open(0)[0], time.Now(), loop.NewHint()
		lasting(t, l, Scrub)
		lasting(t, l, Swap)
		require.ErrorIs(t, l.Try(t.Context(), Scrub, again.Wake, nothing), ErrBusy)
		<-again
		require.Equal(t, 2*time.Hour, time.Since(began))
		require.NoError(t, l.Try(t.Context(), Scrub, again.Wake, nothing))
	})
}

func TestFailingRepairsDoNotStarveCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, refused := startEmpty(t).open(0)[0], errors.New("the source is damaged too")
		repair := func() error {
			return l.Try(t.Context(), Repair, func() {}, func(context.Context) error { return refused })
		}
		for range 2 {
			for range maxFailedRepairs {
				pass := lasting(t, l, Compaction)
				require.ErrorIs(t, repair(), refused)
				require.ErrorIs(t, <-pass, ErrCanceled)
			}
			pass := lasting(t, l, Compaction)
			require.ErrorIs(t, repair(), ErrBusy)
			require.NoError(t, <-pass)
		}
	})
}
