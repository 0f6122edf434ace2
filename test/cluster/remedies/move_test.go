package remedies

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
	"github.com/kbroker/kbroker/test/internal/harness"
)

const readyToMove = "nothing stands in the way"

// stopAllOfKafka completes the handover of split nodes.
func stopAllOfKafka(c *harness.HandoverCluster) {
	c.ExpectCommand(0, "takeover controllers --no-wait")
	for id := int32(1); id <= 3; id++ {
		c.StopKafka(id)
	}
	c.AwaitStatus("done")
}

func TestRemediesThatTheCheckOfAMoveNames(t *testing.T) {
	withRecordsUnderKafka(t, []string{harness.Combined, harness.Combined, harness.Combined, harness.BrokerOnly}, func(c *harness.HandoverCluster) {
		m := c.Terminal()
		c.ExpectCommand(0, "takeover controllers --cancel")
		awaitASettledCluster(c, m)
		changeTopicsBeforeAMove(c, m)
		repairBeforeAMove(c, m)
		correctTheFileOfANode(c, m)
		removeAKafkaBrokerThatIsDown(c, m)
		startAKafkaBrokerAsItIs(c)
		nameTheClusterOfANewBroker(c)
		m.TypeIn([]harness.TypedLine{
			{Line: "takeover status --wait 10m", Code: 0, Says: "compare the replicas, then replace the controllers"},
			{Line: "kbroker takeover repair", Code: 0, Says: "all replicas agree"}, {Line: "kbroker takeover controllers… --no-wait", Code: 0, Says: "approved"},
		}...)
		stopAllOfKafka(c)
	}, "log.cleaner.backoff.ms=100")
}

func awaitASettledCluster(c *harness.HandoverCluster, m *harness.Terminal) {
	c.StopKafka(1)
	m.TypeIn(harness.TypedLine{Line: "takeover status", Code: 1, Says: "controller 1 does not follow the active one; start it if it is stopped"})
	c.RestartKafka(1)
	require.NoError(c, c.Nodes[4].Stop())
	c.ExpectCommand(0, "reassign start state:0=1,2,3")
	assignToStopped(c.Cluster, "state", 1, 2, 3, 4)
	m.TypeIn([]harness.TypedLine{
		{Line: "takeover status", Code: 1, Says: "replicas are being reassigned"}, {Line: "kbroker reassign status", Code: 0, Says: "state"},
		{Line: "takeover check", Code: 1, Says: "wait until kbroker health passes"},
	}...)
	require.NoError(c, c.Nodes[4].Start())
	m.TypeIn([]harness.TypedLine{{Line: "kbroker health… --wait 1m", Code: 0, Says: ""}, {Line: "takeover check", Code: 0, Says: readyToMove}}...)
}

func changeTopicsBeforeAMove(c *harness.HandoverCluster, m *harness.Terminal) {
	for _, remedy := range []string{"config alter topic events --set min.insync.replicas=2", "reassign start events:0=1,2,3,4"} {
		m.TypeIn([]harness.TypedLine{
			{Line: "config alter topic events --set min.insync.replicas=3", Code: 0, Says: ""},
			{Line: "takeover check", Code: 0, Says: "add a replica, lower the setting, or accept the pause"}, {Line: remedy, Code: 0, Says: ""},
		}...)
		require.NotContains(c, m.TypeIn(harness.TypedLine{Line: "takeover check", Code: 0, Says: readyToMove}), "needs every replica")
	}
	c.ExpectCommand(0, "config alter topic events --set compression.type=lz4") // The mock deletes only what it has decided.
	c.Kafka.Commit(kraft.FromMetadata(&metadata.ConfigRecord{
		Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "events"}, Key: "compression.type", Value: new("brotli"),
	}))
	const remedy = "kafka-configs.sh --alter --topic events --delete-config compression.type"
	m.TypeIn([]harness.TypedLine{
		{Line: "takeover check", Code: 1, Says: remedy}, {Line: remedy + " --bootstrap-server $BROKER", Code: 0, Says: ""}, {Line: "takeover check", Code: 0, Says: readyToMove},
	}...)
}

