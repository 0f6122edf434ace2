package cluster

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
	"github.com/kbroker/kbroker/internal/takeover/repair"
)

const readyToMove = "nothing stands in the way"

// stopAllOfKafka completes the handover of split nodes.
func (c *handoverCluster) stopAllOfKafka() {
	c.expectCommand(0, "takeover controllers --no-wait")
	for id := int32(1); id <= 3; id++ {
		c.stopKafka(id)
	}
	c.awaitStatus("done")
}

func (c *handoverCluster) restartKafka(id int32) {
	c.await("the directory is free", func() bool { return c.lock(id) })
	c.startVoter(id)
	c.kafka.Elect(id)
	time.Sleep(5 * time.Second)
}

func TestRemediesThatTheCheckOfAMoveNames(t *testing.T) {
	withRecordsUnderKafka(t, []string{combined, combined, combined, brokerOnly}, func(c *handoverCluster) {
		m := c.terminal()
		c.expectCommand(0, "takeover controllers --cancel")
		awaitASettledCluster(c, m)
		changeTopicsBeforeAMove(c, m)
		repairBeforeAMove(c, m)
		correctTheFileOfANode(c, m)
		removeAKafkaBrokerThatIsDown(c, m)
		startAKafkaBrokerAsItIs(c)
		nameTheClusterOfANewBroker(c)
		m.typeIn([]typedLine{
			{"takeover status --wait 10m", 0, "compare the replicas, then replace the controllers"},
			{"kbroker takeover repair", 0, "all replicas agree"}, {"kbroker takeover controllers… --no-wait", 0, "approved"},
		}...)
		c.stopAllOfKafka()
	}, "log.cleaner.backoff.ms=100")
}

func awaitASettledCluster(c *handoverCluster, m *terminal) {
	c.stopKafka(1)
	m.typeIn(typedLine{"takeover status", 1, "controller 1 does not follow the active one; start it if it is stopped"})
	c.restartKafka(1)
	require.NoError(c, c.nodes[4].stop())
	c.expectCommand(0, "reassign start state:0=1,2,3")
	c.assignToStopped("state", 1, 2, 3, 4)
	m.typeIn([]typedLine{
		{"takeover status", 1, "replicas are being reassigned"}, {"kbroker reassign status", 0, "state"},
		{"takeover check", 1, "wait until kbroker health passes"},
	}...)
	require.NoError(c, c.nodes[4].start())
	m.typeIn([]typedLine{{"kbroker health… --wait 1m", 0, ""}, {"takeover check", 0, readyToMove}}...)
}

func changeTopicsBeforeAMove(c *handoverCluster, m *terminal) {
	for _, remedy := range []string{"config alter topic events --set min.insync.replicas=2", "reassign start events:0=1,2,3,4"} {
		m.typeIn([]typedLine{
			{"config alter topic events --set min.insync.replicas=3", 0, ""},
			{"takeover check", 0, "add a replica, lower the setting, or accept the pause"}, {remedy, 0, ""},
		}...)
		require.NotContains(c, m.typeIn(typedLine{"takeover check", 0, readyToMove}), "needs every replica")
	}
	c.expectCommand(0, "config alter topic events --set compression.type=lz4") // The mock deletes only what it has decided.
	c.kafka.Commit(kraft.FromMetadata(&metadata.ConfigRecord{
		Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "events"}, Key: "compression.type", Value: new("brotli"),
	}))
	const remedy = "kafka-configs.sh --alter --topic events --delete-config compression.type"
	m.typeIn([]typedLine{
		{"takeover check", 1, remedy}, {remedy + " --bootstrap-server $BROKER", 0, ""}, {"takeover check", 0, readyToMove},
	}...)
}

