package cluster

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// backlogRecords have 512 KiB each. At 2 MiB/s and after a burst of 8 MiB, they take four seconds.
const backlogRecords = 32

func (c *cluster) writeBacklog() {
	cl := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	for range backlogRecords {
		require.NoError(c, cl.ProduceSync(c.Context(), &kgo.Record{Topic: "backlog", Key: []byte("k"), Value: make([]byte, 512<<10)}).FirstErr())
	}
}

// pausedDuring returns how long a node's background work pauses during a job.
func (c *cluster) pausedDuring(id int32, job func()) time.Duration {
	b := c.nodes[id].node.Parts().Broker.Background()
	before, begin := b.Paused(), time.Now()
	job()
	paused := b.Paused() - before
	require.GreaterOrEqual(c, time.Since(begin), paused, "the pauses are kept")
	return paused
}

// Dynamic keys: background.io.bytes.per.second
func TestBackgroundWorkGivesWayToSmallWrites(t *testing.T) {
	operate(t, 1, func(t *testing.T, c *cluster) {
		c.createTopic("small", 1, 1)
		c.createTopic("backlog", 1, 1)
		c.writeBacklog()
		c.expectCommand(0, "config alter broker default --set background.io.bytes.per.second=2097152")
		time.Sleep(5 * time.Second)
		read := func() { require.Len(t, c.consume("backlog", backlogRecords), backlogRecords) }
		require.Zero(t, c.pausedDuring(1, read))

		writer := c.produceTo("small")
		defer writer.end()
		time.Sleep(time.Second)
		require.Greater(t, c.pausedDuring(1, read), 3*time.Second)
		create := func(n int) func() {
			return func() {
				c.admin(func(ctx context.Context, a *kadm.Client) {
					for i := range n {
						_, err := a.CreateTopic(ctx, 1, 1, nil, fmt.Sprint(n, "-", i))
						require.NoError(t, err)
					}
				})
			}
		}
		require.Zero(t, c.pausedDuring(1, create(4)))
		require.InDelta(t, 2, c.pausedDuring(1, create(6)).Seconds(), 0.2)
		require.Greater(t, c.pausedDuring(1, func() {
			c.expectCommand(0, "config alter topic backlog --set cleanup.policy=compact")
			time.Sleep(15 * time.Second)
		}), 8*time.Second, "a pass reads the log twice")
	}, "log.segment.bytes=2097152", "log.cleaner.backoff.ms=100")
}

func TestClientsAreNotPacedByDefault(t *testing.T) {
	operate(t, 1, func(t *testing.T, c *cluster) {
		c.createTopic("small", 1, 1)
		c.createTopic("backlog", 1, 1)
		c.writeBacklog()
		writer := c.produceEvery("small", time.Millisecond)
		defer writer.end()
		time.Sleep(time.Second)
		require.True(t, c.nodes[1].node.Parts().Broker.Background().Holding(time.Now()))
		require.Zero(t, c.pausedDuring(1, func() {
			require.Len(t, c.consume("backlog", backlogRecords), backlogRecords)
			c.admin(func(ctx context.Context, a *kadm.Client) {
				for i := range 10 {
					_, err := a.CreateTopic(ctx, 1, 1, nil, fmt.Sprint("t", i))
					require.NoError(t, err)
				}
			})
		}))
	})
}

func TestACatchUpGivesWayUnlessThePartitionNeedsTheReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, brokerOnly, brokerOnly}, "background.io.bytes.per.second=2097152")
		defer c.close()
		c.createTopic("small", 1, 3)
		c.createTopic("backlog", 1, 1)
		c.expectCommand(0, "reassign start backlog:0=1")
		c.writeBacklog()
		time.Sleep(5 * time.Second)
		writer := c.produceEvery("small", time.Millisecond)
		defer writer.end()
		time.Sleep(time.Second)
		growTo := func(brokers ...int32) func() {
			return func() {
				c.admin(func(ctx context.Context, a *kadm.Client) {
					_, err := a.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"backlog": {0: brokers}})
					require.NoError(t, err)
				})
				c.await("the new replica", func() bool {
					return len(c.nodes[1].node.Parts().Broker.Image().Topic("backlog").Partitions[0].ISR) == len(brokers)
				})
			}
		}
		require.Zero(t, c.pausedDuring(2, growTo(1, 2)), "the second copy")
		require.Greater(t, c.pausedDuring(3, growTo(1, 2, 3)), 2*time.Second)
	})
}