func repairBeforeAMove(c *harness.HandoverCluster, m *harness.Terminal) {
	away := c.Nodes[c.ReviveDeletedKey(3, 1)[2]]
	require.NoError(c, away.Stop())
	c.ExpectCommand(1, "takeover repair --topic t", "try again when all replicas are in sync")
	require.NoError(c, away.Start())
	c.AwaitInSync()
	c.Admin(func(ctx context.Context, a *kadm.Client) {
		require.NoError(c, a.CommitAllOffsets(ctx, repair.JournalGroup, kadm.Offsets{"t": {0: {Topic: "t", Metadata: "other"}}}))
	})
	m.TypeIn([]harness.TypedLine{
		{Line: "takeover repair", Code: 1, Says: "is not a repair"}, {Line: "kbroker group delete… " + repair.JournalGroup, Code: 0, Says: ""},
		{Line: "takeover check", Code: 1, Says: "run kbroker takeover repair before you replace a broker"}, {Line: "takeover check --skip-audit", Code: 0, Says: readyToMove},
		{Line: "takeover repair t", Code: 2, Says: "--topic names topics"}, {Line: "takeover repair --topic t", Code: 1, Says: "t-0"},
		{Line: "takeover controllers", Code: 1, Says: "shows what to do"}, {Line: "kbroker takeover repair", Code: 1, Says: "--execute makes the repairs"},
		{Line: "takeover repair --execute --save-dir $DIR/missing", Code: 1, Says: "--save-dir names another directory"},
		{Line: "takeover repair --execute --save-dir $DIR", Code: 0, Says: "t-0: repaired"},
	}...)
}

// The check reads the real file system, so the terminal's directory stands in for that of broker 4.
func correctTheFileOfANode(c *harness.HandoverCluster, m *harness.Terminal) {
	const check = "takeover check --skip-audit --config $DIR/"

	right := fmt.Sprintf("process.roles=broker\nnode.id=4\ncontroller.quorum.voters=%s\ncontroller.listener.names=CONTROLLER\n"+
		"listeners=PLAINTEXT://%s:9092\nlog.dirs=%s\n", c.Voters(), harness.HostOf(4), m.Dir)
	save(m, "right", right)
	save(m, "meta.properties", string(c.Nodes[4].File("/data/meta.properties")))
	m.TypeIn([]harness.TypedLine{{Line: "takeover check $DIR/right", Code: 2, Says: "--config names a file"}, {Line: check + "missing", Code: 1, Says: "name the file that Apache Kafka starts with"}}...)
	for setting, says := range map[string]string{
		"node.id=5":                        "name the right file with --config",
		"log.dirs=" + m.Dir + "/elsewhere": "run the check on that node",
		"num.partitions=0":                 "change the setting before kbroker starts on that node",
		"listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT\ninter.broker.listener.name=PLAINTEXT": "with its environment, or change the setting",
	} {
		save(m, "wrong", right+setting)
		m.TypeIn(harness.TypedLine{Line: check + "wrong", Code: 1, Says: says})
	}
	save(m, "reporting", right+"metric.reporters=a.B")
	m.TypeIn(harness.TypedLine{Line: check + "reporting", Code: 0, Says: "scrape /metrics at http.listener"})
	restartWithLocalConsole(c.Nodes[1], "metric.reporters=a.B")
	require.Contains(c, loggedIn((&harness.World{T: c.T, Net: c.Net}).Visitor()).Ask(http.StatusOK, "metrics", ""), "kbroker_")
	time.Sleep(time.Second)
	c.Setenv("KAFKA_LOG_DIRS", m.Dir+"/elsewhere")
	refusal := m.TypeIn(harness.TypedLine{Line: check + "right", Code: 1, Says: "unset the variable KAFKA_LOG_DIRS, which replaces log.dirs of the file"})
	require.Contains(c, refusal, "unset the variable, unless it is meant as that setting")
	require.NoError(c, os.Unsetenv("KAFKA_LOG_DIRS"))
	require.NotContains(c, m.TypeIn(harness.TypedLine{Line: check + "right", Code: 0, Says: readyToMove}), "KAFKA_LOG_DIRS")
}

// The mock removes only a broker that it has registered, so the broker runs kbroker first.
func removeAKafkaBrokerThatIsDown(c *harness.HandoverCluster, m *harness.Terminal) {
	n := &harness.Node{Cluster: c.Cluster, ID: 5, Roles: harness.BrokerOnly, Disk: memfs.New()}
	require.NoError(c, n.Start())
	require.NoError(c, n.Stop())
	b := c.Kafka.Image().Broker(5)
	c.Kafka.Commit(&kraft.RegisterBroker{BrokerID: 5, BrokerEpoch: b.Epoch, Fenced: true, Endpoints: []kraft.Endpoint{{Name: "PLAINTEXT", Host: harness.HostOf(5), Port: 9092}}})
	time.Sleep(time.Second)
	m.TypeIn([]harness.TypedLine{
		{Line: "takeover controllers", Code: 1, Says: "run 'kbroker broker remove ID --force' for a broker that is down"}, {Line: "broker remove 5 --force", Code: 0, Says: "removed"},
	}...)
}

