package operations

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// newHalfLostCluster has a topic t whose partition 0 is on nodes 1 and 2 and whose partition 1 is on node 3 alone.
func newHalfLostCluster(t *testing.T) *harness.Cluster {
	c := harness.NewCluster(t, []string{harness.Combined, harness.BrokerOnly, harness.BrokerOnly}, "broker.session.timeout.ms=3600000", "offsets.topic.replication.factor=1",
		"authorizer.class.name="+config.StandardAuthorizer, "super.users=User:ANONYMOUS")
	cl := c.Client()
	defer cl.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	for name, replicas := range map[string][]int32{"t": {3}, "__consumer_offsets": {1}} {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1,
			Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}},
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}, {Partition: 1, Replicas: replicas}, {Partition: 2, Replicas: []int32{1}}}})
	}
	_, err := req.RequestWith(t.Context(), cl)
	require.NoError(t, err)
	(&harness.CompactedTopic{Cluster: c}).Assign(1, 2)
	time.Sleep(time.Second)
	c.Admin(func(ctx context.Context, a *kadm.Client) {
		require.NoError(t, a.CommitAllOffsets(ctx, "g", kadm.OffsetsList{{Topic: "t"}, {Topic: "t", Partition: 1}}.Offsets()))
	})
	c.AwaitInSync()
	return c
}

func TestAScriptCanTellThatAListIsIncomplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newHalfLostCluster(t)
		defer c.Close()
		c.ExpectCommand(0, "transaction list --json", "[]")
		c.ExpectCommand(0, "produce t --partition 0 --key-separator :")
		c.Nodes[3].Kill(1, 100)
		c.ExpectCommand(command.ExitIncomplete, "group list --json", `"group": "g"`, "the list may be incomplete")
		c.ExpectCommand(command.ExitIncomplete, "logdir list --json", "the list may be incomplete")
		c.ExpectCommand(command.ExitIncomplete, "transaction list --json", "null")
		c.ExpectCommand(0, "topic list", "at least ")
		c.ExpectCommand(0, "topic list --json", `"bytes": -1, "atLeast": { "bytes": `)
	})
}

