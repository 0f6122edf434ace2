package coordinator_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/coordinator"
)

// coordinator.C8
func TestDeposedCoordinatorNeitherReadsNorRefuses(t *testing.T) {
	bubble(t, func(w *world) {
		w.elect(0, 1)
		w.put(0, rec("a", "1")).ok()
		w.log.Lose(tp(0), 1) // the runtime does not learn of it
		run := func(r coordinator.Result, refusal error) (int, error) {
			return coordinator.Write(w.t.Context(), w.rt, 0, func(*dict, time.Time) (coordinator.Result, int, error) { return r, 7, refusal })
		}
		for _, refusal := range []error{nil, kerr.InvalidTxnState} {
			for _, r := range []coordinator.Result{{}, {SkipCommitWait: true}} {
				v, err := run(r, refusal)
				require.Equal(w.t, kerr.NotCoordinator, coordinator.ErrorOf(err))
				require.Zero(w.t, v)
			}
			_, err := run(coordinator.Result{SkipLeaderCheck: true}, refusal)
			require.Equal(w.t, refusal, err)
		}
		w.refused(0, kerr.NotCoordinator)
		require.ErrorIs(w.t, w.rt.ConfirmLeader(w.t.Context(), 0), kerr.NotCoordinator)
	})
}
