package ordinary

import (
	"context"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// slowSync is what a spinning disk or a cheap network volume takes.
const slowSync = 10 * time.Millisecond

func slowDownSyncs(c *kit.Cluster, nodes ...*kafka.Node) (end func()) {
	var releases []func() error
	for _, n := range nodes {
		release, err := kit.DelayCalls(c.T.Context(), n, kit.SyncCalls, slowSync)
		require.NoError(c.T, err, "a slow disk needs strace")
		c.Await("strace to attach", func(context.Context) error { return kit.Traced(n) })
		releases = append(releases, release)
	}
	return func() {
		for _, release := range releases {
			require.NoError(c.T, release())
		}
	}
}

// useSlowDisks lasts longer than a broker watches its syncs before it says that they limit producers. These have time to spare.
func (d *day) useSlowDisks(*kafka.Node) {
	defer slowDownSyncs(d.Cluster.Cluster, d.Nodes...)()
	time.Sleep(75 * time.Second)
	d.requireServices()
}
