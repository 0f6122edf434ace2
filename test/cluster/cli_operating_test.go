package cluster

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/membership"
)

// expectCommand runs a command, checks its exit code and looks for texts in its output, whose columns it joins with one blank.
func (c *cluster) expectCommand(code int, line string, want ...string) string {
	c.Helper()
	got, output := c.commandLine(line)
	require.Equal(c, code, got, "%s\n%s", line, output)
	for _, w := range want {
		require.Contains(c, strings.Join(strings.Fields(output), " "), w, line)
	}
	time.Sleep(100 * time.Millisecond) // until every broker has seen a change
	return output
}

// operate runs a test on one combined node and further brokers.
func operate(t *testing.T, brokers int, test func(t *testing.T, c *cluster), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, append([]string{combined}, slices.Repeat([]string{brokerOnly}, brokers-1)...),
			append(settings, "replica.fetch.max.bytes=10000", "auto.leader.rebalance.enable=false", "transaction.state.log.num.partitions=1")...)
		defer c.close()
		test(t, c)
	})
}

// fillOnBrokers creates the topic t with all partitions on the same brokers, and writes 20 records of 10 kB to each.
func (c *cluster) fillOnBrokers(partitions int32, brokers string) {
	c.createTopic("t", partitions, 1)
	time.Sleep(time.Second)
	line := "reassign start"
	for p := range partitions {
		line += fmt.Sprintf(" t:%d=%s", p, brokers)
	}
	c.expectCommand(0, line)
	cl := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	for i := range 20 * partitions {
		require.NoError(c, cl.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Partition: i % partitions, Value: make([]byte, 10_000)}).FirstErr())
	}
}

// throttled reports whether any part of a throttle is set on the topic t or on a running broker.
func (c *cluster) throttled() bool {
	return strings.Contains(c.expectCommand(0, "topic describe t"), "throttled") || slices.ContainsFunc(c.running(), func(n *clusterNode) bool {
		rates := n.node.Parts().Settings.Current().Replication
		return min(rates.LeaderRate, rates.FollowerRate) < math.MaxInt64
	})
}

func TestReassignCommands(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		c.fillOnBrokers(2, "1")
		c.expectCommand(0, "reassign plan t --brokers 2,3 --replication-factor 2", "t-0 1 3,2", "t-1 1 2,3", "4 replicas")
		c.expectCommand(1, "reassign plan t --replication-factor 4", "no running broker is left")
		c.expectCommand(1, "reassign start t:0=2 t:1=9", "there is no broker 9")
		c.expectCommand(1, "reassign start t:7=2", "partition t-7 does not exist")
		c.expectCommand(0, "reassign start t:0=2 --dry-run", "1 move")
		c.expectCommand(0, "reassign status", "no partition is moving")

		c.expectCommand(0, "reassign start t:0=2 t:1=3 --throttle 2kB --detach", "about 3m2")
		time.Sleep(10 * time.Second)
		c.expectCommand(0, "reassign status", "t-0 2 2 1", "t-1 3 3 1", "197 KiB")
		c.expectCommand(0, "health", "2 moving")
		c.expectCommand(0, "reassign cancel t:0", "cancelled the move of t-0")
		c.expectCommand(0, "topic describe t", "follower.replication.throttled.replicas=1:3 ")
		require.EqualValues(t, 2000, c.nodes[1].node.Parts().Settings.Current().Replication.LeaderRate, "the other move keeps its throttle")
		begin := time.Now()
		c.expectCommand(0, "reassign wait --throttle 0", "moved 1 partition")
		require.Less(t, time.Since(begin), 20*time.Second)
		require.False(t, c.throttled())
		require.Equal(t, []int32{1, 3}, []int32{c.leader("t", 0).id, c.leader("t", 1).id})

		time.AfterFunc(5*time.Second, func() { c.commandLine("reassign cancel --all") })
		c.expectCommand(1, "reassign start t:0=2 --throttle 2kB", "t-0: the move was cancelled or replaced")
		c.expectCommand(0, "broker cordon 2")
		time.Sleep(3 * time.Second) // a heartbeat tells the controller
		c.expectCommand(1, "reassign start t:0=2", "Broker 2 takes no new replicas")
		require.False(t, c.throttled())
	})
}

