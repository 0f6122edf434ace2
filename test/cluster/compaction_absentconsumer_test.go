package cluster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/test/long"
)

// tableCopy is an application that keeps a copy of a compacted topic, and reads it in a group.
type tableCopy struct {
	group, topic string
	served
}

// catchUp reads from the group's committed offset to the end of the topic, commits, and returns the value of the key k.
func (c *tableCopy) catchUp(w *world) string {
	w.Helper()
	cl := w.client(kgo.ConsumerGroup(c.group), kgo.ConsumeTopics(c.topic))
	defer cl.Close()
	if c.values == nil {
		c.values = map[string]string{}
	}
	ctx, cancel := context.WithTimeout(w.Context(), 10*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(c.add)
	}
	require.NoError(w, cl.CommitUncommittedOffsets(w.Context()))
	return c.values["k"]
}

// writeAndRoll writes a record, and then enough others to end its segment of 1 MiB.
func writeAndRoll(w *world, topic, text string) {
	w.Helper()
	cl := w.client(kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	require.NoError(w, cl.ProduceSync(w.Context(), recordOf(text)).FirstErr())
	for range 3 {
		filler := kgo.KeySliceRecord([]byte("filler"), make([]byte, 600<<10))
		rand.Read(filler.Value)
		require.NoError(w, cl.ProduceSync(w.Context(), filler).FirstErr())
	}
}

// followAdvice runs the commands that kbroker group describe gives for a problem.
func followAdvice(t *testing.T, run func(line string) string, group, problem string) {
	t.Helper()
	out := run("group describe " + group)
	require.Contains(t, out, problem)
	for line := range strings.SplitSeq(regexp.MustCompile(`(?m)^  kbroker (.*)$`).FindStringSubmatch(out)[1], " && kbroker ") {
		require.NotContains(t, run(line), "kbroker:")
	}
}

func TestAdviceForMissedTombstonesWorksForShareGroups(t *testing.T) {
	withShareGroup(t, 1, func(r *shareRig) {
		run := func(line string) string { return anyCommand(&world{T: r.T}, r.cl, line) }
		run("topic create table --partitions 2 --config cleanup.policy=compact --config delete.retention.ms=1000 --config max.compaction.lag.ms=1000")
		r.write("table", "k=v")
		run("group reset g --share --topic table --to-latest --execute")
		r.write("table", "k", "other=v")
		time.Sleep(time.Minute)
		require.Contains(r, run("group delete-offsets g --topic table:0"), "only whole topics")
		followAdvice(r.T, run, "g", "Group g has missed tombstones in table-")
		require.NotContains(r, run("group describe g"), "tombstones")
		require.Contains(r, run("group list"), "share")
	})
}

// Three groups read k=v and stop, and then k is deleted. Each timer of compaction and of offsets has its default. The test does
// what the commands advise.
func TestAbsentConsumer(t *testing.T) {
	long.Search(t)
	t.Parallel()
	inWorld(t, func(w *world, _ *kadm.Client) {
		run := func(line string) string {
			cl := w.client()
			defer cl.Close()
			out := anyCommand(w, cl, line)
			if !strings.HasSuffix(line, "--json") {
				w.Logf("%s $ kbroker %s\n%s", time.Now().UTC().Format("Mon 15:04"), line, out)
			}
			return out
		}
		partition := func(topic string) admin.Compaction {
			var found []admin.Compaction
			require.NoError(w, json.Unmarshal([]byte(run("compaction describe "+topic+" --json")), &found))
			require.True(w, found[0].Unread.Complete)
			return found[0]
		}
		const compacted, tombstoneAt = " --config cleanup.policy=compact --config segment.bytes=1048576", int64(4)
		run("topic create customers --config compaction.coordination.groups=search-*" + compacted)
		run("topic create prices stock" + compacted)
		held, warned := &tableCopy{group: "search-1", topic: "customers"}, &tableCopy{group: "billing", topic: "prices"}
		ignored := &tableCopy{group: "shop", topic: "stock"}
		for _, c := range []*tableCopy{held, warned, ignored} {
			writeAndRoll(w, c.topic, "k=v")
			require.Equal(w, "v", c.catchUp(w))
			writeAndRoll(w, c.topic, "k")
		}

		time.Sleep(20 * time.Hour)
		require.InDelta(w, 4, time.Until(partition("stock").Unread.Readers[0].Deadline.Time).Hours(), 0.1)
		followAdvice(w.T, run, "billing", "Group billing will miss tombstones in prices-0")

		time.Sleep(6 * time.Hour)
		out := run("compaction describe")
		require.Regexp(w, `customers-0 .* groups `, out)
		require.Contains(w, out, "Tombstones in prices-0 are kept until group billing has read them")
		require.Contains(w, out, "Group shop has missed tombstones in stock-0")
		require.Zero(w, partition("customers").SafeFrom)
		require.Equal(w, tombstoneAt+1, partition("stock").SafeFrom)
		require.Empty(w, held.catchUp(w))
		require.Empty(w, warned.catchUp(w))
		require.Equal(w, "v", ignored.catchUp(w), "a group that nobody waits for keeps the deleted key")

		w.restart()
		followAdvice(w.T, run, "shop", "Group shop has missed tombstones in stock-0")
		ignored.values = nil
		require.Empty(w, ignored.catchUp(w))
		require.Empty(w, (&tableCopy{group: "newcomer", topic: "stock"}).catchUp(w))

		time.Sleep(10 * time.Minute)
		for _, topic := range []string{"customers", "prices", "stock"} {
			p := partition(topic)
			require.Empty(w, p.Unread.Readers, topic)
			require.Equal(w, tombstoneAt+1, p.SafeFrom, topic)
			c := &tableCopy{group: "auditor", topic: topic}
			c.catchUp(w)
			require.NotEmpty(w, c.records)
			require.False(w, strings.HasSuffix(c.records[0], " k"), "the tombstone of %s goes without another write", topic)
		}
	})
}
