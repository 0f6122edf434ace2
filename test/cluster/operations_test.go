package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestReassignCommands(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.FillOnBrokers(2, "1")
		c.ExpectCommand(0, "reassign plan t --brokers 2,3 --replication-factor 2", "t-0 1 3,2", "t-1 1 2,3", "4 replicas")
		c.ExpectCommand(1, "reassign plan t --replication-factor 4", "no running broker is left")
		c.ExpectCommand(1, "reassign start t:0=2 t:1=9", "there is no broker 9")
		c.ExpectCommand(1, "reassign start t:7=2", "partition t-7 does not exist")
		c.ExpectCommand(0, "reassign start t:0=2 --dry-run", "1 move")
		c.ExpectCommand(0, "reassign status", "no partition is moving")

		c.ExpectCommand(0, "reassign start t:0=2 t:1=3 --throttle 2kB --detach", "about 3m2")
		time.Sleep(10 * time.Second)
		c.ExpectCommand(0, "reassign status", "t-0 2 2 1", "t-1 3 3 1", "197 KiB")
		c.ExpectCommand(0, "health", "2 moving")
		c.ExpectCommand(0, "reassign cancel t:0", "cancelled the move of t-0")
		c.ExpectCommand(0, "topic describe t", "follower.replication.throttled.replicas=1:3 ")
		require.EqualValues(t, 2000, c.Nodes[1].Node.Parts().Settings.Current().Replication.LeaderRate, "the other move keeps its throttle")
		begin := time.Now()
		c.ExpectCommand(0, "reassign wait --throttle 0", "moved 1 partition")
		require.Less(t, time.Since(begin), 20*time.Second)
		require.False(t, c.Throttled())
		require.Equal(t, []int32{1, 3}, []int32{c.Leader("t", 0).ID, c.Leader("t", 1).ID})

		time.AfterFunc(5*time.Second, func() { c.CommandLine("reassign cancel --all") })
		c.ExpectCommand(1, "reassign start t:0=2 --throttle 2kB", "t-0: the move was cancelled or replaced")
		c.ExpectCommand(0, "broker cordon 2")
		time.Sleep(3 * time.Second) // a heartbeat tells the controller
		c.ExpectCommand(1, "reassign start t:0=2", "Broker 2 takes no new replicas")
		require.False(t, c.Throttled())
	})
}

// A controller whose machine is gone for good is replaced by another one.
func TestDeadControllerIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewQuorum(t, 3, "min.insync.replicas=2")
		defer c.Close()
		c.CreateTopic("t", 1, 3)
		l := c.ProduceTo("t")
		l.AwaitProgress(1) // its client knows the first nodes
		remove := c.Nodes[3].RemoveRequest()
		c.Nodes[3].Kill(1, 50)
		c.Enter(4)
		c.AddVoter(4)
		require.NoError(t, c.Demand(remove))
		c.AwaitVoters(1, 2, 4)
		l.AwaitProgress(20)
		l.End()
		delete(c.Nodes, 3)
	})
}

func TestBackupOfTheDisksIsRecoveredAtOtherAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original := harness.NewSite(t, true, harness.ThreeCombined)
		defer original.StopAll()
		original.StopAll()

		restored := original.Restore(1)
		defer restored.StopAll()
		restored.RecoverAll()
		restored.AwaitVoters(3)
		cl := restored.Client(kgo.ConsumeTopics("t"))
		defer cl.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for read := 0; read < 30; { // NewSite has written 30 records.
			fetches := cl.PollFetches(ctx)
			require.NoError(t, fetches.Err())
			read += fetches.NumRecords()
		}
	})
}
