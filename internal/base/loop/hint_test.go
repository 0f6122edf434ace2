package loop

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHintCoalescesWakeUps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		h, start := NewHint(), time.Now()
		h.Wake()
		h.Wake()
		g.Sleep(t.Context(), time.Hour, h)
		require.Zero(t, time.Since(start))
		g.Sleep(t.Context(), time.Hour, h)
		require.Equal(t, time.Hour, time.Since(start))
	})
}
