package cluster

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// Broker 4 runs on the real file system, because the configuration looks for its data there. It has the only copy of a round.
func TestRemediesForDataThatBitnamisVariablesLeaveBehind(t *testing.T) {
	t.Chdir(t.TempDir())
	runStoryOn(t, withOneBroker, func(t *testing.T, s *story) {
		const chosen = "KAFKA_CFG_LOG_DIRS=bitnami"

		n := s.nodes[4]
		restartWith := func(env ...string) {
			cfg, _, err := config.Load(config.Options{Env: env})
			require.NoError(t, err)
			require.NoError(t, n.startOn(vfs.OS{}, "log.dirs="+cfg.Node.LogDirs[0], "remote.log.cache.dir="+t.TempDir()))
			s.check()
		}
		stopAndGetRefused := func() {
			require.NoError(t, n.stop())
			_, _, err := config.Load(config.Options{Env: []string{chosen}})
			require.ErrorContains(t, err, "choose bitnami, but this node's data is in ./kbroker-data: move it there, or set KAFKA_LOG_DIRS")
		}
		require.NoError(t, n.stop())
		restartWith()
		keepOnlyOnBroker4(s)
		stopAndGetRefused()
		restartWith(chosen, "KAFKA_LOG_DIRS=./kbroker-data")
		stopAndGetRefused()
		require.NoError(t, os.Rename("kbroker-data", "bitnami"))
		restartWith(chosen)
	})
}
