package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/node/recovery"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
)

func (n *clusterNode) offlineOptions() offline.Options {
	o, err := n.options()
	require.NoError(n.c, err)
	return offline.Options{FS: n.disk, Config: o.Config, From: []string{"/copies"}, OwnFiles: recovery.OwnFiles()}
}

// gatherCopies carries the controllers' copies to every stopped node.
func (c *cluster) gatherCopies(from offline.Owner) {
	for _, n := range c.nodes {
		if n.roles == brokerOnly {
			continue
		}
		_, err := offline.Save(n.offlineOptions(), from, "/copy")
		require.NoError(c, err)
		data, err := vfs.ReadFile(n.disk, "/copy")
		require.NoError(c, err)
		for _, to := range c.nodes {
			require.NoError(c, to.disk.MkdirAll("/copies", 0o700))
			require.NoError(c, vfs.WriteFile(to.disk, fmt.Sprint("/copies/", n.id), data))
		}
	}
}

func (c *cluster) convertOffline(from offline.Owner, convert func(offline.Options) (*offline.Result, error)) {
	c.gatherCopies(from)
	for _, n := range c.nodes {
		result, err := convert(n.offlineOptions())
		require.NoError(c, err)
		require.Equal(c, offline.Converted, result.Outcome)
	}
}

func TestClusterServesAfterExportAndImport(t *testing.T) {
	for _, dynamic := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, []string{combined, combined, controllerOnly, brokerOnly})
			defer c.close()
			if dynamic {
				c.makeDynamic()
			}
			c.createTopic("t", 1, 3)
			c.write("t", "a=1")
			c.each((*clusterNode).stop)

			c.convertOffline(offline.Kbroker, offline.Export)
			require.ErrorContains(t, c.nodes[1].start(), "data of Apache Kafka")
			c.convertOffline(offline.Kafka, offline.Import)

			c.each(func(n *clusterNode) error { return n.start() })
			c.awaitInSync()
			require.Equal(t, dynamic, len(c.activeController().node.Parts().Metadata.Image().Controllers()) == 3)
			c.write("t", "b=2")
			require.Equal(t, []string{"1", "2"}, c.consume("t", 2))
		})
	}
}
