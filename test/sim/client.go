package sim

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

const clientTimeout = 3 * time.Second

// client is a program outside the cluster. It runs as a coroutine, so it is written as straight-line code.
type client struct {
	w    *world
	name string
	done bool
	// unanswered counts the requests that timed out. Each of them may still take effect at any time.
	unanswered int
	// lastError explains a client that does not finish.
	lastError error
}

// runOver unwinds a client that is still waiting when the run ends.
type runOver struct{}

// spawn starts a client. The run fails unless the client returns soon after the last fault.
func (w *world) spawn(name string, program func(*client)) *client {
	c := &client{w: w, name: name}
	w.clients = append(w.clients, c)
	w.outside.Go(name, func() {
		defer func() {
			if p := recover(); p != nil && p != (runOver{}) {
				panic(p)
			}
		}()
		program(c)
		c.done = true
	})
	w.schedule(w.outside, 0, func() {})
	return c
}

func (c *client) note(format string, args ...any) {
	if c.w.trace != nil {
		c.w.note(nil, c.name+": "+format, args...)
	}
}

// must ends the run if a request has failed for good.
func (c *client) must(err error) {
	if err != nil {
		c.w.fail("%s: %v", c.name, err)
		panic(runOver{})
	}
}

// pause sleeps for a random time up to longest.
func (c *client) pause(longest time.Duration) {
	if !c.w.outside.Sleep(c.w.outside.ctx, c.w.between(longest/8, longest), nil) {
		panic(runOver{})
	}
}

// await returns when the other clients have finished.
func (c *client) await(others ...*client) {
	for _, other := range others {
		for !other.done {
			c.pause(time.Second)
		}
	}
}

// retry repeats an attempt until it succeeds or fails for good.
func (c *client) retry(attempt func() error) error {
	for {
		if err := attempt(); !retriable(err) {
			return err
		}
		c.pause(400 * time.Millisecond)
	}
}

func retriable(err error) bool {
	return kerr.IsRetriable(err) || isAny(err, errTimeout, errReset, context.DeadlineExceeded, kerr.ConcurrentTransactions)
}

func isAny(err error, targets ...error) bool {
	for _, target := range targets {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// route remembers which node serves something, as a client's metadata cache does.
type route struct {
	find func() (int32, error)
	// node is 0 when it has to be looked up. former is the last node that failed.
	node, former int32
}

func (c *client) toLeader(tp model.TopicPartition) *route {
	return &route{find: func() (int32, error) { return c.w.leaderFor(tp), nil }}
}

func (c *client) toController() *route {
	return &route{find: func() (int32, error) { return c.w.controllerFor(), nil }}
}

// The coordinator types of FindCoordinator.
const (
	ofGroup       = 0
	ofTransaction = 1
)

func (c *client) toCoordinator(kind int8, key string) *route {
	return &route{find: func() (int32, error) {
		req := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: kind, CoordinatorKey: key}
		resp, err := send(c, &route{node: pick(c.w, c.w.nodes...).id}, req, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
		if err != nil {
			return 0, err
		}
		return resp.NodeID, nil
	}}
}

// send makes one attempt. Now and then it goes to the node that served the route before, as a client with stale metadata does.
func send[R kmsg.Response](c *client, to *route, req kmsg.Request, code func(R) int16) (resp R, err error) {
	if to.node == 0 {
		if to.node, err = to.find(); err != nil {
			return resp, err
		}
	}
	node := to.node
	if to.former != 0 && !c.w.safe && c.w.chance(100) {
		node = to.former
	}
	answer, err := c.w.outside.do(c.w.outside.ctx, node, clientTimeout, req)
	if c.w.outside.dead {
		panic(runOver{})
	}
	if err == nil {
		resp = answer.(R)
		err = kerr.ErrorForCode(code(resp))
	}
	if err != nil {
		c.lastError = err
		c.note("%s at node %d: %v", kmsg.NameForKey(req.Key()), node, err)
	}
	if isAny(err, errTimeout, context.DeadlineExceeded) {
		c.unanswered++
	}
	if node == to.node && retriable(err) && !isAny(err, kerr.ConcurrentTransactions, kerr.UnstableOffsetCommit) {
		to.node, to.former = 0, node
	}
	return resp, err
}

// ask is send with retries.
func ask[R kmsg.Response](c *client, to *route, req kmsg.Request, code func(R) int16) (resp R, err error) {
	err = c.retry(func() error {
		resp, err = send(c, to, req, code)
		return err
	})
	return resp, err
}

// newTopic describes a topic. Configs have the form key=value.
func newTopic(name string, partitions int32, replicas int16, configs ...string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: replicas}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	return t
}

// createTopics returns once all the topics exist.
func (c *client) createTopics(topics ...kmsg.CreateTopicsRequestTopic) {
	for i := range topics {
		c.w.configureSyncs(&topics[i])
	}
	for i := 0; c.w.store != nil && i < len(topics); i++ {
		topics[i].Configs = append(topics[i].Configs, kmsg.CreateTopicsRequestTopicConfig{Name: "remote.storage.enable", Value: new("true")})
	}
	_, err := ask(c, c.toController(), &kmsg.CreateTopicsRequest{Version: 4, Topics: topics}, func(r *kmsg.CreateTopicsResponse) int16 {
		for _, t := range r.Topics {
			switch t.ErrorCode {
			case 0, kerr.TopicAlreadyExists.Code:
			case kerr.InvalidReplicationFactor.Code:
				return kerr.NotEnoughReplicas.Code // retriable: more brokers will register
			case kerr.InvalidConfig.Code:
				if strings.Contains(*t.ErrorMessage, "cannot use tiered storage") {
					return kerr.NotEnoughReplicas.Code // retriable: the store will be back
				}
				c.note("%s", *t.ErrorMessage)
				return t.ErrorCode
			default:
				return t.ErrorCode
			}
		}
		return 0
	})
	c.must(err)
}

// leaderFor returns the leader of a partition in the view of a random node, or a guess.
func (w *world) leaderFor(tp model.TopicPartition) int32 {
	n := pick(w, w.nodes...)
	if n.life != nil && !n.life.stopped && !w.net.cut[outside][n.id] && !w.net.cut[n.id][outside] {
		if p := n.life.data.broker.Image().Partition(tp); p != nil && p.Leader != model.NoLeader {
			return p.Leader
		}
	}
	return pick(w, w.nodes...).id
}

// controllerFor returns the active controller in the view of a random node, or a guess.
func (w *world) controllerFor() int32 {
	n := pick(w, w.nodes...)
	if n.life != nil {
		if leader, _ := n.life.control.quorum.Leader(); leader != model.NoLeader {
			return leader
		}
	}
	return n.id
}