func TestBalanceCommand(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		c.fillOnBrokers(3, "1,2")
		c.expectCommand(0, "balance", "3 - up 0 -> 2 0 -> 1", "2 replicas with 393 KiB to copy", "nothing was changed")
		begin := time.Now()
		c.expectCommand(0, "balance --execute --throttle 20kB --sample 0", "about 21s", "left to copy", "moved")
		require.InDelta(t, 22, time.Since(begin).Seconds(), 6, "the moves keep to the throttle")
		require.False(t, c.throttled())
		c.expectCommand(0, "broker list", "controller 1", ".1:9092 - up 2 1", ".2:9092 - up 2 1", ".3:9092 - up 2 1")
		c.expectCommand(0, "balance", "no moves")
		c.expectCommand(0, "audit --topic t", "of 3 partitions compared")

		cl := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		time.AfterFunc(time.Second, func() { cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 40_000)}) })
		var p admin.Proposal
		require.NoError(t, json.Unmarshal([]byte(c.expectCommand(0, "balance --sample 4s --json")), &p))
		require.InEpsilon(t, 2*10_000, p.Brokers[0].Before.Rate+p.Brokers[1].Before.Rate+p.Brokers[2].Before.Rate, 0.05)
	})
}

func TestMovesKeepAPermanentThrottle(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		c.fillOnBrokers(1, "1")
		c.expectCommand(0, "config alter topic t --set leader.replication.throttled.replicas=*")
		c.expectCommand(0, "config alter broker 1 --set leader.replication.throttled.rate=777777")
		c.expectCommand(0, "reassign start t:0=2", "the brokers keep their")
		c.expectCommand(0, "reassign wait")
		require.NotContains(t, c.expectCommand(0, "topic describe t", "leader.replication.throttled.replicas=*"), "follower")
		require.EqualValues(t, 777777, c.nodes[1].node.Parts().Settings.Current().Replication.LeaderRate)
	})
}

// Dynamic keys: balancer.enable balancer.interval.ms balancer.max.moves balancer.throttled.rate balancer.tolerance.percent
func TestContinuousBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{brokerOnly, combined, brokerOnly}, "replica.fetch.max.bytes=10000")
		defer c.close()
		c.fillOnBrokers(6, "2")
		set := func(pairs ...string) {
			c.expectCommand(0, "config alter broker default --set balancer."+strings.Join(pairs, " --set balancer."))
			time.Sleep(4 * time.Second)
		}
		set("interval.ms=1000", "max.moves=1", "throttled.rate=20000")
		set("enable=true", "tolerance.percent=1000")
		c.expectCommand(0, "broker list", ".1:9092 - up 0 0", ".3:9092 - up 0 0")
		c.expectCommand(0, "broker cordon 1")
		set("tolerance.percent=10")
		c.expectCommand(0, "health", ", 1 moving")
		require.EqualValues(t, 20000, c.nodes[3].node.Parts().Settings.Current().Replication.FollowerRate)

		require.NoError(t, c.nodes[1].stop())
		time.Sleep(20 * time.Second)
		require.False(t, c.throttled(), "the next broker cleans up")
		c.expectCommand(0, "broker list", ".3:9092 - up 1 1") // and starts nothing while a broker is down

		set("throttled.rate=1000000", "max.moves=20")
		require.NoError(t, c.nodes[1].start())
		c.expectCommand(0, "broker uncordon 1")
		time.Sleep(10 * time.Second)
		c.expectCommand(0, "broker list", ".1:9092 - up 2 2", ".2:9092 - up 2 2", ".3:9092 - up 2 2")
		require.False(t, c.throttled())
	})
}

