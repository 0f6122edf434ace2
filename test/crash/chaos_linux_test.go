package crash

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

var (
	chaosFor   = flag.Duration("chaos", 15*time.Second, "how long TestClusterUnderChaos goes on")
	chaosSeed  = flag.Uint64("chaos.seed", 1, "which faults it chooses")
	chaosLight = flag.Bool("chaos.light", false, "write a tenth of the records, for a long run beside other work")
)

const (
	chaosNodes      = 3
	chaosPartitions = 6
	chaosSession    = 2 * time.Second
)

// chaos is a cluster on a network that can be cut, a load on it, and a choice of faults.
type chaos struct {
	*testing.T
	net   *network
	nodes []*process // node i+1 on host i+1
	rng   *rand.Rand
	round int
	// survivor is the node that is never killed, or 0.
	survivor int

	client *kgo.Client
	admin  *kadm.Client
	sent   int // read it when the load has ended
	acked  atomic.Int64
	read   atomic.Int64
	// consumed gets the result of the consumer.
	consumed chan error
	// verified has the offsets below which all replicas were found right.
	verified [chaosPartitions]int64
}

// Nodes are killed, frozen, slowed down and cut off, one at a time and sometimes all at once, while idempotent producers write
// and a consumer reads. The clients must recover by themselves. No acknowledged record may be lost, duplicated or reordered, and
// all replicas must end up equal. The seed chooses the faults but not their timing.
func TestClusterUnderChaos(t *testing.T) {
	long.Test(t)
	if os.Geteuid() != 0 {
		t.Skip("network namespaces take root")
	}
	t.Parallel()
	c := newChaos(t)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { c.consumed <- c.consume(ctx) }()
	if isSoak() {
		c.soak()
	} else {
		c.runUntil(time.Now().Add(*chaosFor))
	}
	cancel()
	require.NoError(t, <-c.consumed)
	t.Logf("%d records written and read", c.sent)
}

// runUntil strikes the loaded cluster until the deadline. Every minute it deletes the records that it has verified, so that a
// long run needs no more disk than a short one.
func (c *chaos) runUntil(deadline time.Time) {
	for time.Now().Before(deadline) {
		c.deleteVerified()
		c.underLoad(func() {
			for begin := time.Now(); time.Since(begin) < time.Minute && time.Now().Before(deadline); {
				c.progress()
				c.strike()
				c.progress()
				if c.rng.IntN(2) == 0 { // else the next fault meets replicas that are not in sync
					c.awaitInSync()
				}
			}
		})
	}
}

// underLoad calls do while the producer writes, and then verifies all that was written.
func (c *chaos) underLoad(do func()) {
	during(c.load, do)
	require.NoError(c, c.client.Flush(c.Context()))
	require.Equal(c, int64(c.sent), c.acked.Load())
	require.Eventually(c, func() bool { return c.read.Load() == int64(c.sent) || len(c.consumed) > 0 }, waitTimeout, 10*time.Millisecond, "the consumer does not get everything")
	if len(c.consumed) > 0 {
		c.Fatal("the consumer has ended:", <-c.consumed)
	}
	c.awaitInSync()
	c.compareReplicas()
}

// during runs background for as long as do takes, and waits for its end unless do has failed the test.
func during(background func(stop <-chan struct{}), do func()) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var running sync.WaitGroup
	running.Go(func() { background(ctx.Done()) })
	do()
	cancel()
	running.Wait()
}

func (c *chaos) deleteVerified() {
	if c.sent == 0 {
		return
	}
	var below kadm.Offsets
	for p, offset := range c.verified {
		below.AddOffset("t", int32(p), offset, -1)
	}
	require.Eventually(c, func() bool {
		deleted, err := c.admin.DeleteRecords(c.Context(), below)
		return err == nil && deleted.Error() == nil
	}, waitTimeout, 50*time.Millisecond, "verified records cannot be deleted")
}

