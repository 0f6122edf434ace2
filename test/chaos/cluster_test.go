package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/load"
)

const (
	nodeCount = 3
	session   = 2 * time.Second
	// patience bounds every wait. It only has to be long enough for a busy machine.
	patience = 3 * time.Minute
)

// nodeSettings turn every feature on, and shorten its timers so that it works many times in a minute.
var nodeSettings = []string{
	"min.insync.replicas=2", "auto.create.topics.enable=false", "auto.leader.rebalance.enable=false",
	fmt.Sprint("broker.session.timeout.ms=", session.Milliseconds()), "broker.heartbeat.interval.ms=300", "replica.fetch.backoff.ms=200",
	"log.dir.reserve.bytes=4194304", "log.roll.ms=3000", "log.segment.delete.delay.ms=1000", "log.initial.task.delay.ms=0",
	"log.retention.hours=8760", "log.retention.check.interval.ms=1000",
	"producer.id.expiration.ms=2000000000", // a producer expires by the timestamps of its records, and some are backdated
	"log.cleaner.backoff.ms=500", "log.cleaner.delete.retention.ms=1000", "log.cleaner.min.cleanable.ratio=0.01",
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	"remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=1000", "remote.log.delete.grace.ms=1000",
	"remote.log.backup.interval.ms=10000",
}

// chaos is the run of one seed: a cluster, its clients, and what has been done to it. Workloads use only ctx, fail, retry and the
// clients. Everything else is for the test's goroutine.
type chaos struct {
	t *testing.T
	// ctx ends at the first failure, which is its cause.
	ctx  context.Context
	fail context.CancelCauseFunc
	// pending has the last error of each retry that goes on. One wait is often the reason for another.
	pending sync.Map

	workspace   *kafka.Workspace
	binary, dir string
	net         *network
	nodes       []*kafka.Node
	// up has the nodes that were started and not stopped since.
	up map[*kafka.Node]bool
	// survivor is the node that is never restarted, or nil.
	survivor *kafka.Node
	// registries and consoles have the HTTP addresses of the nodes.
	registries, consoles []string
	client               *kgo.Client
	admin                *kadm.Client

	topics   []*topic
	erasures *erasures
	workers  []*worker
	working  sync.WaitGroup

	seed    uint64
	deck    []action
	step    int
	rng     *rand.Rand
	history []string
}

func newChaos(t *testing.T, workspace *kafka.Workspace, seed uint64, deck []action) *chaos {
	c := startCluster(t, workspace, seed, fmt.Sprint("seed-", seed))
	c.deck = slices.Clone(deck)
	c.startWorkloads()
	return c
}

// startCluster runs nodes with a store and a network of their own until the test ends.
func startCluster(t *testing.T, workspace *kafka.Workspace, seed uint64, name string) *chaos {
	c := &chaos{t: t, seed: seed, binary: *binary, up: map[*kafka.Node]bool{}, net: newNetwork(t, nodeCount)}
	c.ctx, c.fail = context.WithCancelCause(context.Background())
	c.workspace = workspace
	var err error
	if c.binary == "" {
		c.binary, err = workspace.Broker("")
		require.NoError(t, err)
	}
	c.dir = filepath.Join(workspace.Dir(), name)
	cluster, err := workspace.Prepare(c.ctx, kafka.Options{Nodes: nodeCount, Binary: c.binary, Dir: c.dir})
	require.NoError(t, err)
	c.nodes = cluster.Nodes()
	t.Cleanup(func() {
		c.fail(nil)
		c.working.Wait()
		if t.Failed() {
			c.report()
		}
		cluster.Close()
	})
	c.configure()
	c.start(c.nodes...)
	c.connectAdmin()
	return c
}

func (c *chaos) connectAdmin() {
	client, err := c.connect()
	c.must(err)
	c.client, c.admin = client, kadm.NewClient(client)
}

func (c *chaos) configure() {
	onHost := func(n *kafka.Node, addr string) string {
		_, port, _ := net.SplitHostPort(addr)
		return net.JoinHostPort(c.net.addr(n.ID), port)
	}
	var voters []string
	for _, n := range c.nodes {
		voters = append(voters, fmt.Sprint(n.ID, "@", onHost(n, n.ControllerAddr())))
	}
	store := filepath.Join(c.dir, "store")
	c.must(os.Mkdir(store, 0o755))
	for i, n := range c.nodes {
		ports, err := kafka.FreePorts(2)
		c.must(err)
		n.Addr, n.Wrapper = onHost(n, n.Addr), c.net.inside(n.ID)
		c.registries = append(c.registries, onHost(n, fmt.Sprint(":", ports[0])))
		c.consoles = append(c.consoles, onHost(n, fmt.Sprint(":", ports[1])))
		c.must(n.Configure(slices.Concat(nodeSettings, soakSettings(c.consoles[i]), []string{
			"listeners=PLAINTEXT://" + n.Addr + ",CONTROLLER://" + onHost(n, n.ControllerAddr()), "advertised.listeners=PLAINTEXT://" + n.Addr,
			"controller.quorum.voters=" + strings.Join(voters, ","), "schema.registry.listener=" + c.registries[i],
			"log.dirs=" + strings.Join(disks(n), ","), "remote.log.storage.url=file://" + store,
		})...))
	}
}

