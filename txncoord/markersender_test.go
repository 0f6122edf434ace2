package txncoord

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestMarkerRetriesBackOff(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		require.NoError(t, l.add("a", p, 2, "x", "y"))
		w.set(func() { w.refuse[tps("x")[0]], w.refuse[tps("y")[0]] = kerr.NotEnoughReplicas, kerr.NotEnoughReplicas })
		_, err := l.end("a", p, 2, true)
		require.NoError(t, err)
		time.Sleep(90 * time.Millisecond)
		w.set(func() { require.Equal(t, 5, w.requests, "the first retries are quick") })
		time.Sleep(10 * time.Second)
		w.set(func() { w.requests = 0 })
		time.Sleep(time.Minute)
		w.set(func() { require.InDelta(t, 60, w.requests, 2); clear(w.refuse) })
		time.Sleep(maxMarkerRetry + markerRetry)
		require.Equal(t, "CompleteCommit", l.state("a"))
	})
}

func TestStuckTransactionIsLogged(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		require.NoError(t, l.add("a", p, 2, "safe", "single"))
		w.set(func() { w.leader[tps("single")[0]] = model.NoLeader })
		_, err := l.end("a", p, 2, true)
		require.NoError(t, err)
		time.Sleep(10 * time.Second)
		require.Zero(t, l.logs.Len(), "a failover may take this long")
		time.Sleep(90 * time.Second)
		lines := l.logs.FilterField(zap.String("transactional_id", "a")).All()
		require.Len(t, lines, 2)
		require.Equal(t, "single-0", lines[0].ContextMap()["partition"])
	})
}
