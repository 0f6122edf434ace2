package diff

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/memnet"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// target is a cluster that a script talks to. Nodes are numbered from 1.
type target interface {
	connect(ctx context.Context, addr string) (net.Conn, error)
	// securedAddr is the address of a node's securedListener. Only secured clusters have one.
	securedAddr(node int) string
	stop(ctx context.Context, node int) error
	start(ctx context.Context, node int) error
	kill(ctx context.Context, node int) error
	// addrs are the nodes' addresses and dirs the folders of their logs, in the order of the nodes.
	addrs() []string
	dirs() []string
	close() error
}

// common holds the settings of every cluster. Retention is off because the batches in scripts have old timestamps. Kafka's default for
// flushes is written down, because scripts describe it, and expect a write with acks=1 to be readable as soon as it is answered.
var common = map[string]string{"log.retention.ms": "-1", "log.flush.interval.messages": "9223372036854775807"}

func with(nodes int, settings map[string]string) map[string]string {
	all := kafka.Defaults(nodes)
	maps.Copy(all, common)
	maps.Copy(all, settings)
	return all
}

// processes are brokers in processes of their own.
type processes struct{ *kafka.Cluster }

// heap is enough for a broker that gets one request at a time.
const heap = 256

func startProcesses(ctx context.Context, w *kafka.Workspace, software kafka.Software, version string, nodes int, settings map[string]string) (target, error) {
	o := kafka.Options{Software: software, Version: version, Nodes: nodes, Config: with(nodes, settings), Heap: heap}
	if isSecured(settings) {
		o.Listeners = []string{"PLAINTEXT", securedListener}
	}
	c, err := w.Start(ctx, o)
	if err != nil {
		return nil, err
	}
	return processes{c}, nil
}

func (processes) connect(ctx context.Context, addr string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", addr)
}

func (p processes) securedAddr(n int) string { return p.Nodes()[n-1].Listener(securedListener) }

func (p processes) stop(ctx context.Context, n int) error  { return p.Nodes()[n-1].Stop(ctx) }
func (p processes) start(ctx context.Context, n int) error { return p.Nodes()[n-1].Start(ctx) }

func (p processes) kill(_ context.Context, n int) error {
	p.Nodes()[n-1].Kill()
	return nil
}

func (p processes) addrs() (out []string) {
	for _, n := range p.Nodes() {
		out = append(out, n.Addr)
	}
	return out
}

func (p processes) dirs() (out []string) {
	for _, n := range p.Nodes() {
		out = append(out, n.LogDir())
	}
	return out
}

func (p processes) close() error { return p.Close() }

// inMemory are nodes of kbroker in this process, on disks and a network in memory.
type inMemory struct {
	net   *memnet.Network
	nodes []*memoryNode
}

type memoryNode struct {
	node    *node.Node // nil while it is down
	options func() (node.Options, error)
}

// localhost is the address of the nodes and the client, as with real processes.
const localhost = "127.0.0.1"

// clusterID is the one that test/compat/kafka gives its clusters.
const clusterID = "AAAAAAAAQACAAAAAAAAAAA"

func startInMemory(ctx context.Context, count int, settings map[string]string) (target, error) {
	t := &inMemory{net: memnet.New()}
	for i := range count {
		t.nodes = append(t.nodes, &memoryNode{options: t.optionsOf(i+1, count, settings)})
	}
	errs := make([]error, count)
	var wg sync.WaitGroup
	for i := range count {
		wg.Go(func() { errs[i] = t.start(ctx, i+1) }) // they need each other
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

func (t *inMemory) optionsOf(id, count int, settings map[string]string) func() (node.Options, error) {
	var voters []string
	for i := range count {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, memoryController(i+1)))
	}
	p := with(count, map[string]string{
		"node.id": strconv.Itoa(id), "process.roles": "broker,controller", "controller.quorum.voters": strings.Join(voters, ","),
		"listeners": "PLAINTEXT://" + memoryAddr(id) + ",CONTROLLER://" + memoryController(id), "controller.listener.names": "CONTROLLER",
		"log.dirs": memoryDir(id), "http.listener": "",
		"offsets.topic.num.partitions": "5", "group.initial.rebalance.delay.ms": "0",
		"offsets.topic.replication.factor": strconv.Itoa(min(count, 3)),
	})
	if isSecured(settings) {
		p["listeners"] += "," + securedListener + "://" + t.securedAddr(id)
	}
	maps.Copy(p, settings)
	var overrides []string
	for _, key := range slices.Sorted(maps.Keys(p)) {
		overrides = append(overrides, key+"="+strings.ReplaceAll(p[key], "{id}", strconv.Itoa(id)))
	}
	fs := memfs.New()
	return func() (node.Options, error) {
		cfg, report, err := config.Load(config.Options{Overrides: overrides})
		if err != nil {
			return node.Options{}, fmt.Errorf("%w: %v", err, report)
		}
		cfg.Node.ClusterID = clusterID
		return node.Options{Config: cfg, FS: fs, Logger: zap.NewNop(), Banner: io.Discard, Version: "test",
			Listen: t.net.Host(localhost).Listen, Dial: t.net.Host(localhost).Dial}, nil
	}
}

func memoryAddr(id int) string { return fmt.Sprintf("%s:%d", localhost, 9091+id) }

func memoryController(id int) string { return fmt.Sprintf("%s:%d", localhost, 19091+id) }

func memoryDir(id int) string { return fmt.Sprintf("/node%d", id) }

func (*inMemory) securedAddr(n int) string { return fmt.Sprintf("%s:%d", localhost, 29091+n) }

func (t *inMemory) connect(ctx context.Context, addr string) (net.Conn, error) {
	return t.net.Host(localhost).Dial(ctx, "tcp", addr)
}

func (t *inMemory) stop(_ context.Context, n int) error {
	m := t.nodes[n-1]
	if m.node == nil {
		return nil
	}
	err := m.node.Stop()
	m.node = nil
	return err
}

// kill stops the node cleanly, because a node inside this process cannot be killed.
func (t *inMemory) kill(ctx context.Context, n int) error { return t.stop(ctx, n) }

func (t *inMemory) start(ctx context.Context, n int) error {
	o, err := t.nodes[n-1].options()
	if err != nil {
		return err
	}
	t.nodes[n-1].node, err = node.Start(ctx, o)
	return err
}

func (t *inMemory) addrs() (out []string) {
	for i := range t.nodes {
		out = append(out, memoryAddr(i+1))
	}
	return out
}

func (t *inMemory) dirs() (out []string) {
	for i := range t.nodes {
		out = append(out, memoryDir(i+1))
	}
	return out
}

func (t *inMemory) close() error {
	errs := make([]error, len(t.nodes))
	var wg sync.WaitGroup
	for i := range t.nodes {
		wg.Go(func() { errs[i] = t.stop(context.Background(), i+1) })
	}
	wg.Wait()
	return errors.Join(errs...)
}
