package liveness

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestSpeedOfADisk(t *testing.T) {
	repeat := func(n int, millis ...time.Duration) []time.Duration { return slices.Repeat(millis, n) }
	for name, tc := range map[string]struct {
		compared bool
		millis   []time.Duration
		want     []model.ImpairmentCause
	}{
		"bursts":               {false, repeat(20, 3000, 3000, 3000, 5), nil},
		"a stopped process":    {false, repeat(1, 60_000, 5), nil},
		"around the threshold": {false, append(repeat(20, 600), repeat(20, 400, 400, 400, 5, 600)...), []model.ImpairmentCause{model.DiskSlow}},
		"it passes":            {false, append(repeat(20, 600), 5, 200, 5), []model.ImpairmentCause{model.DiskSlow, model.NotImpaired}},
		"fast":                 {true, repeat(20, 5, 5, 5, 200), []model.ImpairmentCause{model.DiskFast}},
		"hardly faster":        {true, repeat(20, 400), nil},
		"fast no longer":       {true, repeat(1, 5, 5, 5, 600), []model.ImpairmentCause{model.DiskFast, model.NotImpaired}},
	} {
		var d speedDetector
		var now time.Time
		var got []model.ImpairmentCause
		for _, millis := range tc.millis {
			before, took := d.speed, millis*time.Millisecond
			now = now.Add(max(time.Second, took))
			d.sample(false, tc.compared)
			if d.probed(probeResult{took: took}, now); d.speed != before {
				got = append(got, d.speed)
			}
		}
		require.Equal(t, tc.want, got, name)
	}
}
