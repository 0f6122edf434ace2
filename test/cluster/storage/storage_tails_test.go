package storage

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// longestWriteDuring writes one record after another to a topic while job runs, and returns the longest wait for an acknowledgement.
func longestWriteDuring(c *harness.Cluster, topic string, pause time.Duration, job func()) (longest time.Duration) {
	cl := c.Client(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0))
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
	long.Test(t)
	// The write, its fetch and their answers take a millisecond each. It may just have missed the answer to an earlier fetch.
	const messages = 6 * time.Millisecond
	// Between rare writes a fetch waits long enough to be interrupted. The follower then connects again, and asks for the
	// versions and the cluster id: three more round trips.
	limits := map[time.Duration]time.Duration{time.Millisecond: messages, 53 * time.Millisecond: messages + 6*time.Millisecond}
	const topics = 30
	jobs := map[string]func(*harness.Cluster, context.Context, *kadm.Client){
		"topics are made and deleted": func(c *harness.Cluster, ctx context.Context, a *kadm.Client) {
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
		"replicas move": func(c *harness.Cluster, ctx context.Context, a *kadm.Client) {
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
					c := harness.NewCluster(t, []string{harness.Combined, harness.Combined, harness.Combined})
					defer c.Close()
					c.CreateTopic("small", 1, 3)
					c.CreateTopic("backlog", 1, 2)
					time.Sleep(5 * time.Second)
					longest := longestWriteDuring(c, "small", pause, func() {
						c.Admin(func(ctx context.Context, a *kadm.Client) { job(c, ctx, a) })
					})
					require.LessOrEqual(t, longest, limit)
				})
			})
		}
	}
}

// syncGate makes every sync last until further writes have been acknowledged.
type syncGate struct {
	*testing.T
	shut         atomic.Bool
	acknowledged atomic.Int64
	passed       sync.Map // "node path"
}

// restart starts a stopped node with its disk behind the gate.
func (g *syncGate) restart(n *harness.Node, settings ...string) error {
	o, err := n.Options(settings...)
	if err != nil {
		return err
	}
	disk := faultfs.New(n.Disk, 1)
	disk.SetHook(func(call faultfs.Call) error {
		if call.Op&(faultfs.OpSync|faultfs.OpSyncDir) != 0 && g.shut.Load() {
			g.hold(fmt.Sprint(n.ID, " ", call.Path))
		}
		return nil
	})
	o.FS = disk
	n.Node, err = node.Start(context.Background(), o)
	return err
}

func (g *syncGate) hold(what string) {
	const writes = 2 // the first may have been on its way
	for until, begin := g.acknowledged.Load()+writes, time.Now(); g.shut.Load() && g.acknowledged.Load() < until; time.Sleep(time.Millisecond) {
		if time.Since(begin) > time.Minute {
			g.Errorf("no write is acknowledged while node %s is synced", what)
			g.shut.Store(false)
		}
	}
	g.passed.Store(what, true)
}

// saw reports whether a node has synced a file with that part in its name.
func (g *syncGate) saw(node int32, part string) (found bool) {
	for what := range g.passed.Range {
		found = found || (strings.HasPrefix(what.(string), fmt.Sprint(node, " ")) && strings.Contains(what.(string), part))
	}
	return found
}

// The cluster has opted out of syncs. A write that waits for a sync, or for a lock or a loop that does, waits for ever here. The clock is the real one, because virtual time
// stands still while a goroutine waits for a lock.
func TestNoWriteWaitsForASync(t *testing.T) {
	long.Test(t)
	const leader = 1
	c := harness.NewCluster(t, []string{harness.Combined, harness.BrokerOnly, harness.BrokerOnly}, "log.segment.bytes=1048576", "log.cleaner.backoff.ms=10",
		harness.Unsynced)
	defer c.Close()
	gate := &syncGate{T: t}
	for _, id := range []int32{3, 2, 1} {
		require.NoError(t, c.Nodes[id].Stop())
	}
	c.Each(func(n *harness.Node) error { return gate.restart(n, "log.retention.check.interval.ms=100") })
	c.ExpectCommand(0, "topic create busy --replication-factor 3 --config cleanup.policy=compact,delete --config min.cleanable.dirty.ratio=0")
	c.ExpectCommand(0, "reassign start busy:0=1,2,3")
	c.Await("the first replica as the leader", func() bool {
		c.CommandLine("leader elect")
		return c.Leader("busy", 0).ID == leader
	})
	cl := c.Client(kgo.DefaultProduceTopic("busy"), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	var over atomic.Bool
	var writer sync.WaitGroup
	defer func() { gate.shut.Store(false); over.Store(true); writer.Wait() }()
	writer.Go(func() {
		for !over.Load() && assert.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Key: []byte("k"), Value: make([]byte, 30_000)}).FirstErr()) {
			gate.acknowledged.Add(1)
		}
	})
	c.Await("followers that keep up", func() bool { return t.Failed() || gate.acknowledged.Load() > 10 })
	gate.shut.Store(true)
	awaitSync := func(node int32, part string) {
		c.Await("a sync of "+part, func() bool { return t.Failed() || gate.saw(node, part) })
	}
	awaitSync(leader, ".cleaned")
	awaitSync(3, ".cleaned")
	gate.passed.Clear()
	c.ExpectCommand(0, "config alter topic busy --set retention.bytes=1")
	for id := range c.Nodes { // the followers adopt what the leader's retention has done
		awaitSync(id, "log-start-offset-checkpoint")
	}
	for _, line := range []string{"topic delete-records busy --all --execute", "topic create other --partitions 3 --replication-factor 3", "topic delete other"} {
		c.ExpectCommand(0, line)
	}
	awaitSync(3, "other-0")
}
