package host

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMeasurementsAreChosenByStolenTimeAlone(t *testing.T) {
	for name, c := range map[string]struct {
		patience    time.Duration
		stolen      []time.Duration // ms of each second
		runs, taken int
	}{
		"no patience":      {0, []time.Duration{500}, 1, 0},
		"calm at once":     {time.Hour, []time.Duration{10}, 1, 0},
		"calm later":       {time.Hour, []time.Duration{500, 5}, 2, 1},
		"never calm":       {time.Hour, []time.Duration{500, 100, 300}, 3, 1},
		"patience used up": {time.Second, []time.Duration{500, 600}, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				runs := 0
				s, err := Calmest(&Shared{Patience: c.patience}, func(run int) float64 { return float64(c.stolen[run]) / 1000 }, func() (int, error) {
					time.Sleep(time.Second)
					runs++
					return runs - 1, nil
				})
				require.NoError(t, err)
				require.Equal(t, c.runs, runs)
				require.Equal(t, c.taken, s)
			})
		})
	}
}
