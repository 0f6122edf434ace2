package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
)

// cluster runs whole nodes on an in-memory network and disks. It runs in a synctest bubble, so hours pass in a moment.
type cluster struct {
	*testing.T
	net           *memnet.Network
	log           *zap.Logger
	settings      []string
	nodes         map[int32]*clusterNode
	clientOptions []kgo.Opt      // for every client
	ghosts        sync.WaitGroup // killed nodes, whose goroutines still have to end
	// bootstrap is where commands connect, if not to the nodes 3 and 1.
	bootstrap string
	// bucket is nil without tiered storage.
	bucket *memstore.Store
}

// clusterNode is a node over all its lives.
type clusterNode struct {
	c     *cluster
	id    int32
	roles string
	disk  *memfs.FS
	// node is nil while it is down, alive the present life's switch.
	node  *node.Node
	alive *life
	// store is the present life's client of the bucket.
	store *memstore.Store
}

// life is cut off from the network when its node is killed, whatever its goroutines still do.
type life struct{ over atomic.Bool }

const (
	combined       = "broker,controller"
	brokerOnly     = "broker"
	controllerOnly = "controller"
)

func hostOf(id int32) string { return fmt.Sprintf("127.0.10.%d", id) }

// newCluster starts nodes with the given roles, with ids from 1.
func newCluster(t *testing.T, roles []string, settings ...string) *cluster {
	t.Helper()
	var bucket *memstore.Store
	if slices.Contains(settings, tierSwitch) {
		bucket = newBucket()
	}
	return startCluster(t, bucket, roles, settings)
}

func startCluster(t *testing.T, bucket *memstore.Store, roles, settings []string) *cluster {
	t.Helper()
	if bucket == nil && onRealStore() {
		t.Skip("this cluster has no store")
	}
	c := &cluster{T: t, net: memnet.New(), log: zap.NewNop(), settings: settings, nodes: map[int32]*clusterNode{}}
	if testing.Verbose() {
		c.log = zaptest.NewLogger(t)
	}
	c.net.SetDefaultDelay(time.Millisecond)
	c.bucket = bucket
	for i, r := range roles {
		id := int32(i + 1)
		c.nodes[id] = &clusterNode{c: c, id: id, roles: r, disk: memfs.New()}
	}
	c.each(func(n *clusterNode) error { return n.start() })
	return c
}

// each does something to all nodes at the same time.
func (c *cluster) each(do func(n *clusterNode) error) {
	c.Helper()
	errs := make(map[int32]error)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, n := range c.nodes {
		wg.Go(func() {
			err := do(n)
			mu.Lock()
			defer mu.Unlock()
			errs[n.id] = err
		})
	}
	wg.Wait()
	for id, err := range errs {
		require.NoError(c, err, "node %d", id)
	}
}

// close stops the running nodes and waits for the killed ones. It must be the last call in the bubble.
func (c *cluster) close() {
	c.Helper()
	c.each(func(n *clusterNode) error {
		if n.node == nil {
			return nil
		}
		return n.stop()
	})
	c.ghosts.Wait()
	for _, n := range c.nodes {
		require.Empty(c, n.disk.OpenFiles(), "files left open by node %d", n.id)
	}
}

func (c *cluster) voters() string {
	var voters []string
	for _, id := range slices.Sorted(maps.Keys(c.nodes)) {
		if c.nodes[id].roles != brokerOnly {
			voters = append(voters, fmt.Sprintf("%d@%s:9093", id, hostOf(id)))
		}
	}
	return strings.Join(voters, ",")
}

// options are the node's, with the settings of its roles.
func (n *clusterNode) options(settings ...string) (node.Options, error) {
	host := hostOf(n.id)
	var listeners []string
	if n.roles != controllerOnly {
		listeners = append(listeners, "PLAINTEXT://"+host+":9092")
	}
	if n.roles != brokerOnly {
		listeners = append(listeners, "CONTROLLER://"+host+":9093")
	}
	cfg, _, err := config.Load(config.Options{Overrides: slices.Concat([]string{
		"process.roles=" + n.roles, fmt.Sprintf("node.id=%d", n.id), "controller.quorum.voters=" + n.c.voters(), "listeners=" + strings.Join(listeners, ","),
		"controller.listener.names=CONTROLLER", "log.dirs=/data", "http.listener=", "offsets.topic.num.partitions=3", "offsets.topic.replication.factor=3",
		"group.initial.rebalance.delay.ms=0",
	}, n.c.settings, settings)})
	l := &life{}
	n.alive = l
	return node.Options{Config: cfg, FS: n.disk, Logger: n.c.log.Named(fmt.Sprint("n", n.id)), Version: "test",
		TierStore: n.connectToBucket(),
		Listen:    func(network, a string) (net.Listener, error) { return n.c.net.Host(host).Listen(network, a) },
		Dial: func(ctx context.Context, network, a string) (net.Conn, error) {
			if l.over.Load() {
				return nil, net.ErrClosed
			}
			return n.c.net.Host(host).Dial(ctx, network, a)
		}}, err
}

