package operations

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

func TestHandoverOfSplitNodesKeepsLeadersAndRules(t *testing.T) {
	harness.WithHandover(t, []string{harness.Combined, harness.Combined, harness.Combined}, func(t *testing.T, c *harness.HandoverCluster) {
		c.CreateTopic("t", 1, 3)
		l := c.ProduceEvery("t", 100*time.Millisecond)
		l.AwaitProgress(3)
		c.ExpectCommand(0, "takeover controllers --no-wait", "next: stop Apache Kafka's controller 1 (127.0.10.1:9093); the kbroker of that node takes its place")
		c.StopKafka(1)
		c.AwaitStatus("approved: controller 1 waiting, 2 kafka, 3 kafka")
		// Controller 1 proposes the seed, but its own log lacks these changes.
		c.Admin(func(ctx context.Context, a *kadm.Client) {
			_, err := a.CreateACLs(ctx, harness.ForApp(kadm.OpRead).Topics("t"))
			require.NoError(t, err)
			_, err = a.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "app", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
			require.NoError(t, err)
		})
		c.ExpectCommand(0, "quota set --user app producer_byte_rate=1000")
		before := c.Kafka.Image()
		c.StopKafka(2)
		c.AwaitStatus("moved: controller 1 kbroker, 2 kbroker, 3 kafka")
		c.ExpectCommand(1, "takeover controllers --cancel", "the way back is kbroker takeover export")
		c.StopKafka(3)
		c.ExpectCommand(0, "takeover controllers", "done: every controller runs kbroker")
		time.Sleep(12 * time.Second) // longer than a session
		for _, n := range c.Running() {
			img := n.Node.Parts().Broker.Image()
			require.Equal(t, metadata.OldestServedLevel, img.Feature(metadata.FeatureKbrokerVersion))
			require.Equal(t, before.Topic("t").Partitions[0].LeaderEpoch, img.Topic("t").Partitions[0].LeaderEpoch)
			require.Equal(t, before.Broker(n.ID).Epoch, img.Broker(n.ID).Epoch)
			require.GreaterOrEqual(t, img.NextProducerID(), max(1, before.NextProducerID()))
			require.Equal(t, []int{1, 1}, []int{img.ACLCount(), img.Quotas().Len()})
		}
		c.ExpectCommand(0, "user list", "app")
		l.End()
		c.RestartAll()
		c.ActiveController()
		require.Empty(t, split.ControllerDir(c.Nodes[1].Disk, "/data"))
		require.Positive(t, writeOne(c.KRaftCluster, "t"))
	}, "authorizer.class.name="+config.StandardAuthorizer, "super.users=User:ANONYMOUS")
}

func TestHandoverWhileABrokerIsAway(t *testing.T) {
	harness.WithHandover(t, []string{harness.BrokerOnly, harness.BrokerOnly, harness.BrokerOnly, harness.ControllerOnly}, func(t *testing.T, c *harness.HandoverCluster) {
		c.CreateTopic("t", 1, 3)
		writeOne(c.KRaftCluster, "t")
		c.ExpectCommand(0, "topic create table --replication-factor 3 --config cleanup.policy=compact")
		separate := []string{"metadata.log.dir=/data", "log.dirs=/unused"}
		away, controller := c.Nodes[2], c.Nodes[4]
		require.NoError(t, away.Stop())
		c.LeaveKafkaFiles(away)
		c.ExpectCommand(1, "takeover controllers --no-wait", "--skip-audit approves all the same")
		c.ExpectCommand(0, "takeover controllers --no-wait --skip-audit", "at once start kbroker with that node's original configuration")
		c.StopKafka(4)
		require.NoError(t, controller.Start(separate...))
		c.AwaitStatus("done")
		writeOne(c.KRaftCluster, "t")
		require.NoError(t, away.Start())
		c.AwaitInSync()
		require.True(t, handover.ClosedToKafka(away.Disk, "/data"))

		// Kafka's controller comes back from a backup. A starting broker waits for kbroker's.
		require.NoError(t, errors.Join(away.Stop(), controller.Stop()))
		c.StartVoter(4)
		c.Kafka.Elect(4)
		require.ErrorContains(t, away.Start("initial.broker.registration.timeout.ms=3000"), "no majority of the controllers")
		c.StopVoter[4]()
		require.NoError(t, controller.Start(separate...))
		require.NoError(t, away.Start())
		require.EqualValues(t, 2, writeOne(c.KRaftCluster, "t"))
	})
}

