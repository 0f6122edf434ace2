package cluster

import (
	"encoding/hex"
	"math/rand/v2"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/tier/manifest"
)

func TestAKeySummaryLeavesTheStoreWithItsObject(t *testing.T) {
	withCompactedTier(t, 1, "local.retention.ms=1", func(c *cluster) {
		noise := make([]byte, manifest.MinSummarizedBytes)
		rand.NewChaCha8([32]byte{}).Read(noise)
		summarized := func() (ids []manifest.ID) {
			for _, key := range c.bucket.Keys(manifest.Prefix(c.storedManifest("t").Partition)) {
				if id, ok := manifest.ParseSummaryName(path.Base(key)); ok {
					ids = append(ids, id)
				}
			}
			return ids
		}
		c.putAndWait(15*time.Second, "large="+hex.EncodeToString(noise), "a=1")
		first := c.storedManifest("t").Objects[0].ID
		require.Equal(c, []manifest.ID{first}, summarized())

		c.putAndWait(time.Minute, "a=2")
		second := c.storedManifest("t").Objects[0].ID
		require.NotEqual(c, first, second)
		require.Equal(c, []manifest.ID{second}, summarized())
	})
}
