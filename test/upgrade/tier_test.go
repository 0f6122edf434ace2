//go:build upgrade

package upgrade

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/partition/seglog"
)

// The feature level keeps a release out of a cluster with tiered storage. This test leaves the level as the release wrote
// it, as in a directory that was copied elsewhere, so only the mark of the log stands in the way.
func TestReleaseRefusesALogThatIsPartlyInATier(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r *release) {
		if hasLevel3(r.binary) {
			t.Skip("this release has tiered storage")
		}
		c := start(t, r.binary, 1)
		n := c.Nodes()[0]
		_, err := c.admin().CreateTopic(t.Context(), 1, 1, nil, "t")
		require.NoError(t, err)
		c.write("t", 0, "a", "b")
		c.stop(n)
		dir := filepath.Join(n.LogDir(), "t-0")
		mark := seglog.TierMark{Tier: [16]byte{1}, LocalStart: 1, Generation: 2, End: 1}
		require.NoError(t, os.WriteFile(filepath.Join(dir, mark.FileName()), nil, 0o644))
		before := checksums(t, dir)

		c.start(r.binary, n)
		c.eventually(func(collect *assert.CollectT) {
			require.Contains(collect, n.Log(), mark.FileName()+" is not named like a segment")
			topics, err := c.admin().ListTopics(t.Context(), "t")
			require.NoError(collect, err)
			require.EqualValues(collect, -1, topics["t"].Partitions[0].Leader)
		})
		after := checksums(t, dir)
		for path, sum := range before {
			if filepath.Ext(path) == ".log" {
				require.Contains(t, after, path)
				require.Equal(t, sum, after[path], path)
			}
		}
	})
}
