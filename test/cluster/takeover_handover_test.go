package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
)

// handoverCluster has brokers that run kbroker, and controllers of Kafka that hold their directories' locks.
type handoverCluster struct {
	*kraftCluster
	locks map[int32]*logdir.Dir
}

func withHandover(t *testing.T, roles []string, test func(t *testing.T, c *handoverCluster), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		settings = append(settings, "log.flush.interval.messages=1")
		c := &handoverCluster{kraftCluster: newKRaftCluster(t, roles, settings...), locks: map[int32]*logdir.Dir{}}
		defer c.close()
		for id := range c.stopVoter {
			n := c.nodes[id]
			if c.leaveKafkaFiles(n); n.roles == combined {
				o, err := n.options()
				require.NoError(t, err)
				require.NoError(t, split.Do(n.disk, &o.Config.Node, n.controllerDir(), nil))
				require.NoError(t, n.start())
			}
			require.True(t, c.lock(id))
		}
		defer func() {
			for _, lock := range c.locks {
				lock.Release()
			}
		}()
		test(t, c)
	})
}

func (n *clusterNode) controllerDir() string {
	if n.roles == combined {
		return "/controller"
	}
	return "/data"
}

func (c *handoverCluster) lock(id int32) bool {
	lock, err := logdir.Hold(c.nodes[id].disk, c.nodes[id].controllerDir())
	if err == nil {
		c.locks[id] = lock
	}
	return err == nil
}

// stopKafka ends a controller of Kafka. The others elect the one with the highest id if they are a majority.
func (c *handoverCluster) stopKafka(id int32) {
	lock, leader := c.locks[id], model.NoLeader
	if delete(c.locks, id); len(c.locks) > len(c.stopVoter)/2 {
		for other := range c.locks {
			leader = max(leader, other)
		}
	}
	c.stopVoter[id]()
	c.kafka.Elect(leader)
	time.Sleep(50 * time.Millisecond) // requests in flight are decided before the files are final
	require.NoError(c, c.kafka.WriteDir(c.nodes[id].disk, c.nodes[id].controllerDir()+"/"+kraft.Folder))
	lock.Release()
}

// launch starts a node in the background. Its field node may be used once wait has returned.
func (n *clusterNode) launch() (wait func()) {
	started := make(chan error, 1)
	go func() { started <- n.start() }()
	return func() { require.NoError(n.c, <-started) }
}

func (c *handoverCluster) awaitStatus(text string) {
	c.Helper()
	var out string
	for range 60 {
		if _, out = c.commandLine("takeover controllers --no-wait"); strings.Contains(out, text) {
			return
		}
		time.Sleep(500 * time.Millisecond)
	}
	require.Contains(c, out, text)
}

func (c *handoverCluster) restartAll() {
	c.each((*clusterNode).stop)
	c.each(func(n *clusterNode) error { return n.start() })
}

func TestHandoverOfSplitNodesKeepsLeadersAndRules(t *testing.T) {
	withHandover(t, []string{combined, combined, combined}, func(t *testing.T, c *handoverCluster) {
		c.createTopic("t", 1, 3)
		l := c.produceEvery("t", 100*time.Millisecond)
		l.awaitProgress(3)
		c.expectCommand(0, "takeover controllers --no-wait", "next: stop Apache Kafka's controller 1 (127.0.10.1:9093); the kbroker of that node takes its place")
		c.stopKafka(1)
		c.awaitStatus("approved: controller 1 waiting, 2 kafka, 3 kafka")
		// Controller 1 proposes the seed, but its own log lacks these changes.
		c.admin(func(ctx context.Context, a *kadm.Client) {
			_, err := a.CreateACLs(ctx, forApp(kadm.OpRead).Topics("t"))
			require.NoError(t, err)
			_, err = a.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "app", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
			require.NoError(t, err)
		})
		c.expectCommand(0, "quota set --user app producer_byte_rate=1000")
		before := c.kafka.Image()
		c.stopKafka(2)
		c.awaitStatus("moved: controller 1 kbroker, 2 kbroker, 3 kafka")
		c.expectCommand(1, "takeover controllers --cancel", "the way back is kbroker takeover export")
		c.stopKafka(3)
		c.expectCommand(0, "takeover controllers", "done: every controller runs kbroker")
		time.Sleep(12 * time.Second) // longer than a session
		for _, n := range c.running() {
			img := n.node.Parts().Broker.Image()
			require.Equal(t, metadata.LevelSecurity, img.Feature(metadata.FeatureKbrokerVersion))
			require.Equal(t, before.Topic("t").Partitions[0].LeaderEpoch, img.Topic("t").Partitions[0].LeaderEpoch)
			require.Equal(t, before.Broker(n.id).Epoch, img.Broker(n.id).Epoch)
			require.GreaterOrEqual(t, img.NextProducerID(), max(1, before.NextProducerID()))
			require.Equal(t, []int{1, 1}, []int{img.ACLCount(), img.Quotas().Len()})
		}
		c.expectCommand(0, "user list", "app")
		l.end()
		c.restartAll()
		c.activeController()
		require.Empty(t, split.ControllerDir(c.nodes[1].disk, "/data"))
		require.Positive(t, c.writeOne("t"))
	}, "authorizer.class.name="+config.StandardAuthorizer, "super.users=User:ANONYMOUS")
}

