package pipelines

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// site is a cluster of either software, which ends with its test. kbroker's commands work on both.
type site struct {
	*kit.Cluster
	client *kgo.Client
}

// startKBroker runs combined nodes. Each setting is key=value.
func startKBroker(t *testing.T, nodes int, settings ...string) *site {
	return startSite(t, kafka.Options{Nodes: nodes}, settings...)
}

// startKafka runs one node of Apache Kafka, which a cluster of startKBroker can mirror.
func startKafka(t *testing.T, settings ...string) *site {
	jvm, err := workspace.QuickJVM(t.Context(), kafka.DefaultVersion)
	require.NoError(t, err)
	return startSite(t, kafka.Options{Software: kafka.ApacheKafka, Nodes: 1, ClusterID: kafka.OtherClusterID, JVM: jvm}, settings...)
}

func startSite(t *testing.T, o kafka.Options, settings ...string) *site {
	o.Binary = *binary
	small := []string{
		"http.listener=", "log.dir.reserve.bytes=4194304", "log.cleaner.dedupe.buffer.size=4194304", "log.index.size.max.bytes=65536",
		fmt.Sprint("default.replication.factor=", o.Nodes),
		fmt.Sprint("offsets.topic.num.partitions=", o.Nodes),
		fmt.Sprint("transaction.state.log.num.partitions=", o.Nodes),
	}
	c := kit.Start(t, workspace, o, slices.Concat(small, settings)...)
	c.Patience = patience
	return &site{Cluster: c, client: c.Client()}
}

// command runs a command of kbroker that has to succeed, with a timeout that suits a busy machine.
func (s *site) command(format string, a ...any) string {
	s.T.Helper()
	return s.Run("%s --timeout %v", fmt.Sprintf(format, a...), patience)
}

func configFlags(configs []string) string {
	return strings.Join(append([]string{""}, configs...), " --config ")
}

// create makes a topic with a replica on every broker. Each config is key=value.
func (s *site) create(topic string, partitions int, configs ...string) {
	s.T.Helper()
	s.command("topic create %s --partitions %d %s", topic, partitions, configFlags(configs))
	s.AwaitInSync(topic)
}

// produce writes records, which name their topics and partitions.
func (s *site) produce(records ...*kgo.Record) {
	s.T.Helper()
	require.NoError(s.T, s.client.ProduceSync(s.T.Context(), records...).FirstErr())
}

// values returns the committed values of a topic, ordered by partition and offset.
func (s *site) values(topic string) (values []string) {
	s.T.Helper()
	for _, r := range s.Read(topic, true) {
		values = append(values, string(r.Value))
	}
	return values
}

// awaitValues waits until a topic has as many committed values as wanted, and then requires exactly those, in any order.
func (s *site) awaitValues(topic string, want []string) {
	s.T.Helper()
	var got []string
	assert.NoError(s.T, s.Wait().Until(s.T.Context(), topic+" is complete", func() bool {
		got = s.values(topic)
		return len(got) >= len(want)
	}))
	require.ElementsMatch(s.T, want, got, "the values of %s", topic)
}

// mirror creates the mirror "prod" of another site, and waits until it has caught up. Each config is key=value.
func (s *site) mirror(source *site, configs ...string) {
	s.T.Helper()
	s.command("mirror create prod --from-bootstrap %s --config sync.interval.ms=500 %s", source.Bootstrap(), configFlags(configs))
	s.command("mirror wait prod")
}

// promote makes some topics of the mirror writable, or else all of them. It returns what the command has printed.
func (s *site) promote(topics ...string) string {
	s.T.Helper()
	return s.command("mirror promote prod --quiet-for 1s %s", strings.Join(topics, " "))
}
