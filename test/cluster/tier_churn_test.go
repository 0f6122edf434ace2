package cluster

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/test/long"
)

var tierHistories = flag.Uint64("tier-histories", 2, "the number of random histories of a compacted, tiered topic")

// Transactions cross the ends of objects and segments, while brokers leave, lose their disks and move their logs. The topic
// leaves the tier meanwhile, and enters it again.
func TestRandomHistoriesOfACompactedTier(t *testing.T) {
	long.Search(t)
	for seed := range *tierHistories {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			configs := fmt.Sprintf("delete.retention.ms=5000 local.retention.ms=%d remote.storage.enable=%t",
				[]int{-2, 1, 40_000}[r.IntN(3)], r.IntN(3) > 0)
			withCompactedTier(t, 3, configs, func(c *cluster) { c.playTierHistory(r) }, "log.dirs=/data,/more")
		})
	}
}

func (c *cluster) playTierHistory(r *rand.Rand) {
	x, want := c.txn("t"), map[string]string{}
	defer x.cl.Close()
	for round := range 14 {
		switch round {
		case 3:
			c.setTopicConfigs("t", "remote.storage.enable=true")
		case 8:
			c.setTopicConfigs("t", "remote.log.leave=download")
		case 11:
			c.await("the end of the tier", func() bool { return c.tierID().IsZero() })
			c.setTopicConfigs("t", "remote.storage.enable=true")
		}
		next := served{values: maps.Clone(want)}
		require.NoError(c, x.cl.BeginTransaction())
		for i := range 1 + r.IntN(3) {
			rec := recordOf(fmt.Sprint("k", r.IntN(6), []string{"", fmt.Sprint("=", round, i)}[r.IntN(2)]))
			require.NoError(c, x.cl.ProduceSync(c.Context(), rec).FirstErr())
			next.add(rec)
			c.disturbBrokers(r)
		}
		commit := r.IntN(3) > 0
		if x.end(kgo.TransactionEndTry(commit)); commit {
			want = next.values
		}
		time.Sleep(time.Duration(5+r.IntN(40)) * time.Second)
		for _, n := range c.running()[1:] {
			s := c.serves(n, "t", kgo.ReadCommitted())
			require.Equal(c, s.highWatermark, s.lastStable, "round %d, broker %d", round, n.id)
			require.Equal(c, want, s.values, "round %d, broker %d", round, n.id)
		}
	}
	c.putAndWait(3*time.Minute, "last=1")
	require.Len(c, c.serves(c.leader("t", 0), "t", kgo.ReadUncommitted()).records, len(want)+1)
	c.requireEverywhere(c.inBucket("t"))
}

// disturbBrokers leaves at most one broker stopped.
func (c *cluster) disturbBrokers(r *rand.Rand) {
	switch n, event := c.nodes[2+r.Int32N(3)], r.IntN(4); {
	case n.node == nil:
		if event == 0 {
			n.disk = memfs.New()
		}
		require.NoError(c, n.start())
		c.awaitInSync()
	case event == 0:
		require.NoError(c, n.node.Parts().Broker.MoveReplica(model.TopicPartition{Topic: "t"}, []string{"/data", "/more"}[r.IntN(2)]))
	case len(c.running()) == len(c.nodes):
		require.NoError(c, n.stop())
	}
	time.Sleep(time.Duration(1+r.IntN(15)) * time.Second)
}
