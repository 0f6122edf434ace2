package share

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

// The bounds of the wait between two attempts.
const (
	minBackoff = 5 * time.Millisecond
	maxBackoff = 500 * time.Millisecond
)

// errNoAnswer marks a request that may still be on its way.
var errNoAnswer = fmt.Errorf("the share coordinator did not answer: %w", kerr.CoordinatorNotAvailable)

// Client is the sharestate.Persister for all keys. It retries for share.coordinator.write.timeout.ms. All exported fields are
// required. It is safe for concurrent use and must not be copied.
type Client struct {
	NodeID int32
	Local  *Coordinator
	// Send takes a request to another broker.
	Send func(ctx context.Context, brokerID int32, req kmsg.Request) (kmsg.Response, error)
	// CreateTopic creates a topic in the broker's own name. One that exists is no error.
	CreateTopic func(ctx context.Context, name string) error

	mu     sync.Mutex
	newest map[route]*flight
}

// route holds what the entries of one request have in common. A route has one request in flight. Entries that arrive meanwhile
// share the next, so a busy group needs one connection to a broker, not one for each partition.
type route struct {
	brokerID int32
	op       kmsg.Key
	group    string
}

// flight is one request. It accepts entries until it is sent.
type flight struct {
	entries, answers []sharestate.Entry
	sent             bool
	done             chan struct{}
}

// Do implements sharestate.Persister.
func (c *Client) Do(ctx context.Context, op kmsg.Key, group string, entries []sharestate.Entry) []sharestate.Entry {
	o := &c.Local.o
	ctx, cancel := context.WithTimeout(ctx, o.Config().ShareCoordinator.WriteTimeout)
	defer cancel()
	if len(entries) > 0 && o.Image().Topic(model.ShareGroupStateTopic) == nil {
		if err := c.CreateTopic(ctx, model.ShareGroupStateTopic); err != nil {
			return sharestate.Refuse(entries, coordinator.Refuse(kerr.CoordinatorNotAvailable,
				"%s cannot be created (see share.coordinator.state.topic.replication.factor): %v", model.ShareGroupStateTopic, err))
		}
	}
	answers := sharestate.Refuse(entries, kerr.CoordinatorNotAvailable)
	// An unanswered Initialize or Delete may arrive after its repetition and destroy newer state. The group coordinator
	// repeats it with a higher state epoch instead.
	open := func(a sharestate.Entry) bool {
		return kerr.IsRetriable(a.Err) && !errors.Is(a.Err, kerr.FencedLeaderEpoch) &&
			(op != sharestate.Initialize && op != sharestate.Delete || !errors.Is(a.Err, errNoAnswer))
	}
	for backoff := minBackoff; ; backoff = loop.Backoff(backoff, minBackoff, maxBackoff) {
		img, byBroker := o.Image(), map[int32][]int{}
		for i, a := range answers {
			index := PartitionFor(img, sharestate.Key{Group: group, PartitionID: a.PartitionID})
			if p := img.Partition(model.TopicPartition{Topic: model.ShareGroupStateTopic, Partition: index}); open(a) && p != nil && p.Leader >= 0 {
				byBroker[p.Leader] = append(byBroker[p.Leader], i)
			}
		}
		for _, id := range lists.SortedKeys(byBroker) {
			var part []sharestate.Entry
			for _, i := range byBroker[id] {
				part = append(part, entries[i])
			}
			for k, a := range c.send(ctx, route{id, op, group}, part) {
				answers[byBroker[id][k]] = a
			}
		}
		if !slices.ContainsFunc(answers, open) || !c.Local.loops.Sleep(ctx, backoff, nil) {
			return answers
		}
	}
}

// send adds entries to the next request of a route. The caller that opens a request also sends it.
func (c *Client) send(ctx context.Context, r route, entries []sharestate.Entry) []sharestate.Entry {
	if r.brokerID == c.NodeID {
		return c.Local.Do(ctx, r.op, r.group, entries)
	}
	c.mu.Lock()
	previous := c.newest[r]
	f := previous
	if f == nil || f.sent {
		if f = (&flight{done: make(chan struct{})}); c.newest == nil {
			c.newest = map[route]*flight{}
		}
		c.newest[r] = f
	}
	at := len(f.entries)
	f.entries = append(f.entries, entries...)
	c.mu.Unlock()
	if f != previous {
		c.sendAfter(ctx, r, f, previous)
	}
	if c.Local.loops.Await(ctx, f.done) != nil {
		return sharestate.Refuse(entries, errNoAnswer)
	}
	return f.answers[at : at+len(entries)]
}

func (c *Client) sendAfter(ctx context.Context, r route, f, previous *flight) {
	if previous != nil {
		_ = c.Local.loops.Await(ctx, previous.done) // If ctx has ended, Send reports that.
	}
	c.mu.Lock()
	f.sent = true
	c.mu.Unlock()
	req := r.op.Request()
	if sharestate.Pack(req, r.group, f.entries); r.op == sharestate.Summarize || r.op == sharestate.Write {
		req.SetVersion(1) // It has DeliveryCompleteCount, which a coordinator of Apache Kafka does not compute by itself.
	}
	if resp, err := c.Send(ctx, r.brokerID, req); err != nil {
		f.answers = sharestate.Refuse(f.entries, fmt.Errorf("broker %d (%s): %w", r.brokerID, err.Error(), errNoAnswer))
	} else if _, f.answers = sharestate.Unpack(resp); len(f.answers) != len(f.entries) {
		f.answers = sharestate.Refuse(f.entries, errNoAnswer)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if close(f.done); c.newest[r] == f {
		delete(c.newest, r)
	}
}
