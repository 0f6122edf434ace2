package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/bench/rawclient"
)

// failure is a way to lose a node, with the longest wait that it may cause.
type failure struct {
	name   string
	limit  time.Duration
	strike func(*broker) error
}

var failures = []failure{
	{"kill -9", 500 * time.Millisecond, (*broker).kill},
	{"freeze", 3 * time.Second, (*broker).freeze},
	{"clean stop", 100 * time.Millisecond, (*broker).stop},
}

func (b *broker) freeze() error { return b.cmd.Process.Signal(syscall.SIGSTOP) }

// revive ends any of the failures.
func (b *broker) revive(ctx context.Context) error {
	if b.cmd != nil {
		return b.cmd.Process.Signal(syscall.SIGCONT)
	}
	_, err := b.start(ctx, "")
	return err
}

// outages times the longest wait of a writer with acks=all while a node fails, with the default timers.
func outages(e *env) (out rows, err error) {
	e.nodes = clusterNodes
	e.once()
	waits := make([]struct{ led, followed series }, 2*len(failures)) // odd ones lose the active controller
	err = e.inTurn(e.brokers(), func(k kind) error {
		return e.withNewCluster(k, func(c *cluster) error {
			if err := c.start(e.ctx); err != nil {
				return err
			}
			for i := range waits {
				led, followed, err := c.outage(e.ctx, fmt.Sprint("outage-", i), failures[i/2], i%2 == 1)
				if err != nil {
					return fmt.Errorf("%s: %w", failures[i/2].name, err)
				}
				fmt.Fprintf(os.Stderr, "%s, %s: %s as the leader, %s as a follower\n", k, failures[i/2].name, led, followed)
				waits[i].led.add(k, milliseconds(led))
				waits[i].followed.add(k, milliseconds(followed))
			}
			return nil
		})
	})
	for i := range waits {
		describe := func(role string) row {
			what := fmt.Sprintf("longest wait with acks=all, %s of %s%s", failures[i/2].name, role, []string{"", " and active controller"}[i%2])
			return row{id: "outage", what: what, unit: "ms", lower: true, limit: milliseconds(failures[i/2].limit)}
		}
		out = append(out, waits[i].led.in(describe("the leader")), waits[i].followed.in(describe("a follower")))
	}
	return out, err
}

// outage makes a node fail while two clients write: to a partition that it leads, and to one that it follows. The node is back afterwards.
func (c *cluster) outage(ctx context.Context, name string, f failure, controller bool) (led, followed time.Duration, err error) {
	victim, err := c.pick(controller)
	if err != nil {
		return 0, 0, err
	}
	survivor := c.after(victim)
	writing, stop := context.WithCancel(ctx)
	defer stop()
	var writers [2]retryingWriter
	ended := make(chan error, len(writers))
	for i, leader := range []*broker{victim, survivor} {
		on, err := c.placeTopic(fmt.Sprint(name, "-", i), leader, clusterNodes, nil)
		if err != nil {
			return 0, 0, err
		}
		writers[i] = retryingWriter{on: on, informant: survivor}
		if err := writers[i].write(); err != nil {
			return 0, 0, err
		}
		go func() { ended <- writers[i].run(writing) }()
	}
	time.Sleep(time.Second)
	err = f.strike(victim)
	time.Sleep(100 * time.Millisecond) // both writers have met the failure by then
	stop()
	if err = errors.Join(err, <-ended, <-ended, victim.revive(ctx)); err == nil {
		err = writers[1].on.awaitISR(clusterNodes)
	}
	return writers[0].longest, writers[1].longest, err
}

// after returns the next node, or the first after the last.
func (c *cluster) after(b *broker) *broker { return c.nodes[(slices.Index(c.nodes, b)+1)%len(c.nodes)] }

// placeTopic creates a topic of one partition on a leader and the nodes after it. It returns the cluster with that topic as its own.
func (c *cluster) placeTopic(name string, leader *broker, replicas int, configs map[string]string) (*cluster, error) {
	var ids []int32
	for b := leader; len(ids) < replicas; b = c.after(b) {
		ids = append(ids, int32(slices.Index(c.nodes, b)+1))
	}
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: ids}}}
	for key, value := range configs {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	conn, err := rawclient.Dial(leader.addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	resp, err := conn.RoundTrip(&kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{t}})
	if err == nil {
		err = kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("create topic %s: %w", name, err)
	}
	on := &cluster{kind: c.kind, nodes: c.nodes, topic: name, leader: leader}
	return on, on.awaitISR(replicas)
}

// awaitISR returns once the leader of partition 0 knows of exactly that many replicas in sync.
func (c *cluster) awaitISR(size int) error {
	conn, err := rawclient.Dial(c.leader.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	for begin := time.Now(); time.Since(begin) < startLimit; time.Sleep(retryPause) {
		resp, err := askMetadata(conn, c.topic)
		if err != nil {
			return err
		}
		if p := resp.Topics[0].Partitions; len(p) > 0 && len(p[0].ISR) == size {
			return nil
		}
	}
	return fmt.Errorf("topic %s does not have %d replicas in sync after %s", c.topic, size, startLimit)
}

const (
	retryPause     = 10 * time.Millisecond
	attemptTimeout = 250 * time.Millisecond
)

// retryingWriter writes one record at a time. It looks for the leader again after an error or attemptTimeout, so that its waits are the
// cluster's and not a client's backoff.
type retryingWriter struct {
	on        *cluster
	informant *broker // answers Metadata
	conn      *rawclient.Conn
	longest   time.Duration
}

// run writes until ctx ends, and completes the last write.
func (w *retryingWriter) run(ctx context.Context) error {
	for ; ctx.Err() == nil; time.Sleep(time.Second / steadyRate) {
		begin := time.Now()
		if err := w.write(); err != nil {
			return err
		}
		w.longest = max(w.longest, time.Since(begin))
	}
	return w.conn.Close()
}

func (w *retryingWriter) write() (err error) {
	for begin := time.Now(); time.Since(begin) < startLimit; time.Sleep(retryPause) {
		if err = w.attempt(); err == nil {
			return nil
		}
		if w.conn != nil {
			w.conn.Close()
			w.conn = nil
		}
	}
	return fmt.Errorf("no write to %s succeeds: %w", w.on.topic, err)
}

func (w *retryingWriter) attempt() error {
	if w.conn == nil {
		leaders, err := w.informant.leaders(w.on.topic)
		if err != nil {
			return err
		}
		if w.conn, err = rawclient.Dial(w.on.nodes[leaders[0]-1].addr); err != nil {
			return err
		}
	}
	w.conn.SetDeadline(time.Now().Add(attemptTimeout))
	resp, err := w.conn.RoundTrip(rawclient.ProduceRequest(w.on.topic, 0, rawclient.Batch(replicatedRecord, replicatedRecord)))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}
