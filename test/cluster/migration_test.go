package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestClusterServesAfterExportAndImport(t *testing.T) {
	for _, dynamic := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := harness.NewCluster(t, []string{harness.Combined, harness.Combined, harness.ControllerOnly, harness.BrokerOnly})
			defer c.Close()
			if dynamic {
				c.MakeDynamic()
			}
			c.CreateTopic("t", 1, 3)
			c.Write("t", "a=1")
			c.Each((*harness.Node).Stop)

			c.ConvertOffline(offline.Kbroker, offline.Export)
			require.ErrorContains(t, c.Nodes[1].Start(), "data of Apache Kafka")
			c.ConvertOffline(offline.Kafka, offline.Import)

			c.Each(func(n *harness.Node) error { return n.Start() })
			c.AwaitInSync()
			require.Equal(t, dynamic, len(c.ActiveController().Node.Parts().Metadata.Image().Controllers()) == 3)
			c.Write("t", "b=2")
			require.Equal(t, []string{"1", "2"}, c.Consume("t", 2))
		})
	}
}

func TestHandoverOfASingleSplitNodeAndItsExport(t *testing.T) {
	harness.WithHandover(t, []string{harness.Combined}, func(t *testing.T, c *harness.HandoverCluster) {
		n := c.Nodes[1]
		c.ExpectCommand(0, "takeover controllers --no-wait")
		c.StopKafka(1)
		c.AwaitStatus("done")
		c.CreateTopic("t", 1, 1)
		require.NoError(t, n.Stop())
		o, err := n.Options()
		require.NoError(t, err)
		_, err = offline.Export(offline.Options{FS: n.Disk, Config: o.Config})
		require.NoError(t, err)
		exported, err := kraft.ReadDir(n.Disk, "/data/"+kraft.Folder, "cluster", 0)
		require.NoError(t, err)
		require.NotNil(t, exported.Image().Topic("t"))
		require.False(t, handover.Approved(exported.Image()))
	})
}

func TestMirrorKeepsOffsetsAndTakesWritesAfterPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		network.SetDefaultDelay(time.Millisecond)
		source := harness.NewClusterOnNetwork(t, network, 11, 1)
		defer source.Close()
		target := harness.NewClusterOnNetwork(t, network, 1, 1)
		defer target.Close()
		source.CreateTopic("t", 1, 1)
		source.AppendRecords("t", "a=1", "b=2")
		source.CommitOffset("g", "t", 1)

		target.ExpectCommand(0, "mirror create prod --from-bootstrap "+source.Bootstrap)
		target.ExpectCommand(0, "mirror wait prod --timeout 1m")
		target.ExpectCommand(0, "mirror promote prod")
		target.AppendRecords("t", "c=3")
		require.Equal(t, []string{"0 a=1", "1 b=2", "2 c=3"}, target.CommittedRecords("t"))
		require.EqualValues(t, 1, target.CommittedOffset("g", "t").At)
	})
}
