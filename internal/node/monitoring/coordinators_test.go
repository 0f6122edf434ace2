package monitoring

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/waits"
	"github.com/kbroker/kbroker/internal/coordinator"
)

func TestOnlyALongLoadIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stats := coordinator.Stats{Loading: 2}
		c := Coordinators{Loads: new(waits.Set), All: []Coordinator{{Topic: "offsets", Keeps: "groups", Stats: func() coordinator.Stats { return stats }}}}
		require.Empty(t, c.Problems())
		time.Sleep(waits.ReportAfter)
		require.Equal(t, "coordinator-loading", c.Problems()[0].Code)
		require.Contains(t, c.Problems()[0].Message, "the groups in 2 partitions of offsets")
		stats.Loading = 0
		require.Empty(t, c.Problems())
	})
}