func newChaos(t *testing.T) *chaos {
	t.Helper()
	c := &chaos{T: t, net: newNetwork(t, chaosNodes), rng: rand.New(rand.NewPCG(*chaosSeed, 0)), consumed: make(chan error, 1)}
	var voters, seeds []string
	for i := 1; i <= chaosNodes; i++ {
		voters = append(voters, fmt.Sprintf("%d@%s:9093", i, c.net.addr(i)))
		seeds = append(seeds, c.net.addr(i)+":9092")
	}
	for i := 1; i <= chaosNodes; i++ {
		host := c.net.addr(i)
		p := newProcess(t, append(soakSettings(host), fmt.Sprintf("node.id=%d", i), "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT", "controller.quorum.voters="+strings.Join(voters, ","),
			"listeners=PLAINTEXT://"+host+":9092,CONTROLLER://"+host+":9093", "min.insync.replicas=2", "log.segment.bytes=1048576",
			fmt.Sprintf("broker.session.timeout.ms=%d", chaosSession.Milliseconds()), "broker.heartbeat.interval.ms=200")...)
		p.addr, p.prefix, p.env = host+":9092", c.net.inside(i), []string{"CLUSTER_ID=5L6g3nShT-eMCtK--X86sw"}
		p.launch()
		c.nodes = append(c.nodes, p)
	}
	for _, p := range c.nodes {
		p.awaitAnswer()
	}
	var err error
	c.client, err = kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MaxBufferedRecords(2000), kgo.RecordRetries(1e6), kgo.RequestRetries(1e6), kgo.MetadataMinAge(100*time.Millisecond), kgo.DialTimeout(time.Second),
		kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second))
	require.NoError(t, err)
	t.Cleanup(c.client.Close)
	c.admin = kadm.NewClient(c.client)
	t.Cleanup(c.reportFailure)
	created, err := c.admin.CreateTopics(t.Context(), chaosPartitions, chaosNodes, nil, "t")
	require.NoError(t, err)
	require.NoError(t, created.Error())
	return c
}

// loadInterval is the time between two bursts of loadBurst records: enough load, and not too much to read afterwards.
func loadInterval() time.Duration {
	if *chaosLight {
		return 50 * time.Millisecond
	}
	return 5 * time.Millisecond
}

const loadBurst = 30

// load writes the numbers from 0 on, n to partition n % chaosPartitions.
func (c *chaos) load(stop <-chan struct{}) {
	pad := make([]byte, 200)
	tick := time.NewTicker(loadInterval())
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		for range loadBurst {
			r := &kgo.Record{Key: []byte(strconv.Itoa(c.sent)), Value: pad, Partition: int32(c.sent % chaosPartitions)}
			c.client.Produce(context.Background(), r, func(_ *kgo.Record, err error) {
				if err == nil {
					c.acked.Add(1)
				}
			})
			c.sent++
		}
	}
}