func repairBeforeAMove(c *handoverCluster, m *terminal) {
	away := c.nodes[c.bite(3, 1)[2]]
	require.NoError(c, away.stop())
	c.expectCommand(1, "takeover repair --topic t", "try again when all replicas are in sync")
	require.NoError(c, away.start())
	c.awaitInSync()
	c.admin(func(ctx context.Context, a *kadm.Client) {
		require.NoError(c, a.CommitAllOffsets(ctx, repair.JournalGroup, kadm.Offsets{"t": {0: {Topic: "t", Metadata: "other"}}}))
	})
	m.typeIn([]typedLine{
		{"takeover repair", 1, "is not a repair"}, {"kbroker group delete… " + repair.JournalGroup, 0, ""},
		{"takeover check", 1, "run kbroker takeover repair before you replace a broker"}, {"takeover check --skip-audit", 0, readyToMove},
		{"takeover repair t", 2, "--topic names topics"}, {"takeover repair --topic t", 1, "t-0"},
		{"takeover controllers", 1, "shows what to do"}, {"kbroker takeover repair", 1, "--execute makes the repairs"},
		{"takeover repair --execute --save-dir $DIR/missing", 1, "--save-dir names another directory"},
		{"takeover repair --execute --save-dir $DIR", 0, "t-0: repaired"},
	}...)
}

// The check reads the real file system, so the terminal's directory stands in for that of broker 4.
func correctTheFileOfANode(c *handoverCluster, m *terminal) {
	const check = "takeover check --skip-audit --config $DIR/"

	right := fmt.Sprintf("process.roles=broker\nnode.id=4\ncontroller.quorum.voters=%s\ncontroller.listener.names=CONTROLLER\n"+
		"listeners=PLAINTEXT://%s:9092\nlog.dirs=%s\n", c.voters(), hostOf(4), m.dir)
	m.save("right", right)
	m.save("meta.properties", string(c.nodes[4].file("/data/meta.properties")))
	m.typeIn([]typedLine{{"takeover check $DIR/right", 2, "--config names a file"}, {check + "missing", 1, "name the file that Apache Kafka starts with"}}...)
	for setting, says := range map[string]string{
		"node.id=5":                        "name the right file with --config",
		"log.dirs=" + m.dir + "/elsewhere": "run the check on that node",
		"num.partitions=0":                 "change the setting before kbroker starts on that node",
		"listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT\ninter.broker.listener.name=PLAINTEXT": "with its environment, or change the setting",
	} {
		m.save("wrong", right+setting)
		m.typeIn(typedLine{check + "wrong", 1, says})
	}
	m.save("reporting", right+"metric.reporters=a.B")
	m.typeIn(typedLine{check + "reporting", 0, "scrape /metrics at http.listener"})
	c.nodes[1].restartWithLocalConsole("metric.reporters=a.B")
	require.Contains(c, (&world{T: c.T, net: c.net}).visitor().ask(http.StatusOK, "metrics", ""), "kbroker_")
	time.Sleep(time.Second)
	c.Setenv("KAFKA_LOG_DIRS", m.dir+"/elsewhere")
	refusal := m.typeIn(typedLine{check + "right", 1, "unset the variable KAFKA_LOG_DIRS, which replaces log.dirs of the file"})
	require.Contains(c, refusal, "unset the variable, unless it is meant as that setting")
	require.NoError(c, os.Unsetenv("KAFKA_LOG_DIRS"))
	require.NotContains(c, m.typeIn(typedLine{check + "right", 0, readyToMove}), "KAFKA_LOG_DIRS")
}

// The mock removes only a broker that it has registered, so the broker runs kbroker first.
func removeAKafkaBrokerThatIsDown(c *handoverCluster, m *terminal) {
	n := &clusterNode{c: c.cluster, id: 5, roles: brokerOnly, disk: memfs.New()}
	require.NoError(c, n.start())
	require.NoError(c, n.stop())
	b := c.kafka.Image().Broker(5)
	c.kafka.Commit(&kraft.RegisterBroker{BrokerID: 5, BrokerEpoch: b.Epoch, Fenced: true, Endpoints: []kraft.Endpoint{{Name: "PLAINTEXT", Host: hostOf(5), Port: 9092}}})
	time.Sleep(time.Second)
	m.typeIn([]typedLine{
		{"takeover controllers", 1, "run 'kbroker broker remove ID --force' for a broker that is down"}, {"broker remove 5 --force", 0, "removed"},
	}...)
}

func startAKafkaBrokerAsItIs(c *handoverCluster) {
	n := c.nodes[4]
	require.NoError(c, n.stop())
	c.leaveKafkaFiles(n)
	require.ErrorContains(c, split.Do(n.disk, &n.offlineOptions().Config.Node, "/controller", nil), "start kbroker on a broker as it is")
	require.NoError(c, n.start())
	c.awaitInSync()
}

