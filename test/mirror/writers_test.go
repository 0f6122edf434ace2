package mirror

import (
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	dryRun    = "mirror promote prod --dry-run"
	noWriters = "remembers no transactional producer"
)

// Kafka 2.4 tells nothing about producers, 2.8 tells that some are transactional, and later versions name them.
func (c *trial) transactionalWriters() {
	k := c.kafka
	output := c.topic("output", "")
	plain := c.topic("plain", "")
	k.put(plain, "a=1")
	k.begin("job-0-1", output, "a=1")(kgo.TryCommit)
	k.begin("job-0-2", output, "a=2")(kgo.TryAbort)
	k.awaitDecided(output)
	g := c.mirror()
	g.run("mirror wait prod")
	end := k.begin("job-0-3", output, "a=3")

	shown := g.run(dryRun)
	c.t.Log(shown)
	switch c.source.version {
	case kafka24:
		require.Regexp(c.t, "not known: the producers of "+output+".* does not serve DescribeProducers", shown)
	case kafka28:
		require.Regexp(c.t, "not known: transactions were written to "+output+", but .* 3 of .* does not serve ListTransactions", shown)
	default:
		require.Regexp(c.t, `job-\*-\* +3 +`+output+` +20\S+ +job-0-3\n`, shown)
		require.NotContains(c.t, shown, "not known")
	}
	require.NotContains(c.t, shown, noWriters)
	require.Contains(c.t, shown, "Do not cancel it")
	if c.source.version != kafka24 {
		require.Contains(c.t, g.run(dryRun, plain), noWriters)
	}
	end(kgo.TryCommit)
	g.run(promote)
}

// Kafka leaves the ids that the mirror's user may not describe out of its list, without an error.
func (c *trial) hiddenWriter(g *target, topic string) {
	id := c.prefix + "job"
	c.kafka.begin(id, topic, "c=1")(kgo.TryCommit)
	require.Regexp(c.t, "not known: transactions were written to "+topic+".* lacks DESCRIBE", g.run(dryRun))
	c.allow(kadm.NewACLs().TransactionalIDs(c.prefix).Operations(kadm.OpDescribe))
	require.Regexp(c.t, id+" +1 +"+topic, g.run(dryRun))
}
