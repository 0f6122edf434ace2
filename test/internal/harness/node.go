package harness

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
)

// Node is a node over all its lives.
type Node struct {
	Cluster *Cluster
	ID      int32
	Roles   string
	Disk    *memfs.FS
	// Node is nil while it is down, alive the present life's switch.
	Node  *node.Node
	Alive *life
	// Store is the present life's client of the bucket.
	Store *memstore.Store
	// Unroutable has the addresses at which this node gets no answer, as behind address translation. Names may still lead there.
	Unroutable []string
}

// life is cut off from the network when its node is killed, whatever its goroutines still do.
type life struct{ over atomic.Bool }

// Options are the node's, with the settings of its roles.
func (n *Node) Options(settings ...string) (node.Options, error) {
	host := HostOf(n.ID)
	var listeners []string
	if n.Roles != ControllerOnly {
		listeners = append(listeners, "PLAINTEXT://"+host+":9092")
	}
	if n.Roles != BrokerOnly {
		listeners = append(listeners, "CONTROLLER://"+host+":9093")
	}
	cfg, _, err := config.Load(config.Options{Overrides: slices.Concat([]string{
		"process.roles=" + n.Roles, fmt.Sprintf("node.id=%d", n.ID), "controller.quorum.voters=" + n.Cluster.Voters(), "listeners=" + strings.Join(listeners, ","),
		"controller.listener.names=CONTROLLER", "log.dirs=/data", "http.listener=", "offsets.topic.num.partitions=3", "offsets.topic.replication.factor=3",
		"group.initial.rebalance.delay.ms=0",
	}, n.Cluster.Settings, settings)})
	l := &life{}
	n.Alive = l
	return node.Options{Config: cfg, FS: n.Disk, Logger: n.Cluster.Logger.Named(fmt.Sprint("n", n.ID)), Version: "test",
		TierStore: n.connectToBucket(),
		Listen:    func(network, a string) (net.Listener, error) { return n.Cluster.Net.Host(host).Listen(network, a) },
		Dial: func(ctx context.Context, network, a string) (net.Conn, error) {
			if slices.Contains(n.Unroutable, a) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			a, err := n.Cluster.Names.resolve(ctx, a)
			if err != nil {
				return nil, err
			}
			if l.over.Load() {
				return nil, net.ErrClosed
			}
			return n.Cluster.Net.Host(host).Dial(ctx, network, a)
		}}, err
}

// Start starts the node on its disk. The settings apply until it stops.
func (n *Node) Start(settings ...string) error {
	o, err := n.Options(settings...)
	if err == nil {
		n.Node, err = node.Start(context.Background(), o)
	}
	return err
}

// Stop ends the node as an operator does.
func (n *Node) Stop() error {
	err := n.Node.Stop()
	n.Node = nil
	return err
}

// Kill ends the node like a power failure. The given percent of the unsynced data survives.
func (n *Node) Kill(seed uint64, percent int) {
	n.Disk = n.Disk.CrashClone(seed, percent)
	n.Alive.over.Store(true)
	if n.Store != nil {
		n.Store.SetAway(true)
	}
	n.Cluster.Net.Crash(HostOf(n.ID))
	ghost := n.Node
	n.Node = nil
	n.Cluster.ghosts.Go(func() { _ = ghost.Parts().Abort() }) // errors of a killed node do not matter
}

// Launch starts a node in the background. Its field node may be used once wait has returned.
func (n *Node) Launch() (wait func()) {
	started := make(chan error, 1)
	go func() { started <- n.Start() }()
	return func() { require.NoError(n.Cluster, <-started) }
}

// LoseBroker kills a broker and waits until its session has expired.
func (c *Cluster) LoseBroker(id int32) {
	c.Nodes[id].Kill(1, 100)
	time.Sleep(12 * time.Second)
}

// KillProcess is kill -9: the machine lives on and resets the connections.
func (n *Node) KillProcess() {
	n.Kill(1, 100)
	for id := range n.Cluster.Nodes {
		n.Cluster.Net.Reset(HostOf(n.ID), HostOf(id))
	}
}

// Isolate cuts the node off from all other hosts.
func (n *Node) Isolate() { n.Cluster.Net.Isolate(HostOf(n.ID)) }

// Restart stops and starts the node, and waits until all replicas are in sync.
func (n *Node) Restart(settings ...string) {
	n.Cluster.Helper()
	require.NoError(n.Cluster, n.Stop())
	require.NoError(n.Cluster, n.Start(settings...))
	n.Cluster.AwaitInSync()
}

// StartOn starts the node on another file system, which usually wraps its disk.
func (n *Node) StartOn(disk vfs.FS, settings ...string) error {
	o, err := n.Options(settings...)
	if o.FS = disk; err == nil {
		n.Node, err = node.Start(n.Cluster.Context(), o)
	}
	return err
}

// StartInVain returns the error of a start that the operator ends after a while.
func (n *Node) StartInVain(settings ...string) error {
	return n.StartFor(15*time.Second, settings...)
}

// StartFor starts the node, and gives up after some time.
func (n *Node) StartFor(patience time.Duration, settings ...string) error {
	ctx, cancel := context.WithTimeout(n.Cluster.Context(), patience)
	defer cancel()
	o, err := n.Options(settings...)
	if err == nil {
		n.Node, err = node.Start(ctx, o)
	}
	return err
}

// RestartWithClock restarts a node with a clock that is eight days ahead while wrong is set.
func (n *Node) RestartWithClock(wrong *atomic.Bool) {
	n.RestartWithSkew(func() time.Duration {
		if wrong.Load() {
			return 8 * 24 * time.Hour
		}
		return 0
	})
}

// RestartWithSkew restarts a node with a wall clock that is off by what skew returns.
func (n *Node) RestartWithSkew(skew func() time.Duration) {
	require.NoError(n.Cluster, n.Stop())
	o, err := n.Options()
	require.NoError(n.Cluster, err)
	o.ClockSkew = skew
	n.Node, err = node.Start(n.Cluster.Context(), o)
	require.NoError(n.Cluster, err)
}
