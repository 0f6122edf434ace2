package takeover

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/needs"
)

const (
	readyToMove   = "nothing stands in the way"
	ignoredCordon = "still gets new replicas until kbroker's controllers take over"
)

// allOutput runs a command that has to succeed, and returns its warnings too.
func (c *cluster) allOutput(line string) string {
	c.t.Helper()
	out, err := kit.Program{Path: c.Binary}.CombinedOutput(c.t.Context(), strings.Fields(line+" "+c.connection())...)
	require.NoError(c.t, err)
	return out
}

// says repeats a command until its output or error matches a pattern, and returns what the last group matches.
func (c *cluster) says(pattern, line string) string {
	c.t.Helper()
	var found []string
	c.Eventually(func(t *assert.CollectT) {
		text := fmt.Sprint(c.try("%s", line))
		found = regexp.MustCompile(pattern).FindStringSubmatch(text)
		require.NotEmpty(t, found, "%s does not match %s", text, pattern)
	})
	return found[len(found)-1]
}

// localCheck returns the command that checks the cluster and the files of a node.
func (c *cluster) localCheck(n *kafka.Node) string {
	return fmt.Sprintf("takeover check --config %s %s", n.ConfigFile(), c.connection())
}

// tool runs the class behind one of Kafka's scripts. The published jars lack the scripts themselves.
func (c *cluster) tool(class, format string, a ...any) string {
	c.t.Helper()
	cmd, err := kafka.Tool(c.t.Context(), c.version, class, strings.Fields(fmt.Sprintf(format, a...))...)
	require.NoError(c.t, err)
	var log strings.Builder
	out, err := kafka.Output(cmd, &log)
	require.NoError(c.t, err, log.String())
	return out
}

// toolConnection is connection for Kafka's tools.
func (c *cluster) toolConnection() string {
	return strings.Replace(c.connection(), "--bootstrap", "--bootstrap-server", 1)
}

// restartAs restarts nodes one by one with a version of Apache Kafka, and without the layout's options for Java.
func (c *cluster) restartAs(version string, nodes ...*kafka.Node) {
	c.t.Helper()
	jvm, err := workspace.QuickJVM(c.t.Context(), version)
	require.NoError(c.t, err)
	c.version = version
	c.SetKafka(version, jvm)
	for _, n := range nodes {
		c.replace(n, kafka.ApacheKafka)
		c.awaitHealthy()
	}
}

// put writes records of the form key=value. The producer is not idempotent, which old message formats would refuse.
func (c *cluster) put(topic string, pairs ...string) {
	c.t.Helper()
	cl := c.Client(kgo.DisableIdempotentWrite(), kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		require.NoError(c.t, cl.ProduceSync(c.t.Context(), kgo.KeyStringRecord(key, value)).FirstErr())
	}
}

const fillerKey = "filler"

// writeUntilCompacted writes until the first record is gone. A single write could reach the log before its new settings do.
func (c *cluster) writeUntilCompacted(topic string) {
	c.Eventually(func(t *assert.CollectT) {
		c.put(topic, fillerKey)
		require.Positive(t, c.read(topic)[0].Offset)
	})
}

// awaitPairs waits until a topic has these records, apart from fillers.
func (c *cluster) awaitPairs(topic string, want ...string) {
	c.t.Helper()
	c.Eventually(func(t *assert.CollectT) {
		var pairs []string
		for _, r := range c.read(topic) {
			if string(r.Key) != fillerKey {
				pairs = append(pairs, fmt.Sprintf("%s=%s", r.Key, r.Value))
			}
		}
		require.Equal(t, want, pairs)
	})
}

