package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/test/bench/prototype"
	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/delayproxy"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// kind is the software that a cluster runs.
type kind string

const (
	kbrokers    kind = "kbroker"
	baselines   kind = "baseline"
	prototypes  kind = "prototype"
	apacheKafka kind = "Apache Kafka " + kafka.DefaultVersion
)

// cluster is the brokers, often only one, that are measured together.
type cluster struct {
	kind  kind
	nodes []*broker
	// topic receives the load, and leader leads its partition 0.
	topic  string
	leader *broker
}

// newCluster prepares brokers of one kind in an empty directory. Settings are key=value, for all but the prototype.
func (e *env) newCluster(k kind, dir string, settings ...string) (*cluster, error) {
	c := cluster{kind: k, topic: prototype.Topic}
	var err error
	if k == prototypes {
		c.nodes, err = e.newPrototypes(max(1, e.nodes), dir)
	} else {
		c.nodes, err = e.newBrokers(k, dir, slices.Concat(e.settings, settings))
	}
	if err != nil {
		return nil, err
	}
	c.leader = c.nodes[0]
	return &c, e.enableHTTP(&c)
}

// enableHTTP applies -profiles and env.metrics to a cluster that has not started.
func (e *env) enableHTTP(c *cluster) error {
	profiles := c.kind == kbrokers && e.profiles != ""
	metrics := e.metrics && (c.kind == kbrokers || c.kind == baselines)
	if !profiles && !metrics {
		return nil
	}
	for _, b := range c.nodes {
		if err := b.listenForHTTP(profiles); err != nil {
			return err
		}
	}
	return nil
}

// start runs all nodes and waits until each serves. The prototype's followers need their leader; kbroker's nodes need each
// other.
func (c *cluster) start(ctx context.Context) error {
	errs := make([]error, len(c.nodes))
	var wg sync.WaitGroup
	for i, b := range c.nodes {
		one := func() { _, errs[i] = b.start(ctx, "") }
		if c.kind == prototypes {
			one()
		} else {
			wg.Go(one)
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (c *cluster) kill() error {
	var errs []error
	for _, b := range c.nodes {
		errs = append(errs, b.kill())
		if b.proxy != nil {
			b.proxy.Close()
		}
	}
	return errors.Join(errs...)
}

// every returns a wait with a fixed pause, which is the resolution of a time that is measured around it.
func every(pause time.Duration) kit.Wait { return kit.Wait{Patience: startLimit, Pause: pause} }

// sum adds a figure of all nodes up.
func sum[T int64 | time.Duration](nodes []*broker, figure func(*broker) (T, error)) (T, error) {
	var total T
	for _, b := range nodes {
		v, err := figure(b)
		if err != nil {
			return 0, err
		}
		total += v
	}
	return total, nil
}

// createTopic creates the topic with a replica on every node, and waits until the leader of partition 0 serves it.
func (c *cluster) createTopic(ctx context.Context, configs map[string]*string, partitions int32) error {
	if err := createTopics(ctx, c.leader.addr, partitions, int16(len(c.nodes)), configs, c.topic); err != nil {
		return err
	}
	for begin := time.Now(); time.Since(begin) < startLimit; time.Sleep(time.Millisecond) {
		leaders, err := c.leader.leaders(c.topic)
		switch {
		case errors.Is(err, errNotServing):
		case err != nil:
			return err
		case c.leader == c.nodes[leaders[0]-1]:
			return nil
		default:
			c.leader = c.nodes[leaders[0]-1]
		}
	}
	return fmt.Errorf("the leader of topic %s does not know of it after %s", c.topic, startLimit)
}

// awaitWritable writes one record to partition 0, and so returns once the followers fetch.
func (c *cluster) awaitWritable() error {
	w := retryingWriter{on: c, informant: c.leader}
	if err := w.write(); err != nil {
		return err
	}
	return w.conn.Close()
}

// leaders asks a broker for the leaders of a topic's partitions.
func (b *broker) leaders(topic string) ([]int32, error) {
	conn, err := rawclient.Dial(b.addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return askLeaders(conn, topic)
}

// newBrokers prepares the nodes of a cluster of kbroker or Apache Kafka, ids from 1, from the same server.properties.
func (e *env) newBrokers(k kind, dir string, settings []string) ([]*broker, error) {
	o := kafka.Options{Software: kafka.KBroker, Binary: e.binary, JVM: kafka.ProductionJVM(), Nodes: e.nodes, Listeners: e.listeners,
		Dir: dir, Config: map[string]string{}}
	if k == baselines {
		o.Binary = e.baseline
	}
	stopped := 0
	if k == apacheKafka {
		o.Software, stopped = kafka.ApacheKafka, 128+int(syscall.SIGTERM) // the JVM's exit status after SIGTERM
	}
	for _, s := range settings {
		key, value, ok := strings.Cut(s, "=")
		if !ok {
			return nil, fmt.Errorf("the setting %q is not key=value", s)
		}
		o.Config[key] = value
	}
	if e.roundTrip > 0 {
		proxies, err := freeAddresses(e.nodes)
		if err != nil {
			return nil, err
		}
		o.Advertised, o.AdvertisedListener = proxies, brokerListener
	}
	c, err := e.workspace.Prepare(e.ctx, o)
	if err != nil {
		return nil, err
	}
	var all []*broker
	for _, n := range c.Nodes() {
		cmd := n.Command(e.ctx)
		all = append(all, &broker{name: string(k), addr: n.Addr, tlsAddr: n.Listener(tlsListener), dir: cmd.Dir, data: n.LogDir(), log: filepath.Join(cmd.Dir, "broker.log"), args: cmd.Args, env: cmd.Env, stopped: stopped})
	}
	for i, address := range o.Advertised {
		if all[i].proxy, err = delayproxy.Start(address, c.Nodes()[i].Listener(brokerListener), e.roundTrip); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// prototypeName, as the first argument, runs this program as the prototype.
const prototypeName = "prototype"

// newPrototypes prepares processes of this program as the prototype. The first one is the leader.
func (e *env) newPrototypes(count int, dir string) ([]*broker, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	addresses, err := freeAddresses(count + 1)
	if err != nil {
		return nil, err
	}
	var all []*broker
	for i, addr := range addresses[:count] {
		own := filepath.Join(dir, fmt.Sprint(i+1))
		if err := os.Mkdir(own, 0o755); err != nil {
			return nil, err
		}
		args := []string{self, prototypeName, "-addr", addr, "-dir", own}
		if i == 0 {
			args = append(args, "-followers", fmt.Sprint(count-1))
		} else {
			args = append(args, "-leader", all[0].addr, "-id", fmt.Sprint(i+1), "-partitions", "1")
		}
		args = append(args, e.prototypeFlags...)
		all = append(all, &broker{name: prototypeName, addr: addr, dir: own, data: own, log: filepath.Join(own, "prototype.log"), args: args})
	}
	if slices.Contains(e.listeners, tlsListener) {
		leader := all[0]
		leader.tlsAddr = addresses[count]
		leader.args = append(leader.args, "-tls-addr", leader.tlsAddr, "-key-store", e.keyStore())
	}
	return all, nil
}
