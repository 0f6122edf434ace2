package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Software selects the broker implementation.
type Software string

// The brokers that can be run.
const (
	ApacheKafka Software = "kafka"
	KBroker     Software = "kbroker"
)

// Cluster ids are 16 bytes in the form that both brokers want.
const (
	defaultClusterID = "AAAAAAAAQACAAAAAAAAAAA"
	// OtherClusterID is for a second cluster that must be told from the first, as a mirror from its source.
	OtherClusterID = "AQAAAAAAQACAAAAAAAAAAA"
)

// FirstController is the id of the first node that is a controller only.
const FirstController = 101

// Options describes a cluster. The zero value is one node of kbroker.
type Options struct {
	// Software is KBroker unless set.
	Software Software
	// Version selects the release of Apache Kafka, by default DefaultVersion. kbroker is built from this tree.
	Version string
	// Tags are build tags for kbroker, comma-separated.
	Tags string
	// Nodes is the number of brokers, 1 unless set.
	Nodes int
	// Controllers is the number of separate controllers. Without any, every broker is a controller too.
	Controllers int
	// ZooKeeper runs Apache Kafka up to 3.9 with a ZooKeeper instead of controllers. Kafka then chooses the cluster id.
	ZooKeeper bool
	// ClusterID is the same for all clusters unless set.
	ClusterID string
	// DynamicQuorum lists Apache Kafka's voters in the metadata log (KIP-853) instead of the configuration.
	DynamicQuorum bool
	// Format holds further arguments of Apache Kafka's storage format, such as --add-scram.
	Format []string
	// Login holds the options with which a client gets through the first listener, if that is secured.
	Login []kgo.Opt
	// Config adds or replaces keys in every node's server.properties. In values, {id} is the node id.
	Config map[string]string
	// Listeners, if set, replaces the single plaintext listener of every node. Any name except "CONTROLLER" is allowed. Config sets
	// their protocols.
	Listeners []string
	// Advertised, if set, has each node's advertised address for AdvertisedListener, for example that of a proxy.
	// Node.Addr and Bootstrap remain the real addresses.
	Advertised []string
	// AdvertisedListener is by default the first listener.
	AdvertisedListener string
	// Heap bounds a Java broker's heap in megabytes, 400 unless set.
	Heap int
	// JVM replaces the flags of a Java broker, including Heap. The default flags favour little memory and a fast start.
	JVM []string
	// Binary is the kbroker to run, built from this tree unless set.
	Binary string
	// Dir is an empty folder for the nodes' files, one in the Workspace unless set. It is removed with the cluster.
	Dir string
}

func (o Options) withDefaults() Options {
	if o.Software == "" {
		o.Software = KBroker
	}
	if o.Version == "" {
		o.Version = DefaultVersion
	}
	if o.ClusterID == "" {
		o.ClusterID = defaultClusterID
	}
	if o.Nodes == 0 {
		o.Nodes = 1
	}
	if len(o.Listeners) == 0 {
		o.Listeners = []string{"PLAINTEXT"}
	}
	if o.Heap == 0 {
		o.Heap = 400
	}
	return o
}

// Cluster is a set of nodes that were started together. It is safe for concurrent use.
type Cluster struct {
	options            Options
	workspace          *Workspace
	nodes, controllers []*Node
	zooKeeper          *Node

	mu struct {
		sync.Mutex
		all []*Node
	}
}