func TestHandoverWhileABrokerIsAway(t *testing.T) {
	withHandover(t, []string{brokerOnly, brokerOnly, brokerOnly, controllerOnly}, func(t *testing.T, c *handoverCluster) {
		c.createTopic("t", 1, 3)
		c.writeOne("t")
		c.expectCommand(0, "topic create table --replication-factor 3 --config cleanup.policy=compact")
		separate := []string{"metadata.log.dir=/data", "log.dirs=/unused"}
		away, controller := c.nodes[2], c.nodes[4]
		require.NoError(t, away.stop())
		c.leaveKafkaFiles(away)
		c.expectCommand(1, "takeover controllers --no-wait", "--skip-audit approves all the same")
		c.expectCommand(0, "takeover controllers --no-wait --skip-audit", "at once start kbroker with that node's original configuration")
		c.stopKafka(4)
		require.NoError(t, controller.start(separate...))
		c.awaitStatus("done")
		c.writeOne("t")
		require.NoError(t, away.start())
		c.awaitInSync()
		require.True(t, handover.ClosedToKafka(away.disk, "/data"))

		// Kafka's controller comes back from a backup. A starting broker waits for kbroker's.
		require.NoError(t, errors.Join(away.stop(), controller.stop()))
		c.startVoter(4)
		c.kafka.Elect(4)
		require.ErrorContains(t, away.start("initial.broker.registration.timeout.ms=3000"), "no majority of the controllers")
		c.stopVoter[4]()
		require.NoError(t, controller.start(separate...))
		require.NoError(t, away.start())
		require.EqualValues(t, 2, c.writeOne("t"))
	})
}

func TestHandoverRefusesAndCanBeWithdrawn(t *testing.T) {
	withHandover(t, []string{combined, controllerOnly, combined}, func(t *testing.T, c *handoverCluster) {
		c.kafka.Commit(&kraft.RegisterBroker{BrokerID: 9, BrokerEpoch: 1000, Fenced: true})
		c.await("the registration", func() bool { return c.nodes[1].node.Parts().Metadata.Image().Broker(9) != nil })
		c.expectCommand(1, "takeover controllers", "Apache Kafka is still registered as broker 9")
		c.kafka.Commit(kraft.FromMetadata(&metadata.UnregisterBrokerRecord{ID: 9, Epoch: 1000}))
		c.stopKafka(2)
		c.awaitStatus("controller 2 (127.0.10.2:9093) is down")
		require.ErrorContains(t, c.nodes[2].start(), "the handover of the controllers is not approved")

		c.expectCommand(0, "takeover controllers --no-wait --ignore-down", "start kbroker on controller 2")
		c.leaveKafkaFiles(c.nodes[2])
		require.ErrorContains(t, c.nodes[2].start("authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true"),
			"add User:ANONYMOUS to super.users")
		require.True(t, c.lock(2))
		c.startVoter(2)

		c.stopKafka(1)
		c.awaitStatus("1 waiting")
		c.expectCommand(0, "takeover controllers --cancel", "withdrawn")
		c.await("the directory is free", func() bool { return c.lock(1) })
		c.startVoter(1)
		for _, n := range c.nodes {
			require.False(t, handover.ClosedToKafka(n.disk, n.controllerDir()), "handover.H4")
		}
	})
}

