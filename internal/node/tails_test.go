package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// longestWriteDuring writes one record after another to a topic while job runs, and returns the longest wait for an acknowledgement.
func (c *cluster) longestWriteDuring(topic string, pause time.Duration, job func()) (longest time.Duration) {
	cl := c.client(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0))
	defer cl.Close()
	write := func() error { return cl.ProduceSync(c.Context(), kgo.StringRecord("v")).FirstErr() }
	require.NoError(c, write()) // connects
	var over atomic.Bool
	var writer sync.WaitGroup
	var err error
	writer.Go(func() {
		for ; err == nil && !over.Load(); time.Sleep(pause) {
			begin := time.Now()
			err = write()
			longest = max(longest, time.Since(begin))
		}
	})
	job()
	over.Store(true)
	writer.Wait()
	require.NoError(c, err)
	return longest
}

// Virtual time passes only on the network and in timers. So a write that takes longer than its messages has waited for a backoff or a
// timeout, on any machine.
func TestOtherTopicsNeverMakeAWriteWaitForATimer(t *testing.T) {
	// The write, its fetch and their answers take a millisecond each. It may just have missed the answer to an earlier fetch.
	const messages = 6 * time.Millisecond
	// Between rare writes a fetch waits long enough to be interrupted. The follower then connects again and asks for the versions.
	limits := map[time.Duration]time.Duration{time.Millisecond: messages, 53 * time.Millisecond: messages + 4*time.Millisecond}
	const topics = 30
	jobs := map[string]func(*cluster, context.Context, *kadm.Client){
		"topics are made and deleted": func(c *cluster, ctx context.Context, a *kadm.Client) {
			for i := range topics {
				_, err := a.CreateTopic(ctx, 3, 3, nil, fmt.Sprint("t", i))
				require.NoError(c, err)
				time.Sleep(time.Duration(i*i) * time.Millisecond)
			}
			for i := range topics {
				_, err := a.DeleteTopic(ctx, fmt.Sprint("t", i))
				require.NoError(c, err)
				time.Sleep(time.Duration(i*i) * time.Millisecond)
			}
		},
		"replicas move": func(c *cluster, ctx context.Context, a *kadm.Client) {
			for i := range int32(topics) {
				_, err := a.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"backlog": {0: {1 + i%3, 1 + (i+1)%3}}})
				require.NoError(c, err)
				time.Sleep(time.Second)
			}
		},
	}
	for name, job := range jobs {
		for pause, limit := range limits {
			t.Run(fmt.Sprint(name, ", a write every ", pause), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t, []string{combined, combined, combined})
					defer c.close()
					c.createTopic("small", 1, 3)
					c.createTopic("backlog", 1, 2)
					time.Sleep(5 * time.Second)
					longest := c.longestWriteDuring("small", pause, func() {
						c.admin(func(ctx context.Context, a *kadm.Client) { job(c, ctx, a) })
					})
					require.LessOrEqual(t, longest, limit)
				})
			})
		}
	}
}