func TestDrainAndRemoveCommands(t *testing.T) {
	operate(t, 4, func(t *testing.T, c *cluster) {
		c.fillOnBrokers(2, "3,4")
		c.expectCommand(1, "broker drain 1,2,3,4", "no running broker is left")
		c.expectCommand(0, "broker drain 3 --dry-run", "2 moves")
		require.NotContains(t, c.expectCommand(0, "logdir list"), "cordoned")
		c.expectCommand(1, "broker remove 3", "still has replicas (2)")
		c.expectCommand(0, "broker drain 3", "moved 2 partitions", "broker 3 is empty")
		c.expectCommand(0, "logdir list --broker 3", "cordoned 0")
		c.expectCommand(0, "balance --sample 0", "3 - cordoned 0 0")
		c.expectCommand(1, "broker remove 3", "is running")
		require.NoError(t, c.nodes[3].stop())
		c.expectCommand(0, "broker remove 3", "removed broker 3")
		c.expectCommand(0, "health", "3 of 3 brokers up")

		c.expectCommand(0, "topic alter t --config min.insync.replicas=2")
		c.nodes[4].kill(1, 100)
		time.Sleep(12 * time.Second)
		c.expectCommand(1, "health", "broker 4 is down", "2 under-replicated: t-0, t-1", "2 below min.insync.replicas")
		c.expectCommand(0, "broker remove 4 --force")
		c.expectCommand(1, "health", "broker 4 was removed but still has replicas")
		c.expectCommand(0, "broker drain 4", "moved 2 partitions")
		c.expectCommand(0, "health", "2 of 2 brokers up")
		c.expectCommand(0, "logdir describe t", "1 /data t 0 197 KiB", "1 /data t 1 197 KiB", "2 /data t 0 197 KiB", "2 /data t 1 197 KiB")
		require.False(t, c.throttled())

		c.nodes[3].disk = memfs.New()
		require.NoError(t, c.nodes[3].start())
		c.expectCommand(0, "health", "kbroker broker uncordon 3")
		c.expectCommand(0, "broker uncordon 3")
		c.expectCommand(0, "logdir list --broker 3", "online")
	})
}

func TestReplacedDiskEndsWithAnAllClear(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		c.fillOnBrokers(5, "2,3")
		require.NoError(t, c.nodes[2].stop())
		c.expectCommand(0, "leader elect", "is down or not in sync")
		core, logs := observer.New(zap.InfoLevel)
		c.log, c.nodes[2].disk = zap.New(core), memfs.New()
		require.NoError(t, c.nodes[2].start())
		c.expectCommand(0, "health --wait 1m")
		require.Equal(t, 3, logs.FilterMessageSnippet("partition is offline").Len())
		require.Equal(t, 1, logs.FilterMessageSnippet("more partitions are offline").FilterField(zap.Int64("count", 2)).Len())
		require.Equal(t, 1, logs.FilterMessage("all replicas on this broker are in sync").Len())
		c.expectCommand(0, "leader elect t:1,2", "elected a new leader for t-1, t-2")
		require.Equal(t, 1, logs.FilterMessageSnippet("became the leader").FilterField(zap.String("partitions", "t-1, t-2")).Len())
		require.NoError(t, c.nodes[3].stop())
		c.expectCommand(1, "health")
		require.NotZero(t, logs.FilterMessage("the ISR of partitions shrank").Len())
	})
}

func TestQuorumCommandsAndLoneVoterWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newQuorum(t, 1)
		defer c.close()
		c.enter(2)
		core, logs := observer.New(zap.WarnLevel)
		c.log = zap.New(core)
		c.enter(3)
		time.Sleep(membership.LoneVoterGrace + time.Second)
		require.Equal(t, 1, logs.FilterField(zap.String("run", "kbroker quorum add 2 3")).Len())
		c.expectCommand(0, "health", "warning quorum controller 1 is the only voter")
		c.expectCommand(0, "quorum describe", "1 leader", "2 observer", "kbroker quorum add 2 3")
		c.expectCommand(1, "quorum add 4", "no controller 4")
		c.expectCommand(0, "quorum add 2 3")
		c.awaitVoters(1, 2, 3)
		require.NotContains(t, c.expectCommand(0, "health", "3 voters"), "warning")
		require.Empty(t, membership.StandbysOfLoneVoter(c.nodes[3].node.Parts().Metadata.Image()))

		c.nodes[1].kill(1, 100) // the active controller
		c.expectCommand(0, "quorum describe", "1 follower")
		time.Sleep(12 * time.Second)
		c.expectCommand(1, "health", "voter 1 does not answer")
		c.expectCommand(0, "broker remove 1", "still a voter")
		c.expectCommand(0, "quorum remove 1")
		c.expectCommand(0, "health", "a quorum of two voters")

		c.nodes[2].kill(1, 100)
		time.Sleep(5 * time.Second)
		c.expectCommand(1, "health --timeout 10s", "no active controller answers", "broker 2 does not answer")
		c.expectCommand(0, "broker list --timeout 10s", "controller unknown", "unreachable")
	})
}