// Start runs a cluster and returns once every node serves and knows all the others. Closing the cluster or the Workspace ends
// it.
func (w *Workspace) Start(ctx context.Context, o Options) (*Cluster, error) {
	c, err := w.Prepare(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := c.StartAll(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Prepare sets a cluster up without starting it. The caller uses Node.Start or Node.Command.
func (w *Workspace) Prepare(ctx context.Context, o Options) (*Cluster, error) {
	o = o.withDefaults()
	c := &Cluster{options: o, workspace: w}
	var err error
	if o.Dir == "" {
		if c.options.Dir, err = os.MkdirTemp(w.dir, string(o.Software)+"-"); err != nil {
			return nil, err
		}
	}
	w.add(c)
	if err := c.prepare(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// prepare creates the nodes and writes their files.
func (c *Cluster) prepare(ctx context.Context) error {
	o := &c.options
	for i := range o.Nodes + o.Controllers {
		id, list, listeners := i+1, &c.nodes, o.Listeners
		if i >= o.Nodes {
			id, list, listeners = FirstController+i-o.Nodes, &c.controllers, nil
		}
		n, err := c.AddNode(ctx, fmt.Sprint(id), int32(id), o.Software, listeners...)
		if err != nil {
			return err
		}
		*list = append(*list, n)
	}
	if o.ZooKeeper {
		if err := c.addZooKeeper(ctx); err != nil {
			return err
		}
	}
	var g errgroup.Group
	for _, n := range slices.Concat(c.nodes, c.controllers) {
		g.Go(func() error {
			if err := os.WriteFile(n.ConfigFile(), []byte(c.properties(n)), 0o600); err != nil || o.ZooKeeper {
				return err
			}
			return n.run.format(ctx, n, c.formatArguments(n))
		})
	}
	return g.Wait()
}

// AddNode reserves a folder and ports for another process, which ends with the cluster. The caller writes its ConfigFile and
// starts it. name is unique in the cluster. A node without listeners is a controller only.
func (c *Cluster) AddNode(ctx context.Context, name string, id int32, software Software, listeners ...string) (*Node, error) {
	ports, err := FreePorts(len(listeners) + 1)
	if err != nil {
		return nil, err
	}
	n := &Node{ID: id, cluster: c, dir: filepath.Join(c.options.Dir, name), listeners: map[string]string{}}
	n.controller = fmt.Sprintf("127.0.0.1:%d", ports[len(listeners)])
	for i, name := range listeners {
		n.listeners[name] = fmt.Sprintf("127.0.0.1:%d", ports[i])
		n.Addr = n.listeners[listeners[0]]
	}
	if err := errors.Join(n.Use(ctx, software), os.MkdirAll(n.dir, 0o755), os.WriteFile(n.log4jFile(), []byte(log4j1), 0o600)); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.all = append(c.mu.all, n)
	return n, nil
}

// formatArguments returns what kafka-storage format needs beside the cluster id and the configuration.
func (c *Cluster) formatArguments(n *Node) []string {
	if !c.options.DynamicQuorum || !slices.Contains(c.Voters(), n) {
		return c.options.Format
	}
	var voters []string
	for _, v := range c.Voters() {
		voters = append(voters, fmt.Sprintf("%d@%s:%s", v.ID, v.controller, model.UUID{0: 1, 15: byte(v.ID)}))
	}
	return append(slices.Clone(c.options.Format), "--initial-controllers", strings.Join(voters, ","))
}

// StartAll runs all nodes of a prepared cluster, and returns once every broker serves and knows the others.
func (c *Cluster) StartAll(ctx context.Context) error {
	for _, n := range c.All() {
		if err := n.Launch(); err != nil {
			return err
		}
	}
	return c.AwaitBrokers(ctx, len(c.nodes))
}

// AwaitBrokers returns once every running node, asked for the cluster's metadata, names that many brokers.
func (c *Cluster) AwaitBrokers(ctx context.Context, count int) error {
	for _, n := range c.nodes {
		if !n.Running() {
			continue
		}
		if err := n.await(ctx, count); err != nil {
			return err
		}
	}
	return nil
}

// properties is a node's server.properties.
func (c *Cluster) properties(n *Node) string {
	var listeners, advertised, protocols []string
	for _, name := range c.options.Listeners {
		advertised = append(advertised, name+"://"+n.listeners[name])
		protocols = append(protocols, name+":PLAINTEXT")
	}
	listeners = append(slices.Clone(advertised), "CONTROLLER://"+n.controller)
	if len(c.options.Advertised) > 0 && n.Addr != "" {
		i := max(0, slices.Index(c.options.Listeners, c.options.AdvertisedListener))
		advertised[i] = c.options.Listeners[i] + "://" + c.options.Advertised[n.ID-1]
	}
	replicas := min(len(c.nodes), 3)
	p := map[string]string{
		"process.roles":                                    "broker,controller",
		"node.id":                                          fmt.Sprint(n.ID),
		"listeners":                                        strings.Join(listeners, ","),
		"advertised.listeners":                             strings.Join(advertised, ","),
		"controller.listener.names":                        "CONTROLLER",
		"inter.broker.listener.name":                       c.options.Listeners[0],
		"listener.security.protocol.map":                   strings.Join(append(protocols, "CONTROLLER:PLAINTEXT"), ","),
		"log.dirs":                                         n.LogDir(),
		"offsets.topic.replication.factor":                 fmt.Sprint(replicas),
		"transaction.state.log.replication.factor":         fmt.Sprint(replicas),
		"transaction.state.log.min.isr":                    fmt.Sprint(min(replicas, 2)),
		"share.coordinator.state.topic.replication.factor": fmt.Sprint(replicas),
		"share.coordinator.state.topic.min.isr":            "1",
		"offsets.topic.num.partitions":                     "5",
		"transaction.state.log.num.partitions":             "5",
		"share.coordinator.state.topic.num.partitions":     "5",
		"group.initial.rebalance.delay.ms":                 "0",
	}
	if c.options.ZooKeeper {
		c.useZooKeeper(p, n)
	} else {
		c.setRoles(p, n)
	}
	maps.Copy(p, n.run.extra())
	for key, value := range c.options.Config {
		p[key] = strings.ReplaceAll(value, "{id}", fmt.Sprint(n.ID))
	}
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(p)) {
		fmt.Fprintf(&b, "%s=%s\n", key, p[key])
	}
	return b.String()
}

// setRoles adds the quorum to a combined node's properties, and removes the role that the node lacks.
func (c *Cluster) setRoles(p map[string]string, n *Node) {
	var voters, addrs []string
	for _, v := range c.Voters() {
		voters, addrs = append(voters, fmt.Sprintf("%d@%s", v.ID, v.controller)), append(addrs, v.controller)
	}
	if c.options.DynamicQuorum {
		p["controller.quorum.bootstrap.servers"] = strings.Join(addrs, ",")
	} else {
		p["controller.quorum.voters"] = strings.Join(voters, ",")
	}
	switch own := "CONTROLLER://" + n.controller; {
	case n.Addr == "":
		p["process.roles"], p["listeners"] = "controller", own
		delete(p, "advertised.listeners")
	case len(c.controllers) > 0:
		p["process.roles"], p["listeners"] = "broker", strings.TrimSuffix(p["listeners"], ","+own)
	}
}

// SetKafka replaces Options.Version and Options.JVM for later calls of Node.Use. No other method may run meanwhile.
func (c *Cluster) SetKafka(version string, jvm []string) {
	c.options.Version, c.options.JVM = version, jvm
}

// Name returns the software's name for reports.
func (c *Cluster) Name() string {
	if c.options.Software == KBroker {
		return "kbroker"
	}
	return "Apache Kafka " + c.options.Version
}

// Software returns the broker implementation.
func (c *Cluster) Software() Software { return c.options.Software }

// Bootstrap returns the nodes' addresses, separated by commas.
func (c *Cluster) Bootstrap() string {
	addrs := make([]string, 0, len(c.nodes))
	for _, n := range c.nodes {
		addrs = append(addrs, n.Addr)
	}
	return strings.Join(addrs, ",")
}

// Nodes are the brokers, by id from 1.
func (c *Cluster) Nodes() []*Node { return slices.Clone(c.nodes) }

// Voters are the controllers that the cluster began with: the separate ones, or else the brokers.
func (c *Cluster) Voters() []*Node {
	if len(c.controllers) == 0 {
		return c.Nodes()
	}
	return slices.Clone(c.controllers)
}

// All returns the brokers, the separate controllers, ZooKeeper and the nodes of AddNode.
func (c *Cluster) All() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.mu.all)
}

// Close kills the nodes that run and removes their folders.
func (c *Cluster) Close() error {
	for _, n := range c.All() {
		n.Kill()
	}
	return os.RemoveAll(c.options.Dir)
}

// startLimit bounds a node's start. Java needs ten seconds on an idle machine.
const startLimit = 4 * time.Minute

// Defaults returns those defaults of Apache Kafka that kbroker leaves in a cluster of that size unless they are written down. Tests that
// were written for Kafka rely on them.
func Defaults(nodes int) map[string]string {
	if nodes < 3 {
		return map[string]string{}
	}
	return map[string]string{"default.replication.factor": "1", "min.insync.replicas": "1"}
}
