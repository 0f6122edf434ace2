package cluster

import (
	"io/fs"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
	"github.com/kbroker/kbroker/partition/seglog"
)

const interruptedSwap = "/data/orders-0/segments.plan"

func TestKafkaIsKeptOutAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, []string{brokerOnly, controllerOnly})
		defer c.close()
		n := c.nodes[1]
		c.createTopic("orders", 1, 1)
		c.writeOne("orders")
		n.kill(1, 0)
		require.True(t, offline.IsMarkedInUse(n.disk, "/data"))

		require.NoError(t, vfs.WriteFileAtomic(n.disk, interruptedSwap, []byte(`{"version":1}`)))
		require.Error(t, n.start("client.quota.callback.class=com.example.Quotas"))
		require.True(t, offline.IsMarkedInUse(n.disk, "/data"), "a start that fails has recovered nothing")

		require.NoError(t, n.start())
		require.NoError(t, n.stop())
		_, err := n.disk.Stat("/data/" + kraft.Folder + "/quorum-state")
		require.ErrorIs(t, err, fs.ErrNotExist)
	})
}

// The mark has the text of release 0.3.0, and a stray had a tier.
func TestCleanStopLeavesNothingThatStopsKafka(t *testing.T) {
	const (
		state = "/data/" + kraft.Folder + "/quorum-state"
		stray = "/data/gone-0.0123456789abcdef0123456789abcdef-stray/"
	)
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, []string{brokerOnly, controllerOnly})
		defer c.close()
		n, tierMark := c.nodes[1], stray+seglog.TierMark{LocalStart: 5}.FileName()
		n.kill(1, 0)
		require.NoError(t, vfs.WriteFileAtomic(n.disk, state, []byte(`{"kbrokerInUse":"kbroker has not stopped cleanly here, and Apache Kafka `+
			`could lose records of an interrupted compaction: start kbroker once more and stop it with SIGTERM. If it does not start, see `+
			`'The way back' in its manual"}`+"\n")))
		require.NoError(t, n.disk.MkdirAll(stray, 0o700))
		require.NoError(t, vfs.WriteFileAtomic(n.disk, tierMark, nil))
		require.NoError(t, n.start())
		require.NoError(t, n.stop())
		require.Empty(t, n.pathsIn(stray, ".log"))
		_, err := n.disk.Stat(state)
		require.ErrorIs(t, err, fs.ErrNotExist)
	})
}

func TestMarkOfACrashedBrokerDoesNoHarm(t *testing.T) {
	const folder = "/data/" + kraft.Folder

	followEach(t, map[string]func(*story){
		"other order of directories": func(s *story) {
			n := s.nodes[4]
			n.kill(1, 100)
			require.NoError(s, n.start("log.dirs=/more,/data"))
			require.NoError(s, n.stop())
			for _, path := range []string{folder, "/more/" + kraft.Folder} {
				_, err := n.disk.Stat(path)
				require.ErrorIs(s, err, fs.ErrNotExist)
			}
			require.NoError(s, n.start("log.dirs=/data,/more"))
		},
		"Kafka has refused to start": func(s *story) {
			n := s.nodes[4]
			n.kill(1, 100)
			require.NoError(s, vfs.WriteFileAtomic(n.disk, folder+"/"+kraft.SegmentName(0), nil))
			require.NoError(s, n.start())
			require.NoError(s, n.stop())
			_, err := n.disk.Stat(folder)
			require.ErrorIs(s, err, fs.ErrNotExist)
			require.NoError(s, n.start())
		},
		"it becomes a controller": func(s *story) {
			n := s.nodes[4]
			s.makeDynamic()
			s.useBootstrapServer()
			n.kill(1, 100)
			n.roles = combined
			require.NoError(s, n.start())
			require.NoError(s, n.stop())
			require.Equal(s, quorum.KeepOut, string(n.file(folder+"/quorum-state")))
			require.NoError(s, n.start())
		},
	})
}

func TestSplitIsNotUndoneAfterACrash(t *testing.T) {
	withHandover(t, []string{combined}, func(t *testing.T, c *handoverCluster) {
		n := c.nodes[1]
		c.createTopic("orders", 1, 1)
		c.write("orders", "a=1")
		c.expectCommand(0, "takeover check", "stop it and use kbroker takeover import")
		require.NoError(t, n.stop())
		c.stopKafka(1)
		o, err := n.options()
		require.NoError(t, err)
		require.NoError(t, vfs.WriteFileAtomic(n.disk, interruptedSwap, []byte(`{"version":1}`)))
		require.ErrorContains(t, split.Undo(n.disk, &o.Config.Node), "start kbroker on this node once more, and stop it with SIGTERM; it needs Kafka's controllers")
		require.Error(t, n.startInVain())
		c.restartKafka(1)
		require.NoError(t, n.start())
		require.NoError(t, n.stop())
		c.stopKafka(1)
		require.NoError(t, split.Undo(n.disk, &o.Config.Node))

		_, err = offline.Import(offline.Options{FS: n.disk, Config: o.Config})
		require.NoError(t, err)
		require.NoError(t, n.start())
		require.Equal(t, []string{"1"}, c.consume("orders", 1))
	})
}

// A broker that dies while it still runs Kafka has to be removed for the handover. It comes back with the only copy of a topic.
func TestKafkaBrokerThatMissedTheHandoverReturns(t *testing.T) {
	withHandover(t, []string{brokerOnly, brokerOnly, controllerOnly}, func(t *testing.T, c *handoverCluster) {
		dead := c.nodes[2]
		c.createTopic("solo", 1, 1)
		c.expectCommand(0, "reassign start solo:0=2")
		c.expectCommand(0, "topic create both --partitions 1 --replication-factor 2 --config cleanup.policy=compact")
		c.writeOne("solo")
		c.write("both", "a=1")
		require.NoError(t, dead.stop())
		b := c.kafka.Image().Broker(2)
		c.kafka.Commit(&kraft.RegisterBroker{BrokerID: 2, BrokerEpoch: b.Epoch, Fenced: true, LogDirs: b.LogDirs})
		c.leaveKafkaFiles(dead)
		require.NoError(t, dead.disk.Remove("/data/"+follow.ImageFile))
		require.NoError(t, dead.disk.RemoveAll("/data/"+string(logdir.Incarnations)))
		c.await("the registration", func() bool { return c.nodes[1].node.Parts().Metadata.Image().IsKafkaBroker(2) })

		c.expectCommand(1, "takeover controllers --no-wait", "kbroker broker remove ID --force")
		c.kafka.Commit(kraft.FromMetadata(&metadata.UnregisterBrokerRecord{ID: 2, Epoch: b.Epoch}))
		c.await("the removal", func() bool { return c.nodes[1].node.Parts().Metadata.Image().Broker(2) == nil })
		c.expectCommand(0, "takeover controllers --no-wait")
		c.stopKafka(3)
		require.NoError(t, c.nodes[3].start("metadata.log.dir=/data", "log.dirs=/unused"))
		c.awaitStatus("done")
		c.write("both", "b=2")

		require.NoError(t, dead.start())
		c.awaitInSync()
		require.True(t, handover.ClosedToKafka(dead.disk, "/data"))
		require.NoError(t, dead.stop())
		require.NoError(t, dead.start())
		c.awaitInSync()
		require.EqualValues(t, 1, c.writeOne("solo"))
		c.expectCommand(0, "audit --topic both", "4 records")
	})
}
