package kit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyAStarvedMachineMakesAnOverdueWaitInconclusive(t *testing.T) {
	stuck := errors.New("nothing has come")
	starved, calm := overdueAt(0.05, stuck), overdueAt(0.5, stuck)
	require.ErrorIs(t, starved, ErrInconclusive)
	require.ErrorIs(t, starved, stuck)
	require.NotErrorIs(t, calm, ErrInconclusive)
	require.ErrorIs(t, calm, stuck)
}

// Other work on the machine can only lower the share.
func TestAWaitAmongBusyThreadsIsInconclusiveUnlessItHasSeenWrongData(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	busy, stop := context.WithCancel(t.Context())
	var others sync.WaitGroup
	defer others.Wait()
	defer stop()
	for range 20 {
		others.Go(func() {
			for busy.Err() == nil {
				continue
			}
		})
	}
	w := Wait{Patience: time.Nanosecond}
	require.ErrorIs(t, w.Until(t.Context(), "it has ended", func() bool { return false }), ErrInconclusive)
	require.NotErrorIs(t, w.For(t.Context(), "a record", func(context.Context) error { return Wrongf("it is lost") }), ErrInconclusive)
}

func TestLogsStayOnlyAfterAFailure(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	var logs string
	endWith := func(err error) error {
		return KeepLogsOfFailure(func(dir string) error {
			logs = dir
			return errors.Join(err, os.WriteFile(filepath.Join(dir, "client.log"), nil, 0o600))
		})
	}
	require.NoError(t, endWith(nil))
	require.NoDirExists(t, logs)
	err := endWith(errors.New("a case has failed"))
	require.ErrorContains(t, err, logs)
	require.FileExists(t, filepath.Join(logs, "client.log"))
}
