package operations

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/harness"
)

func commitAt(c *harness.Cluster, group string, offsets ...int64) {
	c.Helper()
	var commits kadm.Offsets
	for p, at := range offsets {
		commits.AddOffset("t", int32(p), at, -1)
	}
	c.Admin(func(ctx context.Context, a *kadm.Client) { require.NoError(c, a.CommitAllOffsets(ctx, group, commits)) })
}

// expectLag checks the command and the metric.
func expectLag(c *harness.Cluster, group string, want int) {
	c.Helper()
	c.ExpectCommand(0, "group describe "+group, fmt.Sprintf(", lag %d TOPIC", want))
	assert.Subset(c, c.ScrapeAll(), map[string]int{"consumer_lag " + group + " t": want})
}

func TestLagAndResetCoverAllPartitionsOfATopic(t *testing.T) {
	harness.Operate(t, 3, func(_ *testing.T, c *harness.Cluster) {
		fillForLag(c).Close()
		commitAt(c, "one", 5)
		expectLag(c, "one", 25)
		c.ExpectCommand(0, "topic delete-records t:0,1 --all --execute")
		expectLag(c, "one", 10)
		c.ExpectCommand(0, "group reset one --all-topics --shift-by 1")
		c.ExpectCommand(0, "group reset one --all-topics --to-latest --execute")
		expectLag(c, "one", 0)

		commitAt(c, "ahead", 10, 99, 10)
		c.ExpectCommand(0, "group describe ahead", "has committed beyond the end of t-1")
	})
}

func TestAReaderThatHasAllCommittedRecordsHasNoLag(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		cl := fillForLag(c, kgo.TransactionalID("x"))
		defer cl.Close()
		end := func(how kgo.TransactionEndTry) {
			require.NoError(t, cl.EndTransaction(t.Context(), how))
			time.Sleep(time.Second)
		}
		begin := func() {
			require.NoError(t, cl.BeginTransaction())
			for range 2 {
				require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"}).FirstErr())
			}
		}
		end(kgo.TryCommit)
		commitAt(c, "g", 10, 10, 9)
		expectLag(c, "g", 1)
		commitAt(c, "g", 10, 10, 10)
		expectLag(c, "g", 0)

		begin()
		expectLag(c, "g", 1+4) // An open transaction counts, so that a group that it blocks is seen.
		end(kgo.TryAbort)
		expectLag(c, "g", 0)
		begin()
		end(kgo.TryCommit)
		expectLag(c, "g", 1+4+1+4)
	})
}

func TestAReaderHasNoLagInAGapAtTheEndOfATable(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1 -c delete.retention.ms=1000"+asTable)
		s.run(0, "produce t"+rows(0, 3, "v"))
		s.run(0, "key erase t key0 --yes --wait")
		time.Sleep(time.Hour)
		require.Equal(s, "1 2 ", s.run(0, "consume t --from-beginning --until end --format %o\\x20"))
		commitAt(s.Cluster, "g", 2)
		expectLag(s.Cluster, "g", 1)
		commitAt(s.Cluster, "g", 3)
		expectLag(s.Cluster, "g", 0)

		aborted := s.Txn("t")
		defer aborted.Client.Close()
		aborted.Write("key1=aborted")
		for range 99 {
			require.NoError(s, aborted.Client.ProduceSync(s.Context(), harness.RecordOf("key1=aborted")).FirstErr())
		}
		expectLag(s.Cluster, "g", 1+100)
		aborted.End(kgo.TryAbort)
		s.run(0, "compaction run t --wait")
		expectLag(s.Cluster, "g", 0)
	})
}

func TestAHealthyClusterCountsNoErrors(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		fillForLag(c).Close()
		time.Sleep(time.Minute) // The first group has had to wait for its coordinator's topic.
		before := c.ScrapeAll()
		member := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		defer member.Close()
		require.NoError(t, member.PollFetches(t.Context()).Err())
		c.ExpectCommand(0, "group describe g", "1 member")
		time.Sleep(time.Minute)
		after := c.ScrapeAll()
		for name, count := range after {
			if strings.HasPrefix(name, "request_errors_total") {
				assert.Equal(t, before[name], count, name)
			}
		}
		require.Subset(t, before, map[string]int{"consumer_subscribed g t": 0})
		require.Subset(t, after, map[string]int{"consumer_subscribed g t": 1})
	})
}