// One cluster has all the findings, because each start of Kafka takes seconds.
func TestAdviceAboutKafkasBrokers(t *testing.T) {
	c := prepare(t, layout{brokers: 2, controllers: 1, secured: true, java: []string{"-Djdk.tls.server.protocols=TLSv1.3"}})
	require.NoError(t, c.Node(2).Configure("offsets.topic.num.partitions=4"))
	c.start(kafka.ApacheKafka, c.All()...)
	require.NoError(t, c.AwaitBrokers(t.Context(), 2))
	c.fill("t", 20, 1, 2)
	c.correctSettings()
	c.compactOnKafka()
	c.growOffsetsTopic()

	c.refusal("every broker runs Apache Kafka: replace the brokers first", "takeover controllers --no-wait")
	for _, n := range c.Nodes() {
		c.replace(n, kafka.KBroker)
		c.awaitHealthy()
		c.awaitOffsets(allOffsets)
	}
	c.says("start each one again at once", "takeover check")
	c.awaitHandover("approved")
	c.replace(c.Voters()[0], kafka.KBroker)
	c.awaitHandover("done")
	c.requireFilled("t", 20)
	c.awaitPairs("table", "a=2")
	c.awaitOffsets(allOffsets)
}

func (c *cluster) correctSettings() {
	const option = `(?s)jdk.tls.server.protocols \(use ssl.enabled.protocols.*configure the replacement, and restart Kafka without the option`
	n := c.Node(2)
	check := c.localCheck(n)
	c.run("config alter broker 2 --set listeners=SECURE://%s", n.Addr)
	c.tool("org.apache.kafka.tools.ConfigCommand", "%s %s", c.says(`remove the override with 'kafka-configs.sh (.*)'`, check), c.toolConnection())
	c.says("(?s)is 3 or 4 depending on the broker.*give all brokers the same value and restart them", check)
	c.says(option, check)
	require.NoError(c.t, n.Configure("offsets.topic.num.partitions=3", "ssl.enabled.protocols=TLSv1.3"))
	c.says(option, check)
	c.restartAs(c.version, n)
	c.says(readyToMove, check)
}

func (c *cluster) compactOnKafka() {
	c.run("topic create table --partitions 1 --replication-factor 2 --config cleanup.policy=compact")
	c.put("table", "a=1", "a=2")
	c.says("cannot compact on request.*lower the topic's max.compaction.lag.ms and segment.ms and then write a record", "compaction run table")
	c.run("config alter topic table --set max.compaction.lag.ms=1 --set segment.ms=1")
	c.writeUntilCompacted("table")
	c.awaitPairs("table", "a=2")
}

// Group "x" belongs to the first partition of __consumer_offsets whether that has three or four. Group "c" does not.
var allOffsets = map[string]int64{"x": 7, "c": 9}

func (c *cluster) awaitOffsets(want map[string]int64) {
	c.t.Helper()
	adm := c.Admin()
	c.Eventually(func(t *assert.CollectT) {
		found := map[string]int64{}
		for group := range allOffsets {
			offsets, err := adm.FetchOffsets(c.t.Context(), group)
			require.NoError(t, err)
			offsets.Each(func(o kadm.OffsetResponse) { found[group] = o.At })
		}
		require.Equal(t, want, found)
	})
}

// resetGroup sets a group's offset in the topic t. It tries again while Kafka creates or loads __consumer_offsets.
func (c *cluster) resetGroup(group string, offset int64) {
	c.t.Helper()
	c.Eventually(func(t *assert.CollectT) {
		_, err := c.try("group reset %s --topic t --to-offset %d --execute", group, offset)
		require.NoError(t, err)
	})
}

func (c *cluster) growOffsetsTopic() {
	noted := map[string]int64{"x": 7, "c": 5}
	for group, offset := range noted {
		c.resetGroup(group, offset)
	}
	c.run("topic alter __consumer_offsets --partitions 4")
	c.says("(?s)it has 4 partitions, but.*restart the Kafka brokers.*note the groups' offsets, and set them again", "takeover check")
	c.awaitOffsets(noted)
	c.restartAs(c.version, c.Nodes()...)
	c.awaitOffsets(map[string]int64{"x": 7})
	c.resetGroup("c", noted["c"])
	c.awaitOffsets(noted)
	c.resetGroup("c", allOffsets["c"]) // The group goes on. kbroker must not serve the offset in its former partition.
}

