package ordinary

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// slowSync is what a spinning disk or a cheap network volume takes.
const slowSync = 10 * time.Millisecond

// slowDownSyncs takes the Await of a cluster.
func slowDownSyncs(t testing.TB, await func(string, func(context.Context) error), nodes ...*kafka.Node) (end func()) {
	var releases []func() error
	for _, n := range nodes {
		release, err := kit.DelayCalls(t.Context(), n, kit.SyncCalls, slowSync)
		require.NoError(t, err, "a slow disk needs strace")
		await("strace to attach", func(context.Context) error { return kit.Traced(n) })
		releases = append(releases, release)
	}
	return func() {
		for _, release := range releases {
			require.NoError(t, release())
		}
	}
}

// useSlowDisks lasts longer than a broker watches its syncs before it says that they limit producers. These have time to spare.
func (d *day) useSlowDisks(*kafka.Node) {
	defer slowDownSyncs(d.T, d.Await, d.Nodes...)()
	time.Sleep(75 * time.Second)
	d.requireServices()
}
