package main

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
				s, err := (&sharedHost{patience: c.patience}).calmest(func() (tailSample, error) {
					time.Sleep(time.Second)
					runs++
					return tailSample{latencies: []time.Duration{time.Duration(runs - 1)}, took: time.Second, stolen: c.stolen[runs-1] * time.Millisecond}, nil
				})
				require.NoError(t, err)
				require.Equal(t, c.runs, runs)
				require.EqualValues(t, c.taken, s.latencies[0])
			})
		})
	}
}
