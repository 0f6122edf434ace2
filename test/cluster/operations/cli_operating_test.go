package operations

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/moves"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/membership"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestBalanceCommand(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.FillOnBrokers(3, "1,2")
		c.ExpectCommand(0, "balance", "3 - up 0 -> 2 0 -> 1", "2 replicas with 393 KiB to copy", "nothing was changed")
		begin := time.Now()
		c.ExpectCommand(0, "balance --execute --throttle 20kB --sample 0", "about 21s", "left to copy", "moved")
		require.InDelta(t, 22, time.Since(begin).Seconds(), 6, "the moves keep to the throttle")
		require.False(t, c.Throttled())
		c.ExpectCommand(0, "broker list", "controller 1", ".1:9092 - up 2 1", ".2:9092 - up 2 1", ".3:9092 - up 2 1")
		c.ExpectCommand(0, "balance", "no moves")
		c.ExpectCommand(0, "audit --topic t", "of 3 partitions compared")

		cl := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		time.AfterFunc(time.Second, func() { cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 40_000)}) })
		var p moves.Proposal
		require.NoError(t, json.Unmarshal([]byte(c.ExpectCommand(0, "balance --sample 4s --json")), &p))
		require.InEpsilon(t, 2*10_000, p.Brokers[0].Before.Rate+p.Brokers[1].Before.Rate+p.Brokers[2].Before.Rate, 0.05)
	})
}

func TestMovesKeepAPermanentThrottle(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.FillOnBrokers(1, "1")
		c.ExpectCommand(0, "config alter topic t --set leader.replication.throttled.replicas=*")
		c.ExpectCommand(0, "config alter broker 1 --set leader.replication.throttled.rate=777777")
		c.ExpectCommand(0, "reassign start t:0=2", "the brokers keep their")
		c.ExpectCommand(0, "reassign wait")
		require.NotContains(t, c.ExpectCommand(0, "topic describe t", "leader.replication.throttled.replicas=*"), "follower")
		require.EqualValues(t, 777777, c.Nodes[1].Node.Parts().Settings.Current().Replication.LeaderRate)
	})
}

// Dynamic keys: balancer.enable balancer.interval.ms balancer.max.moves balancer.throttled.rate balancer.tolerance.percent
func TestContinuousBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.BrokerOnly, harness.Combined, harness.BrokerOnly}, "replica.fetch.max.bytes=10000")
		defer c.Close()
		c.FillOnBrokers(6, "2")
		set := func(pairs ...string) {
			c.ExpectCommand(0, "config alter broker default --set balancer."+strings.Join(pairs, " --set balancer."))
			time.Sleep(4 * time.Second)
		}
		set("interval.ms=1000", "max.moves=1", "throttled.rate=20000")
		set("enable=true", "tolerance.percent=1000")
		c.ExpectCommand(0, "broker list", ".1:9092 - up 0 0", ".3:9092 - up 0 0")
		c.ExpectCommand(0, "broker cordon 1")
		set("tolerance.percent=10")
		c.ExpectCommand(0, "health", ", 1 moving")
		require.EqualValues(t, 20000, c.Nodes[3].Node.Parts().Settings.Current().Replication.FollowerRate)

		require.NoError(t, c.Nodes[1].Stop())
		time.Sleep(20 * time.Second)
		require.False(t, c.Throttled(), "the next broker cleans up")
		c.ExpectCommand(0, "broker list", ".3:9092 - up 1 1") // and starts nothing while a broker is down

		set("throttled.rate=1000000", "max.moves=20")
		require.NoError(t, c.Nodes[1].Start())
		c.ExpectCommand(0, "broker uncordon 1")
		time.Sleep(10 * time.Second)
		c.ExpectCommand(0, "broker list", ".1:9092 - up 2 2", ".2:9092 - up 2 2", ".3:9092 - up 2 2")
		require.False(t, c.Throttled())
	})
}

