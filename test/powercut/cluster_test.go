package powercut

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/internal/load"
	"github.com/kbroker/kbroker/test/internal/loopdisk"
)

const (
	// patience bounds every wait. It only has to be long enough for a busy machine.
	patience   = 2 * time.Minute
	retryPause = 50 * time.Millisecond
)

// nodeSettings say nothing about syncs. The internal topics have enough partitions that one client's sync seldom saves another's write.
var nodeSettings = map[string]string{
	"min.insync.replicas": "2", "share.coordinator.state.topic.min.isr": "2", "auto.create.topics.enable": "false",
	"offsets.topic.num.partitions": "16", "transaction.state.log.num.partitions": "16",
	"broker.heartbeat.interval.ms": "300", "replica.fetch.backoff.ms": "100", "log.dir.reserve.bytes": "4194304",
	"log.initial.task.delay.ms": "0", "log.retention.check.interval.ms": "500", "log.segment.delete.delay.ms": "500",
	"log.cleaner.backoff.ms": "200", "log.cleaner.delete.retention.ms": "1000", "log.cleaner.min.cleanable.ratio": "0.01",
	"log.cleaner.max.compaction.lag.ms": "31536000000", // Without a deadline, tombstones would outlast most runs.
}

// cluster is a set of nodes that share one power supply.
type cluster struct {
	*kit.Cluster
	t     *testing.T
	disks []loopdisk.Disk
}

func newCluster(t *testing.T, workspace *kafka.Workspace, nodes int) *cluster {
	prepared := kit.Prepare(t, workspace, kafka.Options{Nodes: nodes, Binary: *binary, Config: nodeSettings})
	c := &cluster{Cluster: prepared, t: t}
	for _, n := range c.Nodes() {
		// The periodic commits of ext4 would save what a node has not synced.
		d, err := loopdisk.New(n.LogDir(), "commit=600")
		require.NoError(t, err)
		t.Cleanup(func() {
			n.Kill()
			require.NoError(t, d.Unmount())
		})
		require.NoError(t, n.Configure(append(strings.Fields(*override), "log.dirs="+logDir(d))...))
		c.disks = append(c.disks, d)
	}
	return c
}

func logDir(d loopdisk.Disk) string { return filepath.Join(d.Dir, "logs") }

func (c *cluster) launch() {
	for _, n := range c.Nodes() {
		require.NoError(c.t, n.Launch())
	}
}

func (c *cluster) start() {
	c.launch()
	require.NoError(c.t, c.AwaitBrokers(c.t.Context(), len(c.disks)))
}

// restartOne stops a node cleanly, and returns while its logs join the journal and the ISR, or soon after.
func (c *cluster) restartOne() {
	n := c.Nodes()[rand.N(len(c.disks))]
	c.StopNodes(n)
	c.StartNodes(n)
	time.Sleep(rand.N(time.Second))
}

// cutPower halts the disks before it waits for the processes, which would first finish the syncs that they have begun.
func (c *cluster) cutPower() {
	for _, n := range c.Nodes() {
		require.True(c.t, n.Running(), "node %d has ended by itself", n.ID)
		require.NoError(c.t, syscall.Kill(n.PID(), syscall.SIGKILL))
	}
	for _, d := range c.disks {
		require.NoError(c.t, d.Halt())
	}
	for i, n := range c.Nodes() {
		n.Kill()
		require.NoError(c.t, c.disks[i].ReplaceByCopy())
	}
}

// awaitCheckpoint returns once the nodes have removed their present journal files. Only the segments have those records then.
func (c *cluster) awaitCheckpoint() {
	var files []string
	for _, d := range c.disks {
		found, _ := filepath.Glob(filepath.Join(logDir(d), "journal-*.wal"))
		require.NotEmpty(c.t, found, "%s has no journal", logDir(d))
		files = append(files, found...)
	}
	for _, file := range files {
		require.Eventually(c.t, func() bool {
			_, err := os.Stat(file)
			return errors.Is(err, os.ErrNotExist)
		}, patience, retryPause, "no checkpoint has removed %s", file)
	}
}

// loseReplicas deletes the partitions of a stopped node. What it has led then survives only if the followers have synced it too.
func (c *cluster) loseReplicas(node int) {
	segments, _ := filepath.Glob(filepath.Join(logDir(c.disks[node]), "*-[0-9]*", "*.log"))
	require.NotEmpty(c.t, segments)
	for _, segment := range segments {
		if dir := filepath.Dir(segment); !strings.Contains(filepath.Base(dir), "metadata") {
			require.NoError(c.t, os.RemoveAll(dir))
		}
	}
}

// connect returns a client that ends with ctx.
func (c *cluster) connect(ctx context.Context, opts ...kgo.Opt) *kgo.Client {
	cl, err := load.NewClient(append([]kgo.Opt{
		kgo.WithContext(ctx), kit.Seeds(c.Bootstrap()), kgo.ProducerLinger(time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.StopProducerOnDataLossDetected(),
	}, opts...)...)
	if err != nil {
		panic(err) // only invalid options cause it
	}
	context.AfterFunc(ctx, cl.Close)
	return cl
}

// retry repeats an attempt until it succeeds, finds wrong data or gets a broker's final refusal.
func retry(ctx context.Context, attempt func() error) error {
	w := kit.Wait{Patience: 2 * patience, Pause: retryPause, Final: isFinalRefusal}
	return w.For(ctx, "a request to succeed", func(context.Context) error { return attempt() })
}

func isFinalRefusal(err error) bool {
	answer, answered := errors.AsType[*kerr.Error](err)
	return answered && !answer.Retriable && !errors.Is(err, kerr.ConcurrentTransactions)
}
