package loop

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBackoffDoublesBetweenItsBounds(t *testing.T) {
	var pause time.Duration
	for failures, want := range []time.Duration{3, 6, 12, 20, 20} {
		pause = Backoff(pause, 3, 20)
		require.Equal(t, want, pause)
		require.Equal(t, want, NthBackoff(failures, 3, 20))
	}
	require.Equal(t, time.Hour, NthBackoff(math.MaxInt, time.Second, time.Hour), "it does not overflow")
	require.Equal(t, time.Second, NthBackoff(0, time.Hour, time.Second), "the upper bound wins")
}
