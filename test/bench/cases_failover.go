package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/internal/kit"
)

const (
	failoverPartitions = 1000
	// sessionTimeout is the brokers' session timeout. With frequent heartbeats, it is also the time until a crash is detected.
	sessionTimeout = 2 * time.Second
	heartbeats     = 20 // per session timeout
)

// failovers are the figures of one case, in ms.
type failovers struct {
	killed, controllerKilled, stopped, pause, rejoined series
	// session is the time until a broker's crash is detected.
	session time.Duration
}

// failover removes nodes from a cluster with many partitions and times how long the partitions have no leader. It waits for the session
// timeout, so that both brokers begin their work at the same time. The case of outages measures detection.
func failover(e *env) (rows, error) {
	e.nodes = clusterNodes
	e.once()
	f := failovers{session: sessionTimeout}
	if e.beside == apacheKafka {
		f.session *= 3 // three JVMs on few cores would miss heartbeats otherwise
	}
	err := e.inTurn(e.brokers(), func(k kind) error {
		return e.withNewCluster(k, func(c *cluster) error { return e.takeNodesAway(c, &f) }, "failure.detection.enable=false",
			fmt.Sprintf("broker.session.timeout.ms=%d", f.session.Milliseconds()),
			fmt.Sprintf("broker.heartbeat.interval.ms=%d", (f.session/heartbeats).Milliseconds()))
	})
	n := fmt.Sprintf("%d partitions RF=3, ", failoverPartitions)
	return rows{
		f.killed.in(row{id: "T14", what: n + "kill -9 to the last new leader, beyond the session timeout", unit: "ms", lower: true, limit: 500}),
		f.controllerKilled.in(row{id: "T14", what: n + "likewise when the node was the active controller", unit: "ms", lower: true}),
		f.rejoined.in(row{id: "T14", what: n + "start after that to all replicas in sync", unit: "ms", lower: true}),
		f.stopped.in(row{id: "T14", what: n + "controlled stop of the leader of a third", unit: "ms", lower: true, limit: 1000}),
		f.pause.in(row{id: "T14", what: n + "longest wait of a writer meanwhile", unit: "ms", lower: true}),
	}, err
}

func (e *env) takeNodesAway(c *cluster, f *failovers) error {
	if err := c.start(e.ctx); err != nil {
		return err
	}
	if err := c.createTopic(e.ctx, nil, failoverPartitions); err != nil {
		return err
	}
	if err := c.catchUp(e.ctx); err != nil {
		return err
	}
	for _, step := range []struct {
		controller bool
		into       *series
	}{{false, &f.killed}, {true, &f.controllerKilled}} {
		victim, err := c.pick(step.controller)
		if err != nil {
			return err
		}
		took, err := c.killOne(victim)
		if err != nil {
			return err
		}
		step.into.add(c.kind, milliseconds(max(0, took-f.session))) // the session began before the kill
		begin := time.Now()
		if _, err := victim.start(e.ctx, ""); err != nil {
			return err
		}
		if err := c.catchUp(e.ctx); err != nil {
			return err
		}
		f.rejoined.add(c.kind, milliseconds(time.Since(begin)))
	}
	if err := c.electPreferred(e.ctx); err != nil {
		return err
	}
	return e.stopOne(c, f)
}