func TestHandoverRefusesAndCanBeWithdrawn(t *testing.T) {
	harness.WithHandover(t, []string{harness.Combined, harness.ControllerOnly, harness.Combined}, func(t *testing.T, c *harness.HandoverCluster) {
		c.Kafka.Commit(&kraft.RegisterBroker{BrokerID: 9, BrokerEpoch: 1000, Fenced: true})
		c.Await("the registration", func() bool { return c.Nodes[1].Node.Parts().Metadata.Image().Broker(9) != nil })
		c.ExpectCommand(1, "takeover controllers", "Apache Kafka is still registered as broker 9")
		c.Kafka.Commit(kraft.FromMetadata(&metadata.UnregisterBrokerRecord{ID: 9, Epoch: 1000}))
		c.StopKafka(2)
		c.AwaitStatus("controller 2 (127.0.10.2:9093) is down")
		require.ErrorContains(t, c.Nodes[2].Start(), "the handover of the controllers is not approved")

		c.ExpectCommand(0, "takeover controllers --no-wait --ignore-down", "start kbroker on controller 2")
		c.LeaveKafkaFiles(c.Nodes[2])
		require.ErrorContains(t, c.Nodes[2].Start("authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true"),
			"add User:ANONYMOUS to super.users")
		require.True(t, c.Lock(2))
		c.StartVoter(2)

		c.StopKafka(1)
		c.AwaitStatus("1 waiting")
		c.ExpectCommand(0, "takeover controllers --cancel", "withdrawn")
		c.Await("the directory is free", func() bool { return c.Lock(1) })
		c.StartVoter(1)
		for _, n := range c.Nodes {
			require.False(t, handover.ClosedToKafka(n.Disk, n.ControllerDir()), "handover.H4")
		}
	})
}

func TestHandoverPassesOverAControllerOnAnEmptyDirectory(t *testing.T) {
	harness.WithHandover(t, []string{harness.BrokerOnly, harness.ControllerOnly, harness.ControllerOnly, harness.ControllerOnly}, func(t *testing.T, c *harness.HandoverCluster) {
		c.ExpectCommand(0, "takeover controllers --no-wait")
		c.StopKafka(2)
		c.Nodes[2].Wipe("/data")
		wait := c.Nodes[2].Launch()
		c.Kafka.Elect(model.NoLeader) // the broker tries every address
		time.Sleep(3 * time.Second)
		c.Kafka.Elect(4)
		c.CreateTopic("t", 1, 1)
		c.AwaitStatus("approved: controller 2 down")
		c.StopKafka(3)
		c.StopKafka(4)
		waitForNext := c.Nodes[3].Launch()
		require.NoError(t, c.Nodes[4].Start())
		waitForNext()
		wait()
		c.AwaitStatus("done")
		require.EqualValues(t, 0, writeOne(c.KRaftCluster, "t"))
	})
}

// The whole cluster loses power after the approval, and only two nodes come back, with kbroker alone.
func TestHandoverCompletesWithoutAnyControllerOfKafka(t *testing.T) {
	harness.WithHandover(t, []string{harness.Combined, harness.Combined, harness.Combined}, func(t *testing.T, c *harness.HandoverCluster) {
		c.CreateTopic("t", 1, 3)
		writeOne(c.KRaftCluster, "t")
		c.Nodes[2].Kill(1, 0)
		c.StopKafka(2) // it misses the approval
		c.ExpectCommand(0, "takeover controllers --no-wait --ignore-down")
		for _, id := range []int32{1, 3} {
			c.Nodes[id].Kill(1, 0)
			time.Sleep(time.Second)
			c.StopKafka(id)
		}
		wait := c.Nodes[2].Launch()
		require.NoError(t, c.Nodes[1].Start())
		wait()
		require.NoError(t, c.Nodes[3].Start())
		c.AwaitStatus("done")
		require.EqualValues(t, 1, writeOne(c.KRaftCluster, "t"))
	})
}

// The first proposer dies at a sync of each step. The others finish without it, and it joins them later.
func TestHandoverSurvivesTheDeathOfASuccessor(t *testing.T) {
	long.Test(t)
	for _, syncs := range []int32{2, 3, 4, 5, 8, 9} {
		t.Run(fmt.Sprint("sync ", syncs), func(t *testing.T) {
			harness.WithHandover(t, []string{harness.BrokerOnly, harness.ControllerOnly, harness.ControllerOnly, harness.ControllerOnly}, func(t *testing.T, c *harness.HandoverCluster) {
				c.ExpectCommand(0, "takeover controllers --no-wait")
				c.StopKafka(2)
				c.CreateTopic("t", 1, 1)
				c.StopKafka(3)
				wait := c.Nodes[3].Launch()
				dieAtSync(c.Nodes[2], syncs)
				c.StopKafka(4)
				require.NoError(t, c.Nodes[4].Start())
				wait()
				c.CreateTopic("later", 1, 1)
				require.NoError(t, c.Nodes[2].Start())
				c.Await("the late controller follows", func() bool { return c.Nodes[2].Node.Parts().Quorum.Image().Topic("later") != nil })
				require.NoError(t, c.Nodes[3].Stop())
				require.EqualValues(t, 0, writeOne(c.KRaftCluster, "t")) // needs producer ids, and so the late controller's vote
			})
		})
	}
}

// dieAtSync starts a node that loses power before a file is synced for the given time.
func dieAtSync(n *harness.Node, count int32) {
	o, err := n.Options()
	require.NoError(n.Cluster, err)
	disk := faultfs.New(n.Disk, 1)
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
	_, err = node.Start(n.Cluster.Context(), o)
	require.ErrorIs(n.Cluster, err, io.ErrClosedPipe)
	n.Disk = n.Disk.CrashClone(1, 0)
}