func (n *clusterNode) start(settings ...string) error {
	o, err := n.options(settings...)
	if err == nil {
		n.node, err = node.Start(context.Background(), o)
	}
	return err
}

// stop ends the node as an operator does.
func (n *clusterNode) stop() error {
	err := n.node.Stop()
	n.node = nil
	return err
}

// kill ends the node like a power failure. The given percent of the unsynced data survives.
func (n *clusterNode) kill(seed uint64, percent int) {
	n.disk = n.disk.CrashClone(seed, percent)
	n.alive.over.Store(true)
	if n.store != nil {
		n.store.SetAway(true)
	}
	n.c.net.Crash(hostOf(n.id))
	ghost := n.node
	n.node = nil
	n.c.ghosts.Go(func() { _ = ghost.Parts().Abort() }) // errors of a killed node do not matter
}

// client returns a client that knows all brokers.
func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	c.Helper()
	var seeds []string
	for id, n := range c.nodes {
		if n.roles != controllerOnly {
			seeds = append(seeds, hostOf(id)+":9092")
		}
	}
	cl, err := kgo.NewClient(slices.Concat([]kgo.Opt{kgo.SeedBrokers(seeds...), kgo.Dialer(c.dial)}, c.clientOptions, opts)...)
	require.NoError(c, err)
	return cl
}

// dial is a client's way to a node. A host without power does not refuse connections, it is silent; and this client gives up
// many things for good when it is refused.
func (c *cluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := c.net.Host("client").Dial(ctx, network, address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		time.Sleep(100 * time.Millisecond)
		err = &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
	}
	return conn, err
}

// admin calls fn with an admin client.
func (c *cluster) admin(fn func(ctx context.Context, a *kadm.Client)) {
	c.Helper()
	cl := c.client()
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	fn(ctx, kadm.NewClient(cl))
}

func (c *cluster) createTopic(name string, partitions int32, replicas int16) {
	c.Helper()
	c.admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.CreateTopics(ctx, partitions, replicas, nil, name)
		require.NoError(c, err)
		require.NoError(c, resp.Error())
	})
}

// await waits until a condition holds, an hour at most.
func (c *cluster) await(what string, ok func() bool) {
	c.Helper()
	for range 36_000 {
		if ok() {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.Fatalf("not within an hour: %s", what)
}

// running returns the nodes that are up, by id.
func (c *cluster) running() []*clusterNode {
	var out []*clusterNode
	for _, id := range slices.Sorted(maps.Keys(c.nodes)) {
		if c.nodes[id].node != nil {
			out = append(out, c.nodes[id])
		}
	}
	return out
}

// activeController waits for one and returns it.
func (c *cluster) activeController() (active *clusterNode) {
	c.Helper()
	c.await("an active controller", func() bool {
		for _, n := range c.running() {
			if n.node.Parts().Quorum != nil && n.node.Parts().Quorum.Leadership().Active {
				active = n
			}
		}
		return active != nil
	})
	return active
}

// awaitInSync waits until every partition has all of its replicas in sync, on every node's own picture.
func (c *cluster) awaitInSync() {
	c.Helper()
	c.await("all replicas in sync", func() bool {
		for _, n := range c.running() {
			for t := range n.node.Parts().Metadata.Image().AllTopics() {
				for _, p := range t.Partitions {
					if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
						return false
					}
				}
			}
		}
		return true
	})
}

// leader returns the leader of a partition.
func (c *cluster) leader(topic string, partition int32) *clusterNode {
	c.Helper()
	var id int32
	c.await("a leader", func() bool {
		t := c.running()[0].node.Parts().Metadata.Image().Topic(topic)
		if t == nil {
			return false
		}
		id = t.Partitions[partition].Leader
		return id >= 0
	})
	return c.nodes[id]
}
