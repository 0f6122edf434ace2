package storage

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

const (
	// Each partition of a crashed cluster has acknowledged recordsBeforeCrash records, and syncedBeforeCrash of them are synced.
	recordsBeforeCrash = 60
	syncedBeforeCrash  = 40
)

// newCrashedCluster writes to three partitions with acks=all and kills all three nodes at once. The nodes in lossy lose what
// they had not synced. The cluster opts out of syncs, because it would otherwise lose nothing.
func newCrashedCluster(t *testing.T, minISR int, lossy ...int32) *harness.Cluster {
	c := harness.NewCluster(t, []string{harness.Combined, harness.Combined, harness.Combined},
		fmt.Sprint("min.insync.replicas=", minISR), harness.Unsynced)
	c.CreateTopic("t", 3, 3)
	c.SetTopicConfigs("t", fmt.Sprint("flush.messages=", syncedBeforeCrash))
	c.AwaitInSync()
	cl := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for i := range int32(3 * recordsBeforeCrash) {
		r := &kgo.Record{Topic: "t", Partition: i % 3, Value: []byte(strconv.Itoa(int(i / 3)))}
		require.NoError(t, cl.ProduceSync(t.Context(), r).FirstErr())
	}
	cl.Close()
	time.Sleep(10 * time.Second) // the high watermarks are stored
	survives := map[int32]int{1: 100, 2: 100, 3: 100}
	for _, id := range lossy {
		survives[id] = 0
	}
	for _, n := range c.Running() {
		n.Kill(1, survives[n.ID])
	}
	return c
}

// requireEnds checks the end of every partition of t.
func requireEnds(c *harness.Cluster, want int64) {
	c.Helper()
	c.Admin(func(ctx context.Context, a *kadm.Client) {
		ends, err := a.ListEndOffsets(ctx, "t")
		require.NoError(c, err)
		for p := range int32(3) {
			require.NoError(c, ends["t"][p].Err)
			require.Equal(c, want, ends["t"][p].Offset, "partition %d", p)
		}
	})
}

func TestNoAcknowledgedRecordIsLostWhenAllNodesCrash(t *testing.T) {
	for i, tc := range []struct {
		lossy []int32
		last  int32 // returns long after the others; 0 for none
	}{
		{[]int32{1}, 1}, {[]int32{2}, 2}, {[]int32{3}, 3},
		{[]int32{1}, 0}, {[]int32{2}, 3}, {[]int32{3}, 1},
		{[]int32{2, 3}, 1}, {[]int32{1, 3}, 3}, {[]int32{1, 2}, 0},
	} {
		t.Run(fmt.Sprintf("%v lose their tails, %d returns last", tc.lossy, tc.last), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCrashedCluster(t, 1+i%2, tc.lossy...)
				defer c.Close()
				if tc.last == 0 {
					c.StartTogether(1, 2, 3)
				} else {
					c.StartTogether(tc.last%3+1, (tc.last+1)%3+1)
					time.Sleep(15 * time.Second)
					c.ExpectFinding(1, "election-waiting", fmt.Sprintf("t-0, t-1, t-2 waits for broker %d", tc.last), "kbroker leader elect --unclean t")
					c.StartTogether(tc.last)
				}
				c.AwaitInSync()
				c.ExpectCommand(0, "health --wait 10s")
				c.ExpectHealthyWithout("data-loss")
				requireEnds(c, recordsBeforeCrash)
				require.Len(t, c.Consume("t", recordsBeforeCrash), recordsBeforeCrash)
			})
		})
	}
}

func TestGoingOnWithoutTheOnlyCompleteReplicaIsReported(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCrashedCluster(t, 2, 1, 2)
		defer c.Close()
		c.StartTogether(1, 2)
		time.Sleep(15 * time.Second)
		active := c.ActiveController()
		c.ExpectCommand(0, "leader elect --unclean t")
		c.ExpectFinding(1, "data-loss", "unclean election", "(offsets from 40 on)")
		require.Equal(t, int64(3), active.Node.Parts().Controller.Elections()["unclean"])
		require.Equal(t, int64(3), active.Node.Parts().Losses.Totals().Events[dataloss.UncleanElection])

		c.StartTogether(3)
		c.AwaitInSync()
		requireEnds(c, syncedBeforeCrash)
		require.Equal(t, int64(3*(recordsBeforeCrash-syncedBeforeCrash)), c.Nodes[3].Node.Parts().Losses.Totals().TruncatedOffsets)
		for _, n := range []*harness.Node{c.Nodes[3], active} {
			time.Sleep(time.Second)
			n.Kill(1, 0)
			c.StartTogether(n.ID)
			c.AwaitInSync()
		}
		findings := []string{"an unclean election may have lost", "t-0 on broker 3 (offsets 40 to 59)"}
		c.ExpectFinding(1, "data-loss", findings...)
		require.NoError(t, c.ExpectHealth(0, "--wait 2m").Check("data-loss", findings...))
	})
}

// The others must not follow a replica that restarts with less than it had, however quickly it does.
func TestAReplicaThatLosesPowerAloneLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrashedCluster(t, 1)
		defer c.Close()
		c.StartTogether(1, 2, 3)
		c.AwaitInSync()
		cl := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer cl.Close()
		for _, n := range c.Running() {
			for p := range int32(3) {
				require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: p}).FirstErr())
			}
			n.Kill(1, 0)
			c.StartTogether(n.ID)
			c.ExpectCommand(0, "health --wait 1m")
			requireEnds(c, recordsBeforeCrash+int64(n.ID))
		}
	})
}