// electPreferred runs a preferred leader election, because a restarted node leads nothing.
func (c *cluster) electPreferred(ctx context.Context) error {
	conn, err := rawclient.Dial(c.nodes[0].addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	req := kmsg.NewPtrElectLeadersRequest()
	req.Version, req.TimeoutMillis = 1, int32(startLimit.Milliseconds())
	t := kmsg.NewElectLeadersRequestTopic()
	t.Topic = c.topic
	for p := range int32(failoverPartitions) {
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	resp, err := conn.RoundTrip(req)
	if err != nil {
		return err
	}
	if code := resp.(*kmsg.ElectLeadersResponse).ErrorCode; code != 0 {
		return fmt.Errorf("ElectLeaders: error code %d", code)
	}
	return c.catchUp(ctx)
}

// pick returns a node that is, or is not, the active controller.
func (c *cluster) pick(controller bool) (*broker, error) {
	conn, err := rawclient.Dial(c.nodes[0].addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	req := kmsg.NewPtrDescribeQuorumRequest()
	t := kmsg.NewDescribeQuorumRequestTopic()
	t.Topic = "__cluster_metadata"
	t.Partitions = append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, t)
	resp, err := conn.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	q := resp.(*kmsg.DescribeQuorumResponse)
	if q.ErrorCode != 0 || len(q.Topics) == 0 || q.Topics[0].Partitions[0].LeaderID < 1 {
		return nil, fmt.Errorf("DescribeQuorum names no active controller, error code %d", q.ErrorCode)
	}
	active := int(q.Topics[0].Partitions[0].LeaderID) - 1
	if !controller {
		active = (active + 1) % len(c.nodes)
	}
	return c.nodes[active], nil
}

// killOne kills a node and returns the time until all its partitions accept writes again.
func (c *cluster) killOne(victim *broker) (time.Duration, error) {
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(b *broker) bool { return b == victim })
	conn, err := rawclient.Dial(others[0].addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	before, err := askLeaders(conn, c.topic)
	if err != nil {
		return 0, err
	}
	lost := int32(slices.Index(c.nodes, victim) + 1)
	begin := time.Now()
	if err := victim.kill(); err != nil {
		return 0, err
	}
	for time.Since(begin) < startLimit {
		leaders, err := askLeaders(conn, c.topic)
		if err == nil && !slices.Contains(leaders, lost) && c.allWritten(before, leaders, lost) == nil {
			return time.Since(begin), nil
		}
		time.Sleep(2 * time.Millisecond) // the granularity of the measurement
	}
	return 0, fmt.Errorf("the partitions of a killed node have no new leaders after %s", startLimit)
}

// allWritten writes a record to the new leader of each partition that a node used to lead.
func (c *cluster) allWritten(before, after []int32, lost int32) error {
	records := rawclient.Batch(100, 100)
	for i, b := range c.nodes {
		req := rawclient.ProduceRequest(c.topic, 0, records)
		req.Topics[0].Partitions = nil
		for p := range after {
			if before[p] == lost && after[p] == int32(i+1) {
				q := kmsg.NewProduceRequestTopicPartition()
				q.Partition, q.Records = int32(p), records
				req.Topics[0].Partitions = append(req.Topics[0].Partitions, q)
			}
		}
		if len(req.Topics[0].Partitions) == 0 {
			continue
		}
		conn, err := rawclient.Dial(b.addr)
		if err != nil {
			return err
		}
		resp, err := conn.RoundTrip(req)
		_ = conn.Close() // it has done its work
		if err != nil {
			return err
		}
		for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
			if p.ErrorCode != 0 {
				return fmt.Errorf("error code %d", p.ErrorCode)
			}
		}
	}
	return nil
}

// catchUp returns once all replicas of all partitions are in sync. It asks often, because its time is measured.
func (c *cluster) catchUp(ctx context.Context) error {
	inSync := kit.InSync{Brokers: map[int32]string{}, Topics: []string{c.topic}, MinReplicas: len(c.nodes)}
	for i, b := range c.nodes {
		inSync.Brokers[int32(i+1)] = b.addr
	}
	_, err := inSync.Await(ctx, every(2*time.Millisecond))
	return err
}

// stopOne shuts a node down cleanly while a client writes. The client may see a delay but no error.
func (e *env) stopOne(c *cluster, f *failovers) error {
	victim, err := c.pick(false)
	if err != nil {
		return err
	}
	var seeds []string
	for _, b := range c.nodes {
		seeds = append(seeds, b.addr)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.DefaultProduceTopic(c.topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.MetadataMinAge(100*time.Millisecond)) // the Java client's retry backoff
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithCancel(e.ctx)
	defer cancel()
	var longest atomic.Int64
	wrote := make(chan error, 1)
	warm := make(chan struct{})
	go func() {
		for i := 0; ctx.Err() == nil; i++ {
			if i == failoverPartitions {
				close(warm)
			}
			begin := time.Now()
			if err := cl.ProduceSync(e.ctx, kgo.StringRecord("x")).FirstErr(); err != nil {
				wrote <- fmt.Errorf("a client saw an error during a controlled stop: %w", err)
				return
			}
			if i > failoverPartitions {
				longest.Store(max(longest.Load(), int64(time.Since(begin))))
			}
		}
		wrote <- nil
	}()
	select {
	case <-warm:
	case err := <-wrote:
		return err
	}
	begin := time.Now()
	if err := victim.stop(); err != nil {
		return err
	}
	f.stopped.add(c.kind, milliseconds(time.Since(begin)))
	time.Sleep(f.session / heartbeats) // the client keeps writing to the new leaders
	cancel()
	err = <-wrote
	f.pause.add(c.kind, milliseconds(time.Duration(longest.Load())))
	return err
}
