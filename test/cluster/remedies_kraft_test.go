package cluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
	"github.com/kbroker/kbroker/internal/takeover/kraft/kraftest"
)

func TestRemediesForRefusedStartsUnderKafka(t *testing.T) {
	withRecordsUnderKafka(t, []string{brokerOnly, brokerOnly, brokerOnly, controllerOnly}, func(c *handoverCluster) {
		removeWhatOnlyKafkaServes(c)
		repairOrDropADirectoryOfKafka(c)
		acceptShorterMetadata(c)
		approveTheHandoverAgain(c)
	})
}

func removeWhatOnlyKafkaServes(c *handoverCluster) {
	n, awaitWarning := c.nodes[1], c.watchLog()
	require.NoError(c, n.stop())
	require.ErrorContains(c, n.start("client.quota.callback.class=a.B"), "remove them once no client depends on them")
	require.NoError(c, n.start())

	c.createTopic("tiered", 1, 3)
	c.kafka.Commit(kraft.FromMetadata(&metadata.ConfigRecord{
		Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "tiered"}, Key: "remote.storage.enable", Value: new("true"),
	}))
	awaitWarning("this broker will not start again while it is there")
	require.NoError(c, n.stop())
	require.ErrorContains(c, n.start(), "create a topic without remote.storage.enable, copy the records there with kbroker copy, and delete this one")
	c.expectCommand(0, "topic delete tiered") // It has no records, and only Kafka could copy them.
	require.NoError(c, n.start())
}

// Kafka has run last on each of the two brokers, and a file is where their second directory should be.
func repairOrDropADirectoryOfKafka(c *handoverCluster) {
	const both = "log.dirs=/data,/more"

	for id, remedy := range map[int32]func(*clusterNode) error{
		2: func(n *clusterNode) error { return errors.Join(n.disk.Remove("/more"), n.start(both)) },
		3: func(n *clusterNode) error { return n.start() },
	} {
		n := c.nodes[id]
		c.awaitInSync()
		require.NoError(c, n.stop())
		b := c.kafka.Image().Broker(id)
		c.kafka.Commit(&kraft.RegisterBroker{BrokerID: id, BrokerEpoch: b.Epoch, Fenced: b.Fenced, LogDirs: b.LogDirs})
		c.leaveKafkaFiles(n)
		require.NoError(c, vfs.WriteFileAtomic(n.disk, "/more", nil))
		require.ErrorContains(c, n.start(both), "repair /more, or take it out for good")
		require.NoError(c, remedy(n))
	}
}

// Broker 1 has a longer metadata log than the controllers, as after their restore.
func acceptShorterMetadata(c *handoverCluster) {
	n := c.nodes[1]
	c.awaitInSync()
	require.NoError(c, n.stop())
	longer := kraftest.New(c.decider.node.Parts().Disks.ClusterID())
	defer longer.Close()
	for i := range c.kafka.Image().Offset() + 100 {
		longer.Commit(kraft.FromMetadata(&metadata.ConfigRecord{
			Resource: metadata.ConfigResource{Type: metadata.ResourceBroker}, Key: "log.retention.ms", Value: new(fmt.Sprint(1e9 + i)),
		}))
	}
	require.NoError(c, errors.Join(n.disk.RemoveAll("/data/"+follow.ImageFile), longer.WriteDir(n.disk, "/data/"+kraft.Folder)))
	require.ErrorContains(c, n.startInVain(), "to accept that, remove "+follow.ImageFile+" and "+kraft.Folder+" from /data")
	require.NoError(c, errors.Join(n.disk.RemoveAll("/data/"+follow.ImageFile), n.disk.RemoveAll("/data/"+kraft.Folder)))
	require.NoError(c, n.start())
}

func approveTheHandoverAgain(c *handoverCluster) {
	n := c.nodes[4]
	c.awaitInSync()
	c.expectCommand(0, "takeover controllers --cancel")
	c.stopKafka(4)
	err := n.start()
	require.ErrorContains(c, err, "start Apache Kafka's controller again")
	require.True(c, c.lock(4))
	c.startVoter(4)
	c.kafka.Elect(4)
	c.expectCommand(0, "takeover controllers --no-wait")
	c.stopKafka(4)
	require.NoError(c, n.start())
}