func TestHandoverPassesOverAControllerOnAnEmptyDirectory(t *testing.T) {
	withHandover(t, []string{brokerOnly, controllerOnly, controllerOnly, controllerOnly}, func(t *testing.T, c *handoverCluster) {
		c.expectCommand(0, "takeover controllers --no-wait")
		c.stopKafka(2)
		c.nodes[2].wipe("/data")
		wait := c.nodes[2].launch()
		c.kafka.Elect(model.NoLeader) // the broker tries every address
		time.Sleep(3 * time.Second)
		c.kafka.Elect(4)
		c.createTopic("t", 1, 1)
		c.awaitStatus("approved: controller 2 down")
		c.stopKafka(3)
		c.stopKafka(4)
		waitForNext := c.nodes[3].launch()
		require.NoError(t, c.nodes[4].start())
		waitForNext()
		wait()
		c.awaitStatus("done")
		require.EqualValues(t, 0, c.writeOne("t"))
	})
}

func TestHandoverOfASingleSplitNodeAndItsExport(t *testing.T) {
	withHandover(t, []string{combined}, func(t *testing.T, c *handoverCluster) {
		n := c.nodes[1]
		c.expectCommand(0, "takeover controllers --no-wait")
		c.stopKafka(1)
		c.awaitStatus("done")
		c.createTopic("t", 1, 1)
		require.NoError(t, n.stop())
		o, err := n.options()
		require.NoError(t, err)
		_, err = offline.Export(offline.Options{FS: n.disk, Config: o.Config})
		require.NoError(t, err)
		exported, err := kraft.ReadDir(n.disk, "/data/"+kraft.Folder, "cluster", 0)
		require.NoError(t, err)
		require.NotNil(t, exported.Image().Topic("t"))
		require.False(t, handover.Approved(exported.Image()))
	})
}

// The whole cluster loses power after the approval, and only two nodes come back, with kbroker alone.
func TestHandoverCompletesWithoutAnyControllerOfKafka(t *testing.T) {
	withHandover(t, []string{combined, combined, combined}, func(t *testing.T, c *handoverCluster) {
		c.createTopic("t", 1, 3)
		c.writeOne("t")
		c.nodes[2].kill(1, 0)
		c.stopKafka(2) // it misses the approval
		c.expectCommand(0, "takeover controllers --no-wait --ignore-down")
		for _, id := range []int32{1, 3} {
			c.nodes[id].kill(1, 0)
			time.Sleep(time.Second)
			c.stopKafka(id)
		}
		wait := c.nodes[2].launch()
		require.NoError(t, c.nodes[1].start())
		wait()
		require.NoError(t, c.nodes[3].start())
		c.awaitStatus("done")
		require.EqualValues(t, 1, c.writeOne("t"))
	})
}

// The first proposer dies at a sync of each step. The others finish without it, and it joins them later.
func TestHandoverSurvivesTheDeathOfASuccessor(t *testing.T) {
	for _, syncs := range []int32{2, 3, 4, 5, 8, 9} {
		t.Run(fmt.Sprint("sync ", syncs), func(t *testing.T) {
			withHandover(t, []string{brokerOnly, controllerOnly, controllerOnly, controllerOnly}, func(t *testing.T, c *handoverCluster) {
				c.expectCommand(0, "takeover controllers --no-wait")
				c.stopKafka(2)
				c.createTopic("t", 1, 1)
				c.stopKafka(3)
				wait := c.nodes[3].launch()
				c.nodes[2].dieAtSync(syncs)
				c.stopKafka(4)
				require.NoError(t, c.nodes[4].start())
				wait()
				c.createTopic("later", 1, 1)
				require.NoError(t, c.nodes[2].start())
				c.await("the late controller follows", func() bool { return c.nodes[2].node.Parts().Quorum.Image().Topic("later") != nil })
				require.NoError(t, c.nodes[3].stop())
				require.EqualValues(t, 0, c.writeOne("t")) // needs producer ids, and so the late controller's vote
			})
		})
	}
}

// dieAtSync starts a node that loses power before a file is synced for the given time.
func (n *clusterNode) dieAtSync(count int32) {
	o, err := n.options()
	require.NoError(n.c, err)
	disk := faultfs.New(n.disk, 1)
	var syncs atomic.Int32
	disk.SetHook(func(call faultfs.Call) error {
		if call.Op == faultfs.OpSync {
			syncs.Add(1)
		}
		if syncs.Load() >= count {
			return io.ErrClosedPipe
		}
		return nil
	})
	o.FS = disk
	_, err = node.Start(n.c.Context(), o)
	require.ErrorIs(n.c, err, io.ErrClosedPipe)
	n.disk = n.disk.CrashClone(1, 0)
}
