//go:build upgrade

package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/load"
)

// clients is a load whose failures fail the test. Its zero value stands for no load.
type clients struct {
	*load.Load
	t *testing.T
}

func (c *cluster) startLoad() clients {
	l, err := load.Start(c.t.Context(), load.Options{Client: c.clientOptions(), Replicas: len(c.Nodes()), Interval: 10 * time.Millisecond})
	require.NoError(c.t, err)
	c.t.Cleanup(l.Close)
	return clients{l, c.t}
}

// startLoadAcross starts the load that runs while a release is upgraded. The migration from level 5 fences the producers of open
// transactions, which the load would take for a failure.
func (c *cluster) startLoadAcross(r *release) clients {
	if r == fifth {
		return clients{}
	}
	return c.startLoad()
}

func (l clients) awaitProgress() {
	if l.Load == nil {
		return
	}
	l.t.Helper()
	require.NoError(l.t, l.AwaitProgress())
}

func (l clients) finish() {
	if l.Load == nil {
		return
	}
	l.t.Helper()
	work, err := l.Finish()
	require.NoError(l.t, err)
	l.t.Log(work)
}
