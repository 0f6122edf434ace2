package mirror

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// createCompacted creates the topic t in the source. Its tombstones and markers live for a second.
func (p *pair) createCompacted(flags ...string) {
	p.Helper()
	p.source.ExpectCommand(0, "topic create t --config cleanup.policy=compact --config delete.retention.ms=1000 --config segment.ms=1000 "+
		"--config max.compaction.lag.ms="+harness.DistantDeadline+" "+
		strings.Join(flags, " "))
}

// compactTo compacts the topic t until it has exactly some records.
func compactTo(c *harness.Cluster, want ...string) {
	c.Helper()
	for try := 0; try < 10 && !slices.Equal(want, c.CommittedRecords("t")); try++ {
		c.ExpectCommand(0, "compaction run t --wait")
		time.Sleep(20 * time.Second)
	}
	require.Equal(c, want, c.CommittedRecords("t"))
}

// kafka-go and KafkaJS cannot read a run of batches without records.
func TestCompactionLeavesNoRunOfEmptyBatches(t *testing.T) {
	withPair(t, side{}, side{}, func(p *pair) {
		p.createCompacted()
		value := "a=" + harness.Noise(20_000) // It would not pay to rewrite this segment only for an empty batch.
		p.source.AppendRecords("t", value)
		p.mirror()
		n := p.target.Nodes[1]
		for round := range 3 {
			abort(p.source, "t", 3)
			abort(p.source, "t", 1)
			p.catchUp()
			compactTo(p.target, "0 "+value, fmt.Sprint(6*round+6, " ABORT")) // The last batch of a log stays.
			var counts []int32
			for _, path := range n.PathsIn("/data/t-0", ".log") {
				for b := range record.Split(n.File(path)) {
					counts = append(counts, b.Count())
				}
			}
			require.Equal(p, []int32{1, 1}, counts, "the records in each batch")
		}
		n.Restart() // The mirror compares the last batch, which the cleaner has rewritten.
		p.source.AppendRecords("t", "a=2")
		p.catchUp()
		compactTo(p.target, "19 a=2")
		p.target.ExpectCommand(0, "key get t a", `value="2"`)
		p.target.ExpectCommand(0, "mirror verify prod", "1 equal")
	})
}

func TestAKeyIsErasedInTheSourceAndThenInTheCopy(t *testing.T) {
	withPair(t, side{}, side{}, func(p *pair) {
		p.createCompacted()
		p.source.AppendRecords("t", "alice="+harness.MarkedValue, "bob=1")
		p.mirror()
		p.target.ExpectCommand(1, "undo t --since @1 --until 2999-01-01 --execute", "stopped after 0 of 2 writes", "mirror prod")
		refusal := p.target.ExpectCommand(1, "key erase t alice --yes", "erase the key in the source")
		require.NotEmpty(p, p.target.PlacesOfMarked())

		p.source.ExpectCommand(0, harness.EraseAliceIn("t", "5m"))
		p.target.Follow(refusal, `mirror wait prod t`)
		p.target.ExpectCommand(0, harness.EraseAliceIn("t", "5m"))
		require.Empty(p, p.target.PlacesOfMarked())
		time.Sleep(2 * time.Minute)
		require.Equal(p, []string{"1 bob=1"}, p.target.Serves(p.target.Leader("t", 0), "t", kgo.ReadCommitted()).Records, "the tombstone needs no further write")
		require.NotContains(p, p.target.ExpectCommand(0, "compaction describe t --erasure", "from the arrival of its tombstone"), "not known yet")
	})
}

func TestAMissedTombstoneConcernsOnlyTheCopysReadersAndErasure(t *testing.T) {
	withPair(t, side{}, side{}, func(p *pair) {
		p.createCompacted("--config compaction.coordination.reset.clients=kbroker-*")
		p.source.AppendRecords("t", "alice="+harness.MarkedValue, "bob=1")
		p.mirror()
		p.target.SetTopicConfigs("t", "compaction.coordination.groups=g")
		p.target.CommitOffset("g", "t", 2)
		p.target.ExpectCommand(0, "mirror pause prod")
		p.source.AppendRecords("t", "alice", "carol=1")
		compactTo(p.source, "1 bob=1", "3 carol=1")
		p.target.ExpectCommand(0, "mirror resume prod")
		p.catchUp()

		compactTo(p.target, "1 bob=1", "2 alice", "3 carol=1")
		time.Sleep(2 * time.Minute)
		require.NotContains(p, p.source.Expect(0, "compaction describe t --erasure"), "kbroker-mirror")
		require.Empty(p, p.source.FindingCodes())
		require.Contains(p, p.target.CommittedRecords("t"), "2 alice", "group g holds it")
		p.target.CommitOffset("g", "t", 4)
		compactTo(p.target, "1 bob=1", "3 carol=1")

		saved := p.target.PlacesOfMarked()
		require.Len(p, saved, 1)
		p.target.ExpectCommand(0, "compaction describe t --erasure", strings.TrimPrefix(saved[0], "1:"))
		p.target.AwaitFinding("removed-values-saved")
	})
}

// Without max.compaction.lag.ms, the copy keeps a tombstone for its own readers as any other topic does.
func TestTombstoneOfAnErasedKeyStaysInTheCopyForItsReaders(t *testing.T) {
	withPair(t, side{}, side{}, func(p *pair) {
		p.source.ExpectCommand(0, "topic create t --config cleanup.policy=compact --config delete.retention.ms=20000")
		p.source.AppendRecords("t", "alice="+harness.MarkedValue, "bob=1")
		p.mirror()
		p.source.ExpectCommand(0, harness.EraseAliceIn("t", "5m"))
		p.catchUp()
		p.target.ExpectCommand(0, harness.EraseAliceIn("t", "5m"))
		served := func() []string { return p.target.Serves(p.target.Leader("t", 0), "t", kgo.ReadCommitted()).Records }
		time.Sleep(5 * time.Minute)
		require.Equal(p, []string{"1 bob=1", "2 alice"}, served())
		time.Sleep(7 * time.Minute)
		require.Equal(p, []string{"1 bob=1"}, served())
	})
}
