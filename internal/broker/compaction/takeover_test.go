package compaction

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestOnlyThePassesOfATakeoverArePaced(t *testing.T) {
	b := metadata.NewBuilder(metadata.Empty())
	require.NoError(t, b.Apply(&metadata.KafkaOriginRecord{}))
	img, _ := b.Build()
	for name, tc := range map[string]struct {
		progress coord.Progress
		settings []string
		want     time.Duration
	}{
		"inherited segments": {want: 16 * time.Second},
		"transactional bits": {progress: coord.Progress{CleanUpTo: 100, TxnFreeUpTo: 5}, want: 16 * time.Second},
		"a later pass":       {progress: coord.Progress{CleanUpTo: 100, TxnFreeUpTo: 100}},
		"a configured rate":  {settings: []string{"log.cleaner.io.max.bytes.per.second=536870912"}, want: 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg, _, err := config.Load(config.Options{Overrides: tc.settings})
			require.NoError(t, err)
			c := New(Options{Config: func() *config.Config { return cfg }, Image: func() *metadata.Image { return img }, Loops: &loop.Group{}})
			r, start := &Replica{c: c, log: &fakeLog{}, inherited: 100}, time.Now()
			require.NoError(t, r.throttleFor(tc.progress)(t.Context(), 1<<30))
			require.Equal(t, tc.want, time.Since(start), name)
		})
	}
}