func TestAdviceToCordonABrokerThatReturns(t *testing.T) {
	if *kafkaVersion < "4.3" {
		t.Skip("this Kafka cannot cordon a broker")
	}
	c := startBesideKafka(t)
	c.fill("t", 20, 3, 2)
	n := c.Node(3)
	c.StopNodes(n)
	c.says(`(?m)^3 .*fenced`, "broker list")
	require.Contains(t, c.allOutput("broker drain 3"), "run kbroker broker cordon 3 if it returns")
	c.start(kafka.ApacheKafka, n)
	adm := c.Admin()
	awaitThreeReplicas := func(want error) {
		c.Eventually(func(t *assert.CollectT) {
			created, err := adm.ValidateCreateTopics(c.t.Context(), 1, 3, nil, "wide")
			require.NoError(t, err)
			require.ErrorIs(t, created.Error(), want)
		})
	}
	c.awaitHealthy()
	awaitThreeReplicas(nil)
	require.NotContains(t, c.allOutput("broker cordon 3"), ignoredCordon)
	awaitThreeReplicas(kerr.InvalidReplicationFactor)
	c.requireFilled("t", 20)
	c.says("all replicas agree", "audit --topic t")
}

func TestAdviceAboutACordonThatKafkaIgnores(t *testing.T) {
	c := start(t, layout{version: "3.9.1", brokers: 1, controllers: 1})
	placement := func() error {
		created, err := c.Admin().ValidateCreateTopics(t.Context(), 1, 1, nil, "new")
		require.NoError(t, err)
		return created.Error()
	}
	require.Contains(t, c.allOutput("broker cordon 1"), ignoredCordon)
	require.NoError(t, placement())
	c.replace(c.Node(1), kafka.KBroker)
	require.Contains(t, c.allOutput("broker drain 1"), ignoredCordon)
	require.NoError(t, placement())

	c.awaitHandover("approved")
	c.replace(c.Voters()[0], kafka.KBroker)
	c.awaitHandover("done")
	require.ErrorIs(t, placement(), kerr.InvalidReplicationFactor)
	require.NotContains(t, c.allOutput("broker cordon 1"), ignoredCordon)
}

// The first records are only in the tier of Kafka's plug-in.
func TestAdviceAboutKafkasTier(t *testing.T) {
	const tierSwitch = "remote.log.storage.system.enable"
	c := prepare(t, layout{version: kafka.DefaultVersion, brokers: 1, controllers: 1, settings: map[string]string{tierSwitch: "true"}})
	n := c.Node(1)
	plugIn, err := kafka.TierPlugInSettings(t.Context(), t.TempDir())
	require.NoError(t, err)
	require.NoError(t, n.Configure(append(plugIn, "remote.log.manager.task.interval.ms=100",
		"log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")...))
	c.start(kafka.ApacheKafka, c.All()...)
	require.NoError(t, c.AwaitBrokers(t.Context(), 1))
	c.fill("tiered", 150, 1)
	c.run("config alter topic tiered --set remote.storage.enable=true --set local.retention.bytes=1")
	c.Eventually(func(t *assert.CollectT) {
		require.NoFileExists(t, filepath.Join(n.LogDir(), "tiered-0", "00000000000000000000.log"))
	})

	c.says("create a topic without remote.storage.enable, copy the records there with kbroker copy, and delete this one", "takeover check")
	c.run("topic create plain --partitions 1")
	c.run("copy tiered plain")
	c.run("topic delete tiered")
	c.says("(?s)"+tierSwitch+".*once no client depends on", c.localCheck(n))
	require.NoError(t, n.Configure(tierSwitch+"=false"))
	c.restartAs(c.version, n)
	c.says(readyToMove, c.localCheck(n))
	c.replace(n, kafka.KBroker)
	c.awaitHealthy()
	c.requireFilled("plain", 150)
}