func startAKafkaBrokerAsItIs(c *harness.HandoverCluster) {
	n := c.Nodes[4]
	require.NoError(c, n.Stop())
	c.LeaveKafkaFiles(n)
	require.ErrorContains(c, split.Do(n.Disk, &n.OfflineOptions().Config.Node, "/controller", nil), "start kbroker on a broker as it is")
	require.NoError(c, n.Start())
	c.AwaitInSync()
}

func nameTheClusterOfANewBroker(c *harness.HandoverCluster) {
	n := c.Nodes[4]
	require.NoError(c, n.Stop())
	n.Wipe("/data")
	c.Kafka.HideClusterID()
	require.ErrorContains(c, n.StartInVain(), "set CLUSTER_ID in its environment to the cluster.id in another node's meta.properties")
	_, id, _ := strings.Cut(string(c.Nodes[1].File("/data/meta.properties")), "cluster.id=")
	fromEnv, _, err := config.Load(config.Options{Env: []string{"CLUSTER_ID=" + strings.Fields(id)[0]}})
	require.NoError(c, err)
	o, err := n.Options()
	require.NoError(c, err)
	o.Config.Node.ClusterID = fromEnv.Node.ClusterID
	n.Node, err = node.Start(c.Context(), o)
	require.NoError(c, err)
}

func TestRemediesForTheWayBackFromASplit(t *testing.T) {
	withRecordsUnderKafka(t, harness.ThreeCombined, func(c *harness.HandoverCluster) {
		reopenASealedController(c)
		stopAllOfKafka(c)
		c.Cluster.Close()
		n := c.Nodes[1]
		require.ErrorContains(c, split.Undo(n.Disk, &n.OfflineOptions().Config.Node), "the way back to Kafka is 'kbroker takeover export'")
		c.ConvertOffline(offline.Kbroker, offline.Export)
		c.ConvertOffline(offline.Kafka, offline.Import)
		c.Each(func(n *harness.Node) error { return n.Start() })
	})
}

// Controller 1 is sealed when it sees controller 2, which then fails and is given back to Kafka.
func reopenASealedController(c *harness.HandoverCluster) {
	const folder = "/controller/" + kraft.Folder

	disk := restartOnFaultyDisk(c.Nodes[2])
	disk.SetHook(func(call faultfs.Call) error {
		if strings.HasPrefix(call.Path, folder+"/kbroker-handover") {
			time.Sleep(time.Second)
			return syscall.EIO
		}
		return nil
	})
	c.StopKafka(1)
	c.StopKafka(2)
	c.AwaitStatus("1 sealed")
	c.RestartKafka(2)
	disk.SetHook(nil)
	c.ExpectCommand(0, "takeover controllers --cancel", "controller 1 is closed to Apache Kafka: once kbroker has left its directory, delete "+kraft.Folder+"/quorum-state there")
	c.Await("kbroker has left", func() bool { return c.Lock(1) })
	require.NoError(c, c.Nodes[1].Disk.Remove(folder+"/quorum-state"))
	c.StartVoter(1)
}

// A producer stands in for the previous registry.
func TestRemediesForChangesThatWaitForTheEndOfAMove(t *testing.T) {
	withRecordsUnderKafka(t, harness.ThreeCombined, func(c *harness.HandoverCluster) {
		const post, hold = "POST /subjects/s/versions", "config alter topic state --set compaction.coordination.groups=g"

		r := c.Nodes[1].Registry()
		c.CreateCompactedSchemasTopic(3)
		require.Contains(c, r.Want(http.StatusUnprocessableEntity, post, harness.SchemaRequest(1)), "Send changes to the previous registry until the takeover is complete")
		previous := c.Client(kgo.DefaultProduceTopic(model.SchemasTopic))
		defer previous.Close()
		record := kgo.KeyStringRecord(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`, strings.Replace(harness.SchemaRequest(1), "{", `{"id":5,`, 1))
		require.NoError(c, previous.ProduceSync(c.Context(), record).FirstErr())
		c.ExpectCommand(1, hold, "finish the takeover first")
		c.ExpectCommand(1, eraseFromState+"3m", "on every broker and controller")
		c.ExpectCommand(1, "compaction acknowledge state --all", "only under kbroker's controllers")
		stopAllOfKafka(c)
		require.Equal(c, []int{5, 6}, []int{r.Register("s", 1), r.Register("s", 2)})
		c.ExpectCommand(0, hold)
		c.ExpectCommand(0, eraseFromState+"3m", "Receipt:")
	}, harness.WithRegistry, "schema.registry.auth.listener.name=PLAINTEXT")
}