// writeOrphanTransaction appends a transactional record to partition 0 that no coordinator knows of.
func (c *cluster) writeOrphanTransaction(topic string) { c.writeOrphanTransactionAt(topic, time.Now()) }

func (c *cluster) writeOrphanTransactionAt(topic string, at time.Time) {
	cl := c.client(kgo.MaxVersions(kversion.V3_6_0()))
	defer cl.Close()
	now := at.UnixMilli()
	batch := kmsg.RecordBatch{Magic: 2, Attributes: 0x10, FirstTimestamp: now, MaxTimestamp: now, ProducerID: 4711, NumRecords: 1, Records: (&kmsg.Record{Length: 6}).AppendTo(nil)}
	raw := batch.AppendTo(nil)
	batch.Length, batch.CRC = int32(len(raw)-12), int32(crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks = ptr("orphan"), -1
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}}}}
	resp, err := req.RequestWith(c.Context(), cl.Broker(int(c.leader(topic, 0).id)))
	require.NoError(c, err)
	require.Zero(c, resp.Topics[0].Partitions[0].ErrorCode)
}

func TestTransactionCommands(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		c.fillOnBrokers(1, "2")
		c.writeOrphanTransaction("t")
		cl := c.client(kgo.TransactionalID("billing"))
		defer cl.Close()
		require.NoError(t, cl.BeginTransaction())
		require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		c.expectCommand(0, "transaction list --state ongoing", "billing Ongoing")
		c.expectCommand(1, "transaction describe billing other", "t:0", "other does not exist")
		c.expectCommand(0, "transaction hanging", "no hanging transactions")
		require.NotContains(t, c.expectCommand(0, "transaction hanging --older-than 0 --json", `"startOffset": 20`), `"startOffset": 21`)
		c.expectCommand(1, "transaction abort --topic t --partition 0 --start-offset 21", "does not hang")
		c.expectCommand(1, "transaction abort --topic t --partition 0 --start-offset 19", "no open transaction")
		c.expectCommand(0, "transaction abort --topic t --partition 0 --start-offset 20", "producer 4711")
		c.expectCommand(0, "transaction abort billing")
		c.expectCommand(1, "transaction abort billing", "no ongoing transaction")
		require.Error(t, cl.EndTransaction(t.Context(), kgo.TryCommit))
		stable, err := kadm.NewClient(cl).ListCommittedOffsets(t.Context(), "t")
		require.NoError(t, err)
		require.EqualValues(t, 24, stable["t"][0].Offset)
	}, "transaction.partition.verification.enable=false")
}

func TestDeletionAndLogDirCommands(t *testing.T) {
	operate(t, 3, func(t *testing.T, c *cluster) {
		c.fillOnBrokers(2, "1")
		c.expectCommand(1, "logdir move t --broker 1 --to /other", "has the log directory /other")
		c.expectCommand(0, "logdir move t --broker 1 --to /more/", "t-0, t-1")
		time.Sleep(5 * time.Second)
		c.expectCommand(0, "logdir list --broker 1", "/data online 0", "/more online 2")

		c.expectCommand(0, "topic delete-records t --all", "t 0 0 20 t 1 0 20", "nothing was changed")
		c.expectCommand(1, "topic delete-records t --before-offset 21 --execute", "beyond the end")
		c.expectCommand(0, "topic delete-records t --before-datetime 1969-12-31T23:59:59.999Z --execute", "t 0 0 0 t 1 0 0")
		c.expectCommand(0, "topic delete-records t:1 --before-offset 5 --execute")
		c.expectCommand(0, "topic delete-records t --before-datetime 2001-01-01", "t 0 0 20 t 1 5 20")

		c.expectCommand(0, "group reset g --topic t --to-earliest --execute")
		c.expectCommand(0, "group delete-offsets g --topic t:0", "deleted the offsets of t-0")
		c.expectCommand(0, "group describe g", "lag 15")
		c.expectCommand(1, "group delete-offsets other --topic t", "group other does not exist")
		require.NotContains(t, c.expectCommand(0, "compaction describe", "not shown: 3 partitions"), "__consumer_offsets")
	}, "log.dirs=/data,/more")
}
