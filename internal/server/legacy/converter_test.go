package legacy

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
)

func TestClientSeriesAreBounded(t *testing.T) {
	l := New(config.Default, zap.NewNop())
	for i := range maxLegacyClients + 5 {
		l.Count(1, 0, "", fmt.Sprint(i, "\xff", strings.Repeat("é", 200)))
	}
	active := l.clients.active(time.Now())
	require.Len(t, active, maxLegacyClients+1)
	require.EqualValues(t, 5, active[legacyClient{1, 0, otherClients, otherClients}].requests)
	registry := prometheus.NewRegistry()
	registry.MustRegister(l)
	_, err := registry.Gather()
	require.NoError(t, err)
	require.Empty(t, l.clients.active(time.Now().Add(2*legacyClientExpiry)))
}

func TestConversionsWaitForASlotAndChargeOnlyTheirWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := New(config.Default, zap.NewNop()), time.Now()
		work := func() int { time.Sleep(time.Second); return 1 }
		free := func(work func()) { work() }
		for range cap(l.slots) {
			go l.convert(t.Context(), free, &l.fetched, work)
		}
		synctest.Wait()
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, l.convert(ended, free, &l.fetched, work), context.Canceled)
		var charged time.Duration
		require.NoError(t, l.convert(t.Context(), func(work func()) {
			from := time.Now()
			work()
			charged = time.Since(from)
		}, &l.fetched, work))
		require.Equal(t, 2*time.Second, time.Since(began))
		require.Equal(t, time.Second, charged)
	})
}
