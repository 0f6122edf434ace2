package takeover

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/healthreport"
)

// refusal runs a command that has to fail, and returns the part of its message that the pattern's last group matches.
func (c *cluster) refusal(pattern, line string) string {
	c.t.Helper()
	_, err := c.try("%s", line)
	require.Error(c.t, err)
	found := regexp.MustCompile(pattern).FindStringSubmatch(err.Error())
	require.NotEmpty(c.t, found, "%v does not match %s", err, pattern)
	return found[len(found)-1]
}

// requireFilled checks the records that one call of fill has written.
func (c *cluster) requireFilled(topic string, count int) {
	c.t.Helper()
	records := c.read(topic)
	require.Len(c.t, records, count)
	for i, r := range records {
		require.Equal(c.t, []any{int64(i), fmt.Sprint(i), 10_000}, []any{r.Offset, string(r.Key), len(r.Value)})
	}
}

// Some records are only in the tier, and others only in the journal. Kafka reads neither.
func TestRemediesOfARefusedExport(t *testing.T) {
	store := t.TempDir() // It is made before the nodes, so that it is removed after they have ended.
	c := prepare(t, layout{dynamic: true})
	n := c.Node(1)
	require.NoError(t, os.RemoveAll(n.LogDir()))
	require.NoError(t, n.Configure("remote.log.storage.system.enable=true", "remote.log.storage.url=file://"+store,
		"remote.log.manager.task.interval.ms=100"))
	firstSegment := func(topic string) string { return filepath.Join(n.LogDir(), topic+"-0", "00000000000000000000.log") }
	export := fmt.Sprintf("takeover export --config %s --release %s", n.ConfigFile(), c.version)
	c.start(kafka.KBroker, n)
	c.fill("tiered", 20, 1)
	c.run("config alter topic tiered --set remote.storage.enable=true --set remote.upload.interval.ms=100 --set local.retention.ms=1")
	c.Eventually(func(t *assert.CollectT) { require.NoFileExists(t, firstSegment("tiered")) })
	c.StopNodes(n)

	leave := c.refusal(`start kbroker, and run kbroker (tier leave \w+)`, export)
	c.start(kafka.KBroker, n)
	c.run("%s", leave)
	c.run("topic create synced --partitions 1 --config flush.messages=1")
	c.fill("synced", 20, 1)
	n.Kill()
	require.NoError(t, os.Truncate(firstSegment("synced"), 150_000)) // as a power failure would

	c.refusal(`records in the journal.*start kbroker on this node once more, and stop it with SIGTERM`, export)
	c.start(kafka.KBroker, n)
	c.StopNodes(n)
	t.Log(c.run("%s", export))
	require.NoError(t, n.Configure("remote.log.storage.system.enable=false"))
	c.start(kafka.ApacheKafka, n)
	c.requireFilled("tiered", 20)
	c.requireFilled("synced", 20)
	c.checkKafkaLogs()
}

// Node 3 leads a topic when all nodes crash, and loses its disk. No other replica is known to be complete then.
func TestRemedyOfAnImportWithoutOneVoter(t *testing.T) {
	c := start(t, layout{brokers: 3})
	c.fill("t", 20, 3, 1, 2)
	for _, n := range c.All() {
		n.Kill()
	}
	require.NoError(t, os.RemoveAll(c.Node(3).LogDir()))
	copies, survivors := t.TempDir(), c.Nodes()[:2]
	for _, n := range survivors {
		c.run("takeover import --config %s --save %s/%d", n.ConfigFile(), copies, n.ID)
	}
	for _, n := range survivors {
		line := fmt.Sprintf("takeover import --config %s --from %s", n.ConfigFile(), copies)
		c.run("%s %s", line, c.refusal(`if its disk is lost, give (--without \d+) on every node`, line))
	}
	c.start(kafka.KBroker, c.All()...)
	const elect = "leader elect --unclean t"
	c.Eventually(func(t *assert.CollectT) {
		out, _ := c.try("health --json")
		waiting := healthreport.Parse(out).WithCode("election-waiting")
		require.Regexp(t, "in none of its directories.*kbroker "+elect, healthreport.Messages(waiting), out)
	})
	c.run(elect)
	c.awaitHealthy()
	c.retryLeaderElection()
	c.requireFilled("t", 20)
	require.Contains(t, c.run("audit --topic t"), "all replicas agree")
}