// Kafka's user is that of the test, and the other one may read all but the metadata log.
func TestAdviceToCheckAsKafkasUser(t *testing.T) {
	needs.Root(t)
	const nobody = 65534
	c := start(t, layout{})
	n := c.Node(1)
	c.fill("t", 20, 1)
	for path := n.ConfigFile(); strings.HasPrefix(path, workspace.Dir()); path = filepath.Dir(path) {
		require.NoError(t, os.Chmod(path, 0o755))
	}
	require.NoError(t, os.Chmod(filepath.Join(n.LogDir(), "__cluster_metadata-0"), 0o700))
	program, err := os.ReadFile(*binary) // It may lie in a private folder.
	require.NoError(t, err)
	cmd := kafka.Command(t.Context(), filepath.Join(filepath.Dir(n.ConfigFile()), "kbroker"), strings.Fields(c.localCheck(n))...)
	require.NoError(t, os.WriteFile(cmd.Path, program, 0o755))
	cmd.Env, cmd.SysProcAttr.Credential = []string{"KBROKER_PROFILES=off"}, &syscall.Credential{Uid: nobody, Gid: nobody}
	out, err := cmd.CombinedOutput()
	require.EqualError(t, err, "exit status 1")
	require.Regexp(t, `permission denied\s+remedy: run the check again, as Kafka's user`, string(out))
	c.says(readyToMove, c.localCheck(n))
	c.requireFilled("t", 20)
}

// Kafka 3.8 runs a cluster whose metadata.version was never raised from that of 3.6.
func TestAdviceToUpgradeKafka(t *testing.T) {
	c := prepare(t, layout{version: "3.8.1", brokers: 2, controllers: 1, format: []string{"--release-version", "3.6"}})
	c.start(kafka.ApacheKafka, c.All()...)
	require.NoError(t, c.AwaitBrokers(t.Context(), 2))
	c.fill("t", 20, 2, 1)
	c.fill("ahead", 0, 2)
	writeAhead := func() error {
		r := &kgo.Record{Topic: "ahead", Key: []byte("k"), Value: []byte("v"), Timestamp: time.Now().Add(2 * time.Hour)}
		return c.Client().ProduceSync(t.Context(), r).FirstErr()
	}
	require.NoError(t, writeAhead())
	n := c.Node(2)
	c.says(`a release before 3.9\s+remedy: upgrade it first`, "takeover check")
	raise := c.says(`upgrade Kafka to 3.9 or later and run 'kafka-features.sh (.*)'`, "takeover check")
	c.StopNodes(n)
	c.refusesToStart(kafka.KBroker, n, "broker 1: it runs a Kafka older than 3.9; upgrade it first")
	c.restartAs("3.9.1", n, c.Node(1), c.Voters()[0])
	c.tool("org.apache.kafka.tools.FeatureCommand", "%s %s", c.toolConnection(), raise)
	c.says(readyToMove, c.localCheck(n))

	key := c.says(`raise (\S+) if producers send such records`, "takeover check")
	c.replace(n, kafka.KBroker)
	c.awaitHealthy()
	require.Regexp(t, "raise the limit if producers send them.*"+key, n.Output())
	require.ErrorIs(t, writeAhead(), kerr.InvalidTimestamp)
	c.run("config alter broker default --set %s=86400000", key)
	c.Eventually(func(t *assert.CollectT) {
		out, err := c.try("takeover check")
		require.NoError(t, err)
		require.NotContains(t, out, key)
		require.NoError(t, writeAhead())
	})
	c.awaitPairs("ahead", "k=v", "k=v")
	c.retryLeaderElection()
	c.requireFilled("t", 20)
	c.says("all replicas agree", "audit --topic t")
}
