package coordinator_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/coordinator"
)

func (w *world) list() ([]string, error) {
	return coordinator.PeekAll(w.t.Context(), w.rt, func(d *dict, _ time.Time) string { return d.String() })
}

func TestListFailsUntilEveryLedPartitionIsLoaded(t *testing.T) { // coordinator.C9
	led := []int32{0, 1}
	bubble(t, func(w *world) {
		w.elect(0, 0)
		w.put(0, rec("a", "1")).ok()
		_, err := w.list()
		require.ErrorIs(t, err, kerr.CoordinatorLoadInProgress, "the election of partition 1 has not arrived")
		require.Equal(t, 1, w.rt.Stats().Loading)

		w.elect(1, 0)
		values, err := w.list()
		require.NoError(t, err)
		require.Equal(t, []string{"a=1", ""}, values)
		require.True(t, w.rt.Stats().Complete())

		led = []int32{0}
		w.rt.Resigned(1, 1)
		values, err = w.list()
		require.NoError(t, err, "another broker lists partition 1")
		require.Equal(t, []string{"a=1"}, values)
	}, func(o *coordinator.Options[*dict]) { o.Led = func() []int32 { return led } })
}

func TestFailedLoadIsShownUntilARetrySucceeds(t *testing.T) { // coordinator.C9
	bubble(t, func(w *world) {
		damaged := errors.New("wrong CRC")
		w.log.FailReads(damaged)
		w.elect(0, 0)
		w.elect(1, 0)
		time.Sleep(time.Hour)
		w.rt.Resigned(1, 1)
		synctest.Wait()
		require.Equal(t, []coordinator.LoadFailure{{Partition: 0, Err: damaged}}, w.rt.Stats().Failures)
		_, err := w.list()
		require.ErrorIs(t, err, kerr.CoordinatorNotAvailable)

		w.log.FailReads(nil)
		time.Sleep(time.Minute)
		require.Empty(t, w.rt.Stats().Failures)
		_, err = w.list()
		require.NoError(t, err)
	})
}
