package operations

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// survivors writes a record to each topic, cuts the power everywhere, and returns the topics that still have it.
func survivors(t *testing.T, c *harness.Cluster, topics ...string) (kept []string) {
	time.Sleep(time.Second)
	cl, offsets := c.Client(), map[string]int64{}
	for _, topic := range topics {
		r, err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).First()
		require.NoError(t, err)
		offsets[topic] = r.Offset
	}
	cl.Close()
	for _, n := range c.Running() {
		n.Kill(1, 0)
	}
	c.Each(func(n *harness.Node) error { return n.Start() })
	time.Sleep(10 * time.Second)
	c.AwaitInSync()
	cl = c.Client()
	defer cl.Close()
	for _, topic := range topics {
		r, err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("next")}).First()
		require.NoError(t, err)
		if r.Offset > offsets[topic] {
			kept = append(kept, topic)
		}
	}
	return kept
}

func TestWritesSurviveAPowerFailureUnlessSomebodyHasOptedOut(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		const create = " --partitions 1 --replication-factor 3"
		c.ExpectCommand(0, "topic create plain"+create)
		c.ExpectCommand(0, "topic create template --config flush.messages=10000 --config flush.ms=3600000"+create)
		c.ExpectCommand(0, "topic create clicks --config flush.messages="+harness.KafkasFlushDefault+create)
		require.Equal(t, []string{"plain", "template"}, survivors(t, c, "plain", "template", "clicks"))

		require.Regexp(t, `flush.messages +1 `, c.ExpectCommand(0, "config describe topic plain --all"))
		exported := c.ExpectCommand(0, "export --with-defaults")
		require.Contains(t, exported, harness.KafkasFlushDefault)
		require.NotRegexp(t, `flush.messages: "?1"?\n`, exported)

		c.ExpectCommand(0, "config alter broker default --set "+harness.Unsynced)
		require.Empty(t, survivors(t, c, "plain", "template", "clicks"))

		c.ExpectCommand(0, "config alter broker default --delete log.flush.interval.messages")
		c.ExpectCommand(0, "config alter topic clicks --delete flush.messages")
		require.Len(t, survivors(t, c, "plain", "template", "clicks"), 3)
		require.NotContains(t, c.ExpectCommand(0, "export --with-defaults"), harness.KafkasFlushDefault)
	})
}

func TestATakeoverKeepsKafkasFlushes(t *testing.T) {
	for own, want := range map[string]struct{ approved, upgraded string }{
		"":      {"writes stay unsynced", "writes stay unsynced"},
		"10000": {"log.flush.interval.messages=10000, which stays", "every write is synced to disk"},
	} {
		var settings []string
		if own != "" {
			settings = append(settings, "log.flush.interval.messages="+own)
		}
		harness.WithUnsyncedHandover(t, []string{harness.Combined}, func(t *testing.T, c *harness.HandoverCluster) {
			c.CreateTopic("t", 1, 1)
			c.ExpectCommand(0, "takeover controllers --no-wait", want.approved)
			c.StopKafka(1)
			c.ExpectCommand(0, "takeover controllers", "done: every controller runs kbroker")
			synced := func() bool {
				b := c.Running()[0].Node.Parts().Broker
				topic, err := b.Config().Topic(nil)
				require.NoError(t, err)
				return topic.Synced
			}
			time.Sleep(5 * time.Second)
			require.False(t, synced())
			c.ExpectCommand(0, "feature upgrade", want.upgraded)
			time.Sleep(time.Second)
			require.Equal(t, own != "", synced())
		}, settings...)
	}
}
