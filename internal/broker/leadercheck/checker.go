package leadercheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// tick is the interval at which open checks are reviewed and failed requests are repeated.
	tick = 25 * time.Millisecond
	// escalateAfter is how long a check waits for its witnesses before the controller is asked too.
	escalateAfter = 100 * time.Millisecond
	// requestTimeout leaves room to repeat a lost request within timeout.
	requestTimeout = 2 * time.Second
	// timeout bounds a check. It equals the default time that a coordinator's write waits for its commit.
	timeout = 5 * time.Second
	// maxOpen bounds the open checks, which take about 200 bytes each.
	maxOpen = 1 << 18
	// controllerID stands for the active controller among the witnesses.
	controllerID int32 = -1
)

var (
	errDeposed = errors.New("the partition has a later leader epoch")
	errTimeout = errors.New("neither the other replicas nor the controller confirmed the leadership in time")
	errBusy    = errors.New("too many leadership checks are open")
	errClosed  = errors.New("the broker is stopping")
)

// Peer is a connection to another broker. One goroutine uses it at a time.
type Peer interface {
	Do(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	Close()
}

// Options configures a Checker. All fields but Scheduler are required.
type Options struct {
	NodeID int32
	// BrokerEpoch returns the epoch of this broker's registration.
	BrokerEpoch func() int64
	// Peer returns a new connection to a broker. It must not block.
	Peer func(broker int32) Peer
	// Controller sends a request to the active controller.
	Controller func(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	Logger     *zap.Logger
	// Scheduler runs the loops. It is nil in production.
	Scheduler loop.Scheduler
}

// Checker confirms the leaderships of one broker. Its loops start when they are first needed. Safe for concurrent use.
type Checker struct {
	o      Options
	log    *zap.Logger
	ctx    context.Context
	cancel context.CancelFunc
	loops  loop.Group
	review loop.Hint // there are open checks

	mu struct {
		sync.Mutex
		open      []*check // oldest first; ended checks stay until the next review
		witnesses map[int32]*witness
		closed    bool
	}
}

// check is one call of Confirm. The Checker's lock guards the fields that change.
type check struct {
	partition model.PartitionID
	name      model.TopicPartition
	epoch     int32
	began     time.Time
	done      func(error)

	missing          int // witnesses that have not confirmed
	escalated, ended bool
	err              error
}

func (k *check) hasEnded() bool { return k.ended }

// witness is another broker or the controller, with the checks that wait for the next request to it.
type witness struct {
	id    int32
	hint  loop.Hint
	queue []*check // guarded by the Checker's lock
}

// New returns a Checker. The caller must close it.
func New(o Options) *Checker {
	c := &Checker{o: o, log: logging.Limit(o.Logger, time.Minute, 3), loops: loop.Group{Scheduler: o.Scheduler}, review: loop.NewHint()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.mu.witnesses = map[int32]*witness{}
	return c
}

// Close fails the open checks and waits for the loops.
func (c *Checker) Close() {
	c.mu.Lock()
	var ended endedChecks
	for _, k := range c.mu.open {
		ended.add(k, errClosed)
	}
	c.mu.open, c.mu.closed = nil, true
	c.mu.Unlock()
	ended.report()
	c.cancel()
	c.loops.Wait()
}

// Confirm checks that no other broker has begun to lead tp in an epoch after leaderEpoch. img is the newest image that this broker
// knows. done is called once, with nil on success. It may be called before Confirm returns or from another goroutine, and must not
// block. Confirm does not block.
func (c *Checker) Confirm(img *metadata.Image, tp model.TopicPartition, leaderEpoch int32, done func(error)) {
	p := img.Partition(tp)
	if p == nil || p.Leader != c.o.NodeID || p.LeaderEpoch != leaderEpoch {
		done(errDeposed)
		return
	}
	witnesses := electable(img, p)
	if len(witnesses) == 0 {
		done(nil)
		return
	}
	k := &check{
		partition: model.PartitionID{Topic: img.Topic(tp.Topic).ID, Partition: tp.Partition}, name: tp, epoch: leaderEpoch, began: time.Now(), done: done,
		missing: len(witnesses),
	}
	if err := c.open(k, witnesses); err != nil {
		done(err)
	}
}

// electable returns the followers that the controller could have elected. That includes every unfenced one, because the leader may
// have added it to the ISR since img.
func electable(img *metadata.Image, p *metadata.Partition) (ids []int32) {
	for _, id := range p.Replicas {
		b := img.Broker(id)
		eligible := slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id)
		if id != p.Leader && (eligible || b != nil && !b.Fenced) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (c *Checker) open(k *check, witnesses []int32) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.mu.closed:
		return errClosed
	case len(c.mu.open) >= maxOpen:
		return errBusy
	case len(c.mu.witnesses) == 0:
		c.loops.Go("leadership checks", c.reviewLoop)
	}
	c.mu.open = append(c.mu.open, k)
	c.review.Wake()
	for _, id := range witnesses {
		c.enqueueLocked(id, k)
	}
	return nil
}

func (c *Checker) enqueueLocked(id int32, k *check) {
	w := c.mu.witnesses[id]
	if w == nil {
		w = &witness{id: id, hint: loop.NewHint()}
		c.mu.witnesses[id] = w
		c.loops.Go(fmt.Sprintf("leadership witness %d", id), func() { c.witnessLoop(w) })
	}
	w.queue = append(w.queue, k)
	w.hint.Wake()
}

func (c *Checker) witnessLoop(w *witness) {
	probe := c.probeController
	if w.id != controllerID {
		peer := c.o.Peer(w.id)
		defer peer.Close()
		probe = func(ctx context.Context, claims []claim) verdicts { return c.probeReplica(ctx, peer, claims) }
	}
	for c.loops.Sleep(c.ctx, loop.Forever, w.hint) {
		c.mu.Lock()
		batch := slices.DeleteFunc(w.queue, (*check).hasEnded) // leadercheck.L1: later checks wait for the next request
		w.queue = nil
		c.mu.Unlock()
		if len(batch) == 0 {
			continue
		}
		claims := claimsOf(batch)
		ctx, cancel := context.WithTimeout(c.ctx, requestTimeout)
		answers := probe(ctx, claims)
		cancel()
		ended, retry := c.applyVerdicts(w, batch, claims, answers)
		ended.report()
		if retry {
			c.loops.Sleep(c.ctx, tick, nil)
		}
	}
}

// applyVerdicts counts the answers of a witness (leadercheck.L2). It queues the unanswered checks again and reports whether there are any.
func (c *Checker) applyVerdicts(w *witness, batch []*check, claims []claim, answers verdicts) (ended endedChecks, retry bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range batch {
		switch confirmed, answered := answers[k.partition]; {
		case k.ended:
		case !answered:
			c.enqueueLocked(w.id, k)
			retry = true
		case !confirmed || k.epoch != claimedEpoch(claims, k.partition):
			ended.add(k, errDeposed)
		default:
			if k.missing--; k.missing == 0 || w.id == controllerID {
				ended.add(k, nil)
			}
		}
	}
	return ended, retry
}

func (c *Checker) reviewLoop() {
	for c.loops.Sleep(c.ctx, loop.Forever, c.review) && c.loops.Sleep(c.ctx, tick, nil) {
		expired := c.reviewOpen(time.Now())
		if len(expired) > 0 {
			c.log.Warn("this broker cannot confirm that it still leads a partition; check its connections to the other nodes",
				zap.Stringer("partition", expired[0].name), zap.Error(errTimeout))
		}
		expired.report()
	}
}

// reviewOpen passes slow checks to the controller, ends those that have timed out, and frees those that have ended.
func (c *Checker) reviewOpen(now time.Time) (expired endedChecks) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.mu.open {
		switch age := now.Sub(k.began); {
		case age >= timeout:
			expired.add(k, errTimeout)
		case age >= escalateAfter && !k.escalated && !k.ended:
			k.escalated = true
			c.enqueueLocked(controllerID, k)
		}
	}
	for _, w := range c.mu.witnesses {
		w.queue = slices.DeleteFunc(w.queue, (*check).hasEnded)
	}
	if c.mu.open = slices.DeleteFunc(c.mu.open, (*check).hasEnded); len(c.mu.open) > 0 {
		c.review.Wake()
	}
	return expired
}

// endedChecks collects checks under the Checker's lock, so that their callbacks can run after it is released.
type endedChecks []*check

// add ends k, unless it has already ended (leadercheck.L3).
func (e *endedChecks) add(k *check, err error) {
	if !k.ended {
		k.ended, k.err = true, err
		*e = append(*e, k)
	}
}

func (e *endedChecks) report() {
	for _, k := range *e {
		k.done(k.err)
	}
}