func nameTheClusterOfANewBroker(c *handoverCluster) {
	n := c.nodes[4]
	require.NoError(c, n.stop())
	n.wipe("/data")
	c.kafka.HideClusterID()
	require.ErrorContains(c, n.startInVain(), "set CLUSTER_ID in its environment to the cluster.id in another node's meta.properties")
	_, id, _ := strings.Cut(string(c.nodes[1].file("/data/meta.properties")), "cluster.id=")
	fromEnv, _, err := config.Load(config.Options{Env: []string{"CLUSTER_ID=" + strings.Fields(id)[0]}})
	require.NoError(c, err)
	o, err := n.options()
	require.NoError(c, err)
	o.Config.Node.ClusterID = fromEnv.Node.ClusterID
	n.node, err = node.Start(c.Context(), o)
	require.NoError(c, err)
}

func TestRemediesForTheWayBackFromASplit(t *testing.T) {
	withRecordsUnderKafka(t, threeCombined, func(c *handoverCluster) {
		reopenASealedController(c)
		c.stopAllOfKafka()
		c.cluster.close()
		n := c.nodes[1]
		require.ErrorContains(c, split.Undo(n.disk, &n.offlineOptions().Config.Node), "the way back to Kafka is 'kbroker takeover export'")
		c.convertOffline(offline.Kbroker, offline.Export)
		c.convertOffline(offline.Kafka, offline.Import)
		c.each(func(n *clusterNode) error { return n.start() })
	})
}

// Controller 1 is sealed when it sees controller 2, which then fails and is given back to Kafka.
func reopenASealedController(c *handoverCluster) {
	const folder = "/controller/" + kraft.Folder

	disk := c.nodes[2].restartOnFaultyDisk()
	disk.SetHook(func(call faultfs.Call) error {
		if strings.HasPrefix(call.Path, folder+"/kbroker-handover") {
			time.Sleep(time.Second)
			return syscall.EIO
		}
		return nil
	})
	c.stopKafka(1)
	c.stopKafka(2)
	c.awaitStatus("1 sealed")
	c.restartKafka(2)
	disk.SetHook(nil)
	c.expectCommand(0, "takeover controllers --cancel", "controller 1 is closed to Apache Kafka: once kbroker has left its directory, delete "+kraft.Folder+"/quorum-state there")
	c.await("kbroker has left", func() bool { return c.lock(1) })
	require.NoError(c, c.nodes[1].disk.Remove(folder+"/quorum-state"))
	c.startVoter(1)
}

// A producer stands in for the previous registry.
func TestRemediesForChangesThatWaitForTheEndOfAMove(t *testing.T) {
	withRecordsUnderKafka(t, threeCombined, func(c *handoverCluster) {
		const post, hold = "POST /subjects/s/versions", "config alter topic state --set compaction.coordination.groups=g"

		r := c.nodes[1].registry()
		c.createCompactedSchemasTopic(3)
		require.Contains(c, r.want(http.StatusUnprocessableEntity, post, schemaRequest(1)), "Send changes to the previous registry until the takeover is complete")
		previous := c.client(kgo.DefaultProduceTopic(model.SchemasTopic))
		defer previous.Close()
		record := kgo.KeyStringRecord(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`, strings.Replace(schemaRequest(1), "{", `{"id":5,`, 1))
		require.NoError(c, previous.ProduceSync(c.Context(), record).FirstErr())
		c.expectCommand(1, hold, "finish the takeover first")
		c.expectCommand(1, eraseFromState+"3m", "run kbroker on every node, then kbroker feature upgrade")
		c.stopAllOfKafka()
		c.follow(r.want(http.StatusUnprocessableEntity, post, schemaRequest(2)), "feature upgrade")
		require.Equal(c, []int{5, 6}, []int{r.register("s", 1), r.register("s", 2)})
		c.expectCommand(0, hold)
		c.expectCommand(0, eraseFromState+"3m", "Receipt:")
	}, withRegistry, "schema.registry.auth.listener.name=PLAINTEXT")
}