// disks returns the log directories of a node. The first also has the metadata log.
func disks(n *kafka.Node) []string { return []string{n.LogDir() + "1", n.LogDir() + "2"} }

func (c *chaos) except(n *kafka.Node) []*kafka.Node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(other *kafka.Node) bool { return other == n })
}

func (c *chaos) addresses() (addresses []string) {
	for _, n := range c.nodes {
		addresses = append(addresses, n.Addr)
	}
	return addresses
}

// connect returns a client that soon gives up on a silent node, and ends with the run.
func (c *chaos) connect(opts ...kgo.Opt) (*kgo.Client, error) {
	cl, err := c.newClient(opts...)
	if err == nil {
		context.AfterFunc(c.ctx, cl.Close)
	}
	return cl, err
}

// newClient is connect for a client that the caller closes.
func (c *chaos) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return load.NewClient(append([]kgo.Opt{
		kgo.WithContext(c.ctx), kgo.SeedBrokers(c.addresses()...), kgo.DialTimeout(session), kgo.ProduceRequestTimeout(session),
		kgo.RequestTimeoutOverhead(session), kgo.MetadataMinAge(retryPause), kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }),
	}, opts...)...)
}

// command runs a subcommand against the cluster. An error carries its output.
func (c *chaos) command(ctx context.Context, args ...string) (string, error) {
	out, err := kafka.Command(ctx, c.binary, append(args, "--bootstrap", strings.Join(c.addresses(), ","))...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("kbroker %s: %w\n%s", args[0], err, out)
	}
	return string(out), err
}

// start launches the nodes together, so that they find a quorum, and waits until they serve clients.
func (c *chaos) start(nodes ...*kafka.Node) {
	c.launch(nodes...)
	for _, n := range nodes {
		c.await(fmt.Sprintf("node %d to serve", n.ID), func(ctx context.Context) error {
			cl, err := kgo.NewClient(kgo.SeedBrokers(n.Addr))
			if err != nil {
				return err
			}
			defer cl.Close()
			return cl.Ping(ctx)
		})
	}
}

func (c *chaos) launch(nodes ...*kafka.Node) {
	for _, n := range nodes {
		if !c.up[n] {
			c.must(n.Launch())
			c.up[n] = true
		}
	}
}

func (c *chaos) kill(n *kafka.Node) {
	c.must(c.unexpectedExit())
	delete(c.up, n)
	n.Kill()
}

func (c *chaos) stop(n *kafka.Node) {
	c.must(c.unexpectedExit())
	delete(c.up, n)
	c.must(n.Stop(c.ctx))
}

// stopOrKill ends a node in the way that the seed chooses.
func (c *chaos) stopOrKill(n *kafka.Node) {
	if c.coin() {
		c.notef("  stop node %d", n.ID)
		c.stop(n)
	} else {
		c.notef("  kill node %d", n.ID)
		c.kill(n)
	}
}

func (c *chaos) unexpectedExit() error {
	for n := range c.up {
		if !n.Running() {
			return fmt.Errorf("node %d has ended by itself:\n%s", n.ID, n.Log())
		}
	}
	return nil
}

// errWrongData marks an answer that contradicts what was acknowledged. Asking again does not excuse it.
var errWrongData = errors.New("wrong data")

func wrongf(format string, a ...any) error {
	return fmt.Errorf("%w: %s", errWrongData, fmt.Sprintf(format, a...))
}

const retryPause = 200 * time.Millisecond

// retry repeats an attempt until it succeeds, finds wrong data or has used up the patience.
func (c *chaos) retry(what string, attempt func(context.Context) error) error {
	defer c.pending.Delete(&what)
	for begin := time.Now(); ; time.Sleep(retryPause/2 + time.Since(begin)/20) {
		ctx, cancel := context.WithTimeout(c.ctx, patience)
		err := attempt(ctx)
		cancel()
		switch {
		case c.ctx.Err() != nil:
			return context.Cause(c.ctx)
		case err == nil || errors.Is(err, errWrongData):
			return err
		case time.Since(begin) > patience:
			for other, cause := range c.pending.Range {
				if other != &what {
					err = fmt.Errorf("%w\nalso waiting for %s", err, cause)
				}
			}
			return fmt.Errorf("waited %s for %s: %w", patience, what, err)
		}
		c.pending.Store(&what, fmt.Errorf("%s: %w", what, err))
	}
}

// await is retry for the test's goroutine. It ends the test on a failure.
func (c *chaos) await(what string, attempt func(context.Context) error) {
	c.must(c.retry(what, func(ctx context.Context) error {
		c.must(c.unexpectedExit())
		return attempt(ctx)
	}))
}

// must ends the test if there is an error, or if a workload has failed.
func (c *chaos) must(err error) {
	if err != nil {
		c.fail(err)
	}
	if c.ctx.Err() != nil {
		c.t.Fatalf("seed %d: %s", c.seed, context.Cause(c.ctx))
	}
}
