package mirror

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

const promote = "mirror promote prod --quiet-for 1s"

// The first write after promote succeeds without a retry, a group goes on at its offset, and a late write to Kafka fails health.
func (c *trial) promotion() {
	k, topic, later, group := c.kafka, c.topic("t", ""), c.topic("later", ""), c.prefix+"group"
	g := c.mirror()
	k.put(topic, numbered("k=%d", 0, 20)...)
	k.consume(group, topic, 7)
	g.run("mirror wait prod")
	impatient := g.connect(kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
	k.put(topic, "k=last")
	g.run(promote, topic)
	require.EqualValues(c.t, 21, g.produce(impatient, pairs(topic, "k=first")...)[0].Offset)
	require.EqualValues(c.t, 7, g.consume(group, topic, 15))
	for _, r := range g.read(topic, readCommitted) {
		require.EqualValues(c.t, -1, r.ProducerID, "a new producer could get the same id")
	}
	g.transact(kgo.TryCommit, topic, "k=transactional")

	require.ErrorIs(c.t, g.tryWrite(later, 0), kerr.PolicyViolation)
	k.put(later, "still=mirrored")
	g.requireCaughtUp(k, later)
	g.run(promote)
	g.run("health")
	k.put(later, "too=late")
	g.awaitUnhealthy("mirror-late-write", later)
	require.EqualValues(c.t, 1, g.ends(later)[0])
	g.run("mirror delete prod")
	g.run("health")
}

// Each version of Kafka must confirm that a group and a topic are gone, and show its settings to a dry run.
func (c *trial) deletionsInSource() {
	k, topic, scratch, group := c.kafka, c.topic("t", ""), c.topic("scratch", ""), c.prefix+"group"
	k.put(topic, "a=1", "b=2")
	k.commit(group, topic, 1)
	g := c.mirror()
	g.run("mirror wait prod")
	require.EqualValues(c.t, 1, g.committed(group, topic))
	_, err := k.admin.DeleteGroup(k.ctx, group)
	k.must(err)
	g.run("mirror wait prod")
	require.EqualValues(c.t, -1, g.committed(group, topic))
	_, err = k.admin.DeleteTopic(k.ctx, scratch)
	k.must(err)
	g.awaitOutput("deleted 1 topic", "mirror prune prod --execute")
	require.Regexp(c.t, `log.retention.hours +1000 +168`, g.run("mirror promote prod --dry-run"))
	g.run(promote)
}

// A promotion that cannot finish names the topic and changes nothing, not even for the topic that was ready.
func (c *trial) promotionOfBusySource() {
	k, busy, idle := c.kafka, c.topic("written", ""), c.topic("idle", "")
	g := c.mirror()
	g.run("mirror wait prod")
	end := k.begin(busy, busy, "k=undecided")
	g.awaitOutput("transaction", "mirror describe prod", busy)
	g.fails(busy, promote, "--timeout 5s")
	for _, topic := range []string{busy, idle} {
		require.ErrorIs(c.t, g.tryWrite(topic, 0), kerr.PolicyViolation)
	}
	end(kgo.TryCommit)
	g.run(promote)
	g.requireCopyOf(k, busy, idle)
}

// A job has committed input whose output lies behind another producer's open transaction. After a failover, readers reach the end,
// and the job repeats that input.
func (c *trial) failoverInTransaction() {
	k, input, output, job := c.kafka, c.topic("input", ""), c.topic("output", ""), c.prefix+"job"
	k.put(input, numbered("k%d=1", 0, 30)...)
	k.runJob(job, input, output, 10)
	k.awaitDecided(output)
	awaitValue(k, 10, func() int64 { return k.committed(job, input) })
	g := c.mirror()
	g.requireCaughtUp(k, input, output)
	k.begin(c.prefix+"open", output, "undecided=1")
	k.runJob(job, input, output, 10)
	awaitValue(k, 20, func() int64 { return k.committed(job, input) })
	g.awaitOutput("transaction", "mirror describe prod", output)
	for _, name := range []string{"one", "two"} { // Each new topic shows that the mirror has had another turn at the offsets.
		g.describe(c.topic(name, ""))
	}
	require.Contains(c.t, g.run("mirror failover prod"), output)
	require.ErrorIs(c.t, g.tryWrite(output, 0), kerr.PolicyViolation)
	g.run("mirror failover prod --execute")
	require.EqualValues(c.t, 10, g.committed(job, input))
	g.runJob(job, input, output, 20)
	var keys []string
	for _, r := range g.read(output, readCommitted) {
		keys = append(keys, string(r.Key))
	}
	require.Equal(c.t, numbered("k%d", 0, 30), keys)
}

// runJob copies some records, and commits them in one transaction with its offsets.
func (s *site) runJob(name, input, output string, count int) {
	session, err := kgo.NewGroupTransactSession(append(s.client.Opts(), kgo.TransactionalID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics(input))...)
	s.must(err)
	defer session.Close()
	s.must(session.Begin())
	for _, r := range s.poll(session.Client(), count) {
		s.produce(session.Client(), &kgo.Record{Topic: output, Key: r.Key, Value: r.Value})
	}
	committed, err := session.End(s.ctx, kgo.TryCommit)
	s.must(err)
	require.True(s.t, committed)
}

// The command, a leader or the controller is killed, in the quiet period or as soon as the first topic is promoted.
func (c *trial) interruptedPromotions() {
	g := startTarget(c.t, kafka.Options{Nodes: 3}, "min.insync.replicas=2", "broker.session.timeout.ms=4000", "broker.heartbeat.interval.ms=500")
	c.kafka.create(c.prefix+"unpromoted", 1, "") // A mirror copies no new topics once it has none left to promote.
	g.run(createMirror, c.source.fast.Addr().String(), c.selection())
	for _, victim := range []string{"command", "leader", "controller"} {
		for _, early := range []bool{true, false} {
			topics := numbered(fmt.Sprint(c.prefix, victim, "-", early, "-%d"), 0, 4)
			for _, topic := range topics {
				c.kafka.create(topic, 3, "")
				c.kafka.put(topic, "a=1", "b=1")
			}
			g.run("mirror wait prod")
			line := promote + " " + strings.Join(topics, " ")
			g.interrupt(line, victim, topics[0], early)
			for _, topic := range topics {
				g.awaitAllOrNoPartitionWritable(topic)
			}
			g.run(line)
			for _, topic := range topics {
				g.must(errors.Join(g.tryWrite(topic, 0), g.tryWrite(topic, 1), g.tryWrite(topic, 2)))
				require.Subset(c.t, lines(g.read(topic, readCommitted)), lines(c.kafka.read(topic, readCommitted)))
			}
		}
	}
}

// interrupt runs a promotion and kills the victim. It returns once the command has ended and the cluster is whole again.
func (g *target) interrupt(line, victim, topic string, early bool) {
	node := g.Nodes()[g.controller()-1]
	if victim == "leader" { // Each node leads a partition of the topic.
		node = g.Nodes()[int(node.ID)%len(g.Nodes())]
	}
	epoch := func() int32 { return g.describe(topic).Partitions[0].LeaderEpoch }
	before, cmd := epoch(), g.command(g.ctx, line)
	g.must(cmd.Start())
	time.Sleep(500 * time.Millisecond) // The checks hold wherever the kill lands.
	for begin := time.Now(); !early && epoch() == before; time.Sleep(2 * time.Millisecond) {
		require.Less(g.t, time.Since(begin), patience, "the promotion has not raised the leader epoch")
	}
	if victim == "command" {
		cmd.Process.Signal(syscall.SIGKILL)
	} else {
		node.Kill()
		g.must(node.Start(g.ctx))
	}
	g.t.Logf("the %s was killed (early: %t), and the command ended with %v", victim, early, cmd.Wait())
	g.awaitHealthy()
}

func (g *target) controller() int32 {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	resp, err := req.RequestWith(g.ctx, g.client)
	g.must(err)
	g.must(kerr.ErrorForCode(resp.ErrorCode))
	return resp.Topics[0].Partitions[0].LeaderID
}

// awaitAllOrNoPartitionWritable gives the leaders time to learn of a promotion, but nobody repeats the command meanwhile.
func (g *target) awaitAllOrNoPartitionWritable(topic string) {
	awaitValue(g.site, 1, func() int {
		outcomes := map[bool]bool{}
		for _, p := range g.describe(topic).Partitions {
			err := g.tryWrite(topic, p.Partition)
			if outcomes[err == nil] = true; err != nil {
				require.ErrorIs(g.t, err, kerr.PolicyViolation)
			}
		}
		return len(outcomes)
	})
}

// Two kbroker sites switch there and back without copying anything twice. After a real disaster, the adoption is refused.
func TestTwoSites(t *testing.T) {
	requireEnabled(t)
	const events, state, group = "events", "state", "readers"
	east, west := startTarget(t, kafka.Options{}), startTarget(t, kafka.Options{ClusterID: kafka.OtherClusterID})
	east.create(events, 2, "")
	east.create(state, 1, compacted)
	id, turn := east.describe(events).TopicID, 0
	work := func(g *target) {
		g.reconnect()
		// Both clusters hand out the same first producer id, and both producers begin at sequence 0.
		require.EqualValues(t, 10*turn, g.put(events, numbered("k=%d", 10*turn, 10*turn+10)...)[0].Offset)
		g.transact(kgo.TryCommit, state, fmt.Sprintf("k%d=1", turn), fmt.Sprint("k", turn-1))
		require.EqualValues(t, 6*turn, g.consume(group, events, 6))
		turn++
	}
	move := func(from, to *target, flags string) {
		to.run(createMirror, from.Bootstrap(), flags)
		work(from)
		to.requireCaughtUp(from.site, events, state)
		to.run(promote)
		require.Equal(t, from.committed(group, events), to.committed(group, events))
		to.run("mirror delete prod")
		work(to)
	}
	move(east, west, "")
	move(west, east, "--adopt")
	require.Equal(t, id, east.describe(events).TopicID, "the topic was copied anew")

	west.run(createMirror, east.Bootstrap(), "--adopt")
	west.requireCaughtUp(east.site, events, state)
	west.whileAway(func() {
		east.put(events, "never=copied")
		east.Nodes()[0].Kill()
	})
	west.run("mirror failover prod --execute")
	west.run("mirror delete prod")
	work(west)
	east.must(east.Nodes()[0].Start(east.ctx))
	east.fails(events+`.*\b41\b`, createMirror, west.Bootstrap(), "--adopt")
	east.run("topic delete", events)
	east.run(createMirror, west.Bootstrap(), "--adopt")
	east.requireCaughtUp(west.site, events, state)
}
