package cluster

import (
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// slowDisk takes ten minutes to open a segment of the topic "large".
type slowDisk struct{ vfs.FS }

func (d slowDisk) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if strings.Contains(name, "large-0/") && strings.HasSuffix(name, ".log") {
		time.Sleep(10 * time.Minute)
	}
	return d.FS.Open(name, flag, perm)
}

// After a power failure large logs are read for as long as it takes. Giving up would begin all over again.
func TestRecoveryMayTakeLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.produce("large", "a", "b")
		w.mem = w.mem.CrashClone(1, 100)
		old := w.node
		w.fs = slowDisk{w.mem}
		require.NoError(t, old.Stop())
		begin := time.Now()
		w.start()
		require.Greater(t, time.Since(begin), 10*time.Minute)
		require.Equal(t, []string{"a", "b"}, w.consume("large", 0, 2))
		w.stop()
	})
}

// Controllers wait for each other, however late the others are started. A broker gives up after some time, so that the operator notices.
func TestWhoWaitsForTheControllers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{controllerOnly, controllerOnly, controllerOnly, brokerOnly})
		defer c.close()
		c.each((*clusterNode).stop)
		begin := time.Now()
		require.ErrorContains(t, c.nodes[4].start(), "no majority of the controllers could be reached")
		require.Equal(t, time.Minute, time.Since(begin))
		c.nodes[4].node = nil
		c.each(func(n *clusterNode) error {
			time.Sleep(time.Duration(n.id) * 2 * time.Minute) // the first waits for longer than a broker would
			return n.start()
		})
		c.createTopic("t", 1, 1)
	})
}
