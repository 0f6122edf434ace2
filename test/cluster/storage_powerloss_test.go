package cluster

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/dataloss"
)

const (
	// Each partition of a crashed cluster has acknowledged recordsBeforeCrash records, and syncedBeforeCrash of them are synced.
	recordsBeforeCrash = 60
	syncedBeforeCrash  = 40
)

// newCrashedCluster writes to three partitions with acks=all and kills all three nodes at once. The nodes in lossy lose what
// they had not synced.
func newCrashedCluster(t *testing.T, minISR int, lossy ...int32) *cluster {
	c := newCluster(t, []string{combined, combined, combined},
		fmt.Sprint("min.insync.replicas=", minISR), fmt.Sprint("log.flush.interval.messages=", syncedBeforeCrash))
	c.createTopic("t", 3, 3)
	c.awaitInSync()
	cl := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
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
	for _, n := range c.running() {
		n.kill(1, survives[n.id])
	}
	return c
}

// startTogether starts nodes that need each other for a quorum.
func (c *cluster) startTogether(ids ...int32) {
	c.Helper()
	errs := make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { errs[i] = c.nodes[id].start() })
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(c, err)
	}
}

// requireEnds checks the end of every partition of t.
func (c *cluster) requireEnds(want int64) {
	c.Helper()
	c.admin(func(ctx context.Context, a *kadm.Client) {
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
				defer c.close()
				if tc.last == 0 {
					c.startTogether(1, 2, 3)
				} else {
					c.startTogether(tc.last%3+1, (tc.last+1)%3+1)
					time.Sleep(15 * time.Second)
					c.expectCommand(1, "health", fmt.Sprintf("t-0, t-1, t-2 waits for broker %d", tc.last), "kbroker leader elect --unclean t")
					c.startTogether(tc.last)
				}
				c.awaitInSync()
				require.NotContains(t, c.expectCommand(0, "health --wait 10s"), "lost")
				c.requireEnds(recordsBeforeCrash)
				require.Len(t, c.consume("t", recordsBeforeCrash), recordsBeforeCrash)
			})
		})
	}
}

func TestGoingOnWithoutTheOnlyCompleteReplicaIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrashedCluster(t, 2, 1, 2)
		defer c.close()
		c.startTogether(1, 2)
		time.Sleep(15 * time.Second)
		active := c.activeController()
		c.expectCommand(0, "leader elect --unclean t")
		c.expectCommand(1, "health", "an unclean election may have lost acknowledged records", "(offsets from 40 on)")
		require.Equal(t, int64(3), active.node.Parts().Controller.Elections()["unclean"])
		require.Equal(t, int64(3), active.node.Parts().Losses.Totals().Events[dataloss.UncleanElection])

		c.startTogether(3)
		c.awaitInSync()
		c.requireEnds(syncedBeforeCrash)
		require.Equal(t, int64(3*(recordsBeforeCrash-syncedBeforeCrash)), c.nodes[3].node.Parts().Losses.Totals().TruncatedOffsets)
		for _, n := range []*clusterNode{c.nodes[3], active} {
			time.Sleep(time.Second)
			n.kill(1, 0)
			c.startTogether(n.id)
			c.awaitInSync()
		}
		findings := []string{"an unclean election may have lost", "t-0 on broker 3 (offsets 40 to 59)"}
		c.expectCommand(1, "health", findings...)
		c.expectCommand(0, "health --wait 2m", findings...)
	})
}

// The others must not follow a replica that restarts with less than it had, however quickly it does.
func TestAReplicaThatLosesPowerAloneLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrashedCluster(t, 1)
		defer c.close()
		c.startTogether(1, 2, 3)
		c.awaitInSync()
		cl := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer cl.Close()
		for _, n := range c.running() {
			for p := range int32(3) {
				require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: p}).FirstErr())
			}
			n.kill(1, 0)
			c.startTogether(n.id)
			c.expectCommand(0, "health --wait 1m")
			c.requireEnds(recordsBeforeCrash + int64(n.id))
		}
	})
}