func TestCommandsWhileABrokerIsDown(t *testing.T) {
	long.Test(t)
	for name, outage := range map[string]struct {
		finding string
		begin   func(c *harness.Cluster)
	}{
		"stopped":              {"broker-down", func(c *harness.Cluster) { require.NoError(c, c.Nodes[3].Stop()) }},
		"killed, still listed": {"broker-unreachable", func(c *harness.Cluster) { c.Nodes[3].Kill(1, 100) }},
		"silent, still listed": {"broker-unreachable", func(c *harness.Cluster) { c.Net.Cut(harness.HostOf(3), "client") }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newHalfLostCluster(t)
				defer c.Close()
				outage.begin(c)
				time.Sleep(time.Second)
				for _, tc := range []struct {
					line string
					code int
					want []string
				}{
					{"produce t --partition 0 --key-separator :", 0, nil},
					{"consume t --from-beginning --idle 20s", command.ExitFailed, []string{"hello", "cannot read t-1"}},
					{"consume t --until end", command.ExitFailed, []string{"hello", "cannot read t-1"}},
					{"consume t --until end --partition 0,2", 0, []string{"hello"}},
					{"topic list", 0, []string{"TOPIC"}},
					{"topic describe t --json", 0, []string{`"endOffset": 1`, `"endOffset": -1`, `"compact"`, "offsets of t-1 are missing"}},
					{"config alter topic t --set retention.ms=-1", 0, nil},
					{"config describe topic t", 0, []string{"retention.ms"}},
					{"client list", 0, []string{"kbroker-cli", "clients are missing: broker 3 "}},
					{"group list", 0, []string{"Empty"}},
					{"group describe g", 0, []string{"lag at least 1, unknown for 1 partition", "offsets of t-1 are missing"}},
					{"group describe g --json", 0, []string{"\"lag\": -1,\n    \"atLeast\": {\n      \"lag\": 1\n"}},
					{"group reset g --topic t:0 --to-latest --execute", 0, nil},
					{"group reset g --topic t --to-latest --execute", command.ExitFailed, []string{"topic t partition 1"}},
					{"compaction describe t", 0, []string{"t-0", "t-2", "t-1 are missing", "not known whether tombstones wait in t-1"}},
					{"audit --topic t", 0, []string{"2 records of 1 partition compared"}},
					{"group delete-offsets g --topic t:1", 0, []string{"t-1"}},
					{"acl create --allow-principal User:a --producer --topic t", 0, nil},
					{"user set a", 0, nil},
					{"quota set --user a producer_byte_rate=1000", 0, nil},
					{"acl list", 0, []string{"User:a"}},
					{"user list", 0, []string{"SCRAM"}},
					{"quota list", 0, []string{"producer_byte_rate"}},
					{"acl delete --principal User:a", 0, nil},
					{"user delete a", 0, nil},
					{"quota delete --user a", 0, nil},
					{"feature list", 0, []string{"kbroker.version"}},
					{"feature downgrade transaction.version=1 --dry-run", 0, nil},
					{"broker list", 0, []string{"controller 1", harness.HostOf(3)}},
					{"quorum describe", 0, []string{"leader"}},
					{"health", command.ExitFailed, []string{"2 of 3 brokers up, controller 1"}},
					{"logdir list", 0, []string{"/data", "missing: broker 3"}},
					{"transaction list", 0, nil},
					{"transaction hanging", 0, []string{"may be missing", "it is unknown whether there are hanging transactions"}},
					{"transaction hanging --json", command.ExitIncomplete, []string{"null"}},
					{"leader elect", 0, nil},
					{"balance", 0, []string{"a broker is down"}},
					{"reassign plan __consumer_offsets --replication-factor 2", 0, []string{"3 moves"}},
					{"reassign start t:2=2", 0, []string{"moved 1 partition"}},
					{"reassign start t:2=3", command.ExitFailed, []string{"broker 3 is"}},
					{"reassign status", 0, nil},
					{"reassign wait", 0, nil},
					{"reassign cancel --all", 0, nil},
					{"broker cordon 2 3", 0, []string{"cordoned broker 2", "cordoned broker 3"}},
					{"broker uncordon 2", 0, nil},
					{"config alter topic t --set cleanup.policy=delete", 0, nil},
					{"topic delete-records t:0 --all --execute", 0, nil},
					{"topic delete-records t --all --execute", command.ExitFailed, []string{"t-1: "}},
					{"group delete g", 0, nil},
					{"topic create u", 0, nil},
					{"topic delete u", 0, nil},
				} {
					code, output := c.CommandLine(tc.line)
					assert.Equal(t, tc.code, code, "%s\n%s", tc.line, output)
					for _, want := range tc.want {
						assert.Contains(t, output, want, tc.line)
					}
				}
				c.ExpectFinding(command.ExitFailed, outage.finding, "broker 3")
			})
		})
	}
}

// The group has committed nothing, and the record is written before the consumer is back.
func TestGroupConsumerWaitsWhileAllBrokersAreDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.Combined}, "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=3000")
		defer c.Close()
		c.Bootstrap = harness.HostOf(1)
		c.CreateTopic("t", 1, 1)
		var consumers sync.WaitGroup
		defer consumers.Wait()
		for flags, want := range map[string]string{"patient --timeout 5m": "value-after", "hasty --timeout 10s": "--timeout gives more"} {
			consumers.Go(func() {
				_, output := c.CommandLine("consume t --count 1 --idle 2m --group " + flags)
				assert.Contains(t, output, want)
			})
		}
		time.Sleep(10 * time.Second)
		require.NoError(t, c.Nodes[1].Stop())
		time.Sleep(90 * time.Second)
		require.NoError(t, c.Nodes[1].Start())
		c.AppendRecords("t", "k=value-after")
	})
}
