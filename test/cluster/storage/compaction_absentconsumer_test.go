package storage

import (
	"crypto/rand"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// writeAndRoll writes a record, and then enough others to end its segment of 1 MiB.
func writeAndRoll(w *harness.World, topic, text string) {
	w.Helper()
	cl := w.Client(kgo.DefaultProduceTopic(topic))
	defer cl.Close()
	require.NoError(w, cl.ProduceSync(w.Context(), harness.RecordOf(text)).FirstErr())
	for range 3 {
		filler := kgo.KeySliceRecord([]byte("filler"), make([]byte, 600<<10))
		rand.Read(filler.Value)
		require.NoError(w, cl.ProduceSync(w.Context(), filler).FirstErr())
	}
}

func TestAdviceForMissedTombstonesWorksForShareGroups(t *testing.T) {
	harness.WithShareGroup(t, 1, func(r *harness.ShareRig) {
		run := func(line string) string { return harness.AnyCommand(&harness.World{T: r.T}, r.SharedClient, line) }
		run("topic create table --partitions 2 --config cleanup.policy=compact --config delete.retention.ms=1000 --config max.compaction.lag.ms=1000")
		r.Write("table", "k=v")
		run("group reset g --share --topic table --to-latest --execute")
		r.Write("table", "k", "other=v")
		time.Sleep(time.Minute)
		require.Contains(r, run("group delete-offsets g --topic table:0"), "only whole topics")
		harness.FollowAdvice(r.T, run, "g", "Group g has missed tombstones in table-")
		require.NotContains(r, run("group describe g"), "tombstones")
		require.Contains(r, run("group list"), "share")
	})
}

// Three groups read k=v and stop, and then k is deleted. Each timer of compaction and of offsets has its default. One topic has no
// setting, and two have a deadline, of which one names its group. The test does what the commands advise.
func TestAbsentConsumer(t *testing.T) {
	long.Search(t)
	t.Parallel()
	harness.InWorld(t, func(w *harness.World, _ *kadm.Client) {
		run := func(line string) string {
			cl := w.Client()
			defer cl.Close()
			out := harness.AnyCommand(w, cl, line)
			if !strings.HasSuffix(line, "--json") {
				w.Logf("%s $ kbroker %s\n%s", time.Now().UTC().Format("Mon 15:04"), line, out)
			}
			return out
		}
		partition := func(topic string) compaction.Partition {
			var found []compaction.Partition
			require.NoError(w, json.Unmarshal([]byte(run("compaction describe "+topic+" --json")), &found))
			require.True(w, found[0].Unread.Complete)
			return found[0]
		}
		const compacted, tombstoneAt = " --config cleanup.policy=compact --config segment.bytes=1048576", int64(4)
		const deadline = " --config max.compaction.lag.ms=86400000"
		run("topic create customers --config compaction.coordination.groups=search-*" + compacted + deadline)
		run("topic create prices" + compacted)
		run("topic create stock" + compacted + deadline)
		held, unnamed := &harness.TableCopy{Group: "search-1", Topic: "customers"}, &harness.TableCopy{Group: "billing", Topic: "prices"}
		ignored := &harness.TableCopy{Group: "shop", Topic: "stock"}
		for _, c := range []*harness.TableCopy{held, unnamed, ignored} {
			writeAndRoll(w, c.Topic, "k=v")
			require.Equal(w, "v", c.CatchUp(w))
			writeAndRoll(w, c.Topic, "k")
		}

		time.Sleep(26 * time.Hour)
		out := run("compaction describe")
		require.Regexp(w, `customers-0 .* groups `, out)
		require.Regexp(w, `prices-0 .* for readers until `, out)
		require.Contains(w, out, "Group shop has missed tombstones in stock-0")
		require.Zero(w, partition("customers").SafeFrom)
		require.Equal(w, tombstoneAt+1, partition("stock").SafeFrom)
		require.Empty(w, held.CatchUp(w))
		require.Empty(w, unnamed.CatchUp(w))
		require.Equal(w, "v", ignored.CatchUp(w), "a group that a deadline overtakes keeps the deleted key")

		w.Restart()
		harness.FollowAdvice(w.T, run, "shop", "Group shop has missed tombstones in stock-0")
		ignored.Values = nil
		require.Empty(w, ignored.CatchUp(w))
		require.Empty(w, (&harness.TableCopy{Group: "newcomer", Topic: "stock"}).CatchUp(w))

		time.Sleep(10 * time.Minute)
		for _, topic := range []string{"customers", "stock"} {
			p := partition(topic)
			require.Empty(w, p.Unread.Readers, topic)
			require.Equal(w, tombstoneAt+1, p.SafeFrom, topic)
			c := &harness.TableCopy{Group: "auditor", Topic: topic}
			c.CatchUp(w)
			require.NotEmpty(w, c.Records)
			require.False(w, strings.HasSuffix(c.Records[0], " k"), "the tombstone of %s goes without another write", topic)
		}
	})
}