func TestDrainAndRemoveCommands(t *testing.T) {
	harness.Operate(t, 4, func(t *testing.T, c *harness.Cluster) {
		c.FillOnBrokers(2, "3,4")
		c.ExpectCommand(1, "broker drain 1,2,3,4", "no running broker is left")
		c.ExpectCommand(0, "broker drain 3 --dry-run", "2 moves")
		require.NotContains(t, c.ExpectCommand(0, "logdir list"), "cordoned")
		c.ExpectCommand(1, "broker remove 3", "still has replicas (2)")
		c.ExpectCommand(0, "broker drain 3", "moved 2 partitions", "broker 3 is empty")
		c.ExpectCommand(0, "logdir list --broker 3", "cordoned 0")
		c.ExpectCommand(0, "balance --sample 0", "3 - cordoned 0 0")
		c.ExpectCommand(1, "broker remove 3", "is running")
		require.NoError(t, c.Nodes[3].Stop())
		c.ExpectCommand(0, "broker remove 3", "removed broker 3")
		c.ExpectCommand(0, "health", "3 of 3 brokers up")

		c.ExpectCommand(0, "topic alter t --config min.insync.replicas=2")
		c.Nodes[4].Kill(1, 100)
		time.Sleep(12 * time.Second)
		c.ExpectFinding(1, "broker-down", "broker 4")
		c.ExpectFinding(1, "partitions-under-replicated", "t-0, t-1")
		c.ExpectFinding(1, "partitions-under-min-isr", "t-0, t-1")
		c.ExpectCommand(0, "broker remove 4 --force")
		c.ExpectFinding(1, "broker-removed-with-replicas", "broker 4")
		c.ExpectCommand(0, "broker drain 4", "moved 2 partitions")
		c.ExpectCommand(0, "health", "2 of 2 brokers up")
		c.ExpectCommand(0, "logdir describe t", "1 /data t 0 197 KiB", "1 /data t 1 197 KiB", "2 /data t 0 197 KiB", "2 /data t 1 197 KiB")
		require.False(t, c.Throttled())

		c.Nodes[3].Disk = memfs.New()
		require.NoError(t, c.Nodes[3].Start())
		c.ExpectFinding(0, "broker-cordoned", "kbroker broker uncordon 3")
		c.ExpectCommand(0, "broker uncordon 3")
		c.ExpectCommand(0, "logdir list --broker 3", "online")
	})
}

func TestReplacedDiskEndsWithAnAllClear(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.FillOnBrokers(5, "2,3")
		require.NoError(t, c.Nodes[2].Stop())
		c.ExpectCommand(0, "leader elect", "is down or not in sync")
		core, logs := observer.New(zap.InfoLevel)
		c.AlsoLogTo(core)
		c.Nodes[2].Disk = memfs.New()
		require.NoError(t, c.Nodes[2].Start())
		c.ExpectCommand(0, "health --wait 1m")
		require.Equal(t, 3, logs.FilterMessageSnippet("partition is offline").Len())
		require.Equal(t, 1, logs.FilterMessageSnippet("more partitions are offline").FilterField(zap.Int64("count", 2)).Len())
		require.Equal(t, 1, logs.FilterMessage("all replicas on this broker are in sync").Len())
		c.ExpectCommand(0, "leader elect t:1,2", "elected a new leader for t-1, t-2")
		require.Equal(t, 1, logs.FilterMessageSnippet("became the leader").FilterField(zap.String("partitions", "t-1, t-2")).Len())
		require.NoError(t, c.Nodes[3].Stop())
		c.ExpectCommand(1, "health")
		require.NotZero(t, logs.FilterMessage("the ISR of partitions shrank").Len())
	})
}

func TestQuorumCommandsAndLoneVoterWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewQuorum(t, 1)
		defer c.Close()
		c.Enter(2)
		core, logs := observer.New(zap.WarnLevel)
		c.AlsoLogTo(core)
		c.Enter(3)
		time.Sleep(membership.LoneVoterGrace + time.Second)
		require.Equal(t, 1, logs.FilterField(zap.String("run", "kbroker quorum add 2 3")).Len())
		c.ExpectFinding(0, "quorum-not-redundant", "controller 1")
		c.ExpectCommand(0, "quorum describe", "1 leader", "2 observer", "kbroker quorum add 2 3")
		c.ExpectCommand(1, "quorum add 4", "no controller 4")
		c.ExpectCommand(0, "quorum add 2 3")
		c.AwaitVoters(1, 2, 3)
		c.ExpectCommand(0, "health", "3 voters")
		require.Empty(t, c.Findings())
		require.Empty(t, membership.StandbysOfLoneVoter(c.Nodes[3].Node.Parts().Metadata.Image()))

		c.Nodes[1].Kill(1, 100) // the active controller
		c.ExpectCommand(0, "quorum describe", "1 follower")
		time.Sleep(12 * time.Second)
		c.ExpectFinding(1, "voter-down", "voter 1")
		c.ExpectCommand(0, "broker remove 1", "still a voter")
		c.ExpectCommand(0, "quorum remove 1")
		c.ExpectFinding(0, "quorum-not-redundant", "two voters")

		c.Nodes[2].Kill(1, 100)
		time.Sleep(5 * time.Second)
		health := c.ExpectHealth(1, "--timeout 10s")
		require.NoError(t, health.Check("quorum-unavailable", admin.ErrNoController.Error()))
		require.NoError(t, health.Check("broker-unreachable", "broker 2"))
		c.ExpectCommand(0, "broker list --timeout 10s", "controller unknown", "unreachable")
	})
}

func TestTransactionCommands(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.FillOnBrokers(1, "2")
		c.WriteOrphanTransaction("t")
		cl := c.Client(kgo.TransactionalID("billing"))
		defer cl.Close()
		require.NoError(t, cl.BeginTransaction())
		require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		c.ExpectCommand(0, "transaction list --state ongoing", "billing Ongoing")
		c.ExpectCommand(1, "transaction describe billing other", "t:0", "other does not exist")
		c.ExpectCommand(0, "transaction hanging", "no hanging transactions")
		require.NotContains(t, c.ExpectCommand(0, "transaction hanging --older-than 0 --json", `"startOffset": 20`), `"startOffset": 21`)
		c.ExpectCommand(1, "transaction abort --topic t --partition 0 --start-offset 21", "does not hang")
		c.ExpectCommand(1, "transaction abort --topic t --partition 0 --start-offset 19", "no open transaction")
		c.ExpectCommand(0, "transaction abort --topic t --partition 0 --start-offset 20", "producer 4711")
		c.ExpectCommand(0, "transaction abort billing")
		c.ExpectCommand(1, "transaction abort billing", "no ongoing transaction")
		require.Error(t, cl.EndTransaction(t.Context(), kgo.TryCommit))
		stable, err := kadm.NewClient(cl).ListCommittedOffsets(t.Context(), "t")
		require.NoError(t, err)
		require.EqualValues(t, 24, stable["t"][0].Offset)
	}, "transaction.partition.verification.enable=false")
}

func TestDeletionAndLogDirCommands(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.FillOnBrokers(2, "1")
		c.ExpectCommand(1, "logdir move t --broker 1 --to /other", "has the log directory /other")
		c.ExpectCommand(0, "logdir move t --broker 1 --to /more/", "t-0, t-1")
		time.Sleep(5 * time.Second)
		c.ExpectCommand(0, "logdir list --broker 1", "/data online 0", "/more online 2")

		c.ExpectCommand(0, "topic delete-records t --all", "t 0 0 20 t 1 0 20", "nothing was changed")
		c.ExpectCommand(1, "topic delete-records t --before-offset 21 --execute", "beyond the end")
		c.ExpectCommand(0, "topic delete-records t --before-datetime 1969-12-31T23:59:59.999Z --execute", "t 0 0 0 t 1 0 0")
		c.ExpectCommand(0, "topic delete-records t:1 --before-offset 5 --execute")
		c.ExpectCommand(0, "topic delete-records t --before-datetime 2001-01-01", "t 0 0 20 t 1 5 20")

		c.ExpectCommand(0, "group reset g --topic t --to-earliest --execute")
		c.ExpectCommand(0, "group delete-offsets g --topic t:0", "deleted the offsets of t-0")
		c.ExpectCommand(0, "group describe g", "lag 35")
		c.ExpectCommand(1, "group delete-offsets other --topic t", "group other does not exist")
		require.NotContains(t, c.ExpectCommand(0, "compaction describe", "not shown: 3 partitions"), "__consumer_offsets")
	}, "log.dirs=/data,/more")
}