// consume reads all partitions from their beginning on and ends with an error when a record is not the next one.
func (c *chaos) consume(ctx context.Context) error {
	cl, err := kgo.NewClient(append(c.client.Opts(), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	var next [chaosPartitions]int64
	for ctx.Err() == nil {
		fetched := cl.PollFetches(ctx)
		fetched.EachRecord(func(r *kgo.Record) {
			if err == nil {
				err = isNext(&next[r.Partition], r.Partition, r.Offset, r.Key)
			}
			c.read.Add(1)
		})
		fetched.EachError(func(_ string, p int32, ferr error) {
			if ctx.Err() == nil {
				err = errors.Join(err, fmt.Errorf("partition %d: %w", p, ferr))
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func isNext(next *int64, partition int32, offset int64, key []byte) error {
	want := strconv.FormatInt(*next*chaosPartitions+int64(partition), 10)
	if offset != *next || string(key) != want {
		return fmt.Errorf("partition %d: expected %s at offset %d, got %s at %d", partition, want, *next, key, offset)
	}
	*next++
	return nil
}

func allNext(next *int64, partition int32, b record.Batch) error {
	d := record.NewDecoder(10 << 20)
	defer d.Release()
	for r, err := range b.Records(d) {
		if err == nil {
			err = isNext(next, partition, r.Offset, r.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *chaos) progress() {
	c.Helper()
	until := c.acked.Load() + 2000
	require.Eventually(c, func() bool { return c.acked.Load() >= until }, waitTimeout, 5*time.Millisecond, "the producer does not get on")
}

func (c *chaos) awaitInSync() {
	c.Helper()
	require.Eventually(c, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		m, err := c.admin.Metadata(ctx, "t")
		if err != nil || len(m.Topics["t"].Partitions) != chaosPartitions {
			return false
		}
		for _, p := range m.Topics["t"].Partitions {
			if len(p.ISR) != chaosNodes {
				return false
			}
		}
		return true
	}, waitTimeout, 50*time.Millisecond, "the replicas do not catch up")
}

// compareReplicas reads every replica by itself.
func (c *chaos) compareReplicas() {
	c.Helper()
	m, err := c.admin.Metadata(c.Context(), "t")
	require.NoError(c, err)
	for p := range int32(chaosPartitions) {
		upTo := int64((c.sent - int(p) + chaosPartitions - 1) / chaosPartitions)
		for node := int32(1); node <= chaosNodes; node++ {
			next := c.verified[p]
			r := audit.Replica{Client: c.client, Topic: "t", TopicID: m.Topics["t"].ID, Partition: p, Broker: node}
			require.Eventually(c, func() bool { // a follower hears of the last high watermark a moment later
				_, _, err := r.Read(c.Context(), next, func(e audit.Entry) error { return allNext(&next, p, e.Batch) })
				require.NoError(c, err, "replica on node %d", node)
				return next >= upTo
			}, waitTimeout, 20*time.Millisecond)
			require.Equal(c, upTo, next, "partition %d on node %d", p, node)
		}
		c.verified[p] = upTo
	}
}

// strike makes a fault, lets it last, and heals it.
func (c *chaos) strike() {
	c.round++
	faults := []struct {
		name  string
		begin func(node int) (heal func())
	}{
		{"killed", c.kill},
		{"stopped", c.freeze},
		{"cut off from the other nodes", c.isolate},
		{"cut off from everybody", c.unplug},
		{"unheard by the others", c.mute},
		{"deaf for the others", c.deafen},
		{"slowed down by its disk", c.slowDisk},
		{"killed with all others", c.killAll},
	}
	f := faults[c.rng.IntN(len(faults))]
	node := 1 + c.rng.IntN(chaosNodes)
	if node == c.survivor && strings.HasPrefix(f.name, "killed") {
		node = node%chaosNodes + 1
	}
	last := time.Duration(c.rng.Int64N(int64(2 * chaosSession)))
	c.Logf("%d: node %d is %s for %s, after %d records", c.round, node, f.name, last.Round(time.Millisecond), c.acked.Load())
	heal := f.begin(node)
	time.Sleep(last) // how long a fault lasts is part of it
	heal()
}

func (c *chaos) kill(node int) (heal func()) {
	p := c.nodes[node-1]
	p.kill()
	return func() {
		p.launch()
		p.awaitAnswer()
	}
}

// killAll spares the survivor.
func (c *chaos) killAll(int) (heal func()) {
	var killed []*process
	for i, p := range c.nodes {
		if i+1 != c.survivor {
			p.kill()
			killed = append(killed, p)
		}
	}
	return func() {
		for _, p := range killed {
			p.launch()
		}
		for _, p := range killed {
			p.awaitAnswer()
		}
	}
}

func (c *chaos) freeze(node int) (heal func()) {
	p := c.nodes[node-1].cmd.Process
	require.NoError(c, p.Signal(syscall.SIGSTOP))
	return func() { require.NoError(c, p.Signal(syscall.SIGCONT)) }
}

// slowDisk makes each write and each sync of a node take 20 ms longer.
func (c *chaos) slowDisk(node int) (heal func()) {
	tracer := exec.Command("strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace=pwrite64,pwritev,fdatasync,fsync",
		"-e", "inject=pwrite64,pwritev,fdatasync,fsync:delay_enter=20000", "-p", strconv.Itoa(c.nodes[node-1].cmd.Process.Pid))
	if err := tracer.Start(); err != nil {
		c.Logf("no disk is slow: %s", err)
		return func() {}
	}
	return func() {
		// It lets the process go. A background job ignores SIGINT, so that signal would be lost while strace is starting.
		require.NoError(c, tracer.Process.Signal(syscall.SIGTERM))
		_ = tracer.Wait() // the error only reports the signal
	}
}

func (c *chaos) mute(node int) (heal func()) {
	return c.cutAll(node, func(other int) func() { return c.net.cut(node, other) })
}

func (c *chaos) deafen(node int) (heal func()) {
	return c.cutAll(node, func(other int) func() { return c.net.cut(other, node) })
}

func (c *chaos) isolate(node int) (heal func()) {
	mute, deafen := c.mute(node), c.deafen(node)
	return func() { mute(); deafen() }
}

func (c *chaos) unplug(node int) (heal func()) {
	isolate, client := c.isolate(node), c.net.cut(node, client)
	return func() { isolate(); client() }
}

func (c *chaos) cutAll(node int, cut func(other int) (heal func())) (heal func()) {
	var heals []func()
	for other := 1; other <= chaosNodes; other++ {
		if other != node {
			heals = append(heals, cut(other))
		}
	}
	return func() {
		for _, h := range heals {
			h()
		}
	}
}
