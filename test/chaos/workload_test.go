package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// workload is a client with its own record of what the cluster has acknowledged.
type workload interface {
	// round writes a little, and returns once it knows the outcome of everything that it has sent.
	round() error
	// check compares what a node serves with the record. It is called between rounds, for all nodes at once.
	check(ctx context.Context, n *kafka.Node) error
}

// roundPause keeps the load light. Short timers, not volume, give the brokers their work.
const roundPause = 300 * time.Millisecond

// worker repeats the rounds of a workload.
type worker struct {
	workload
	name string
	// busy is held during a round.
	busy         sync.Mutex
	paused       atomic.Bool
	begun, ended atomic.Int64
}

func (c *chaos) startWorkloads() {
	for _, kind := range topicKinds {
		t := &topic{topicKind: kind, c: c}
		t.create()
		c.topics, c.workers = append(c.topics, t), append(c.workers, &worker{workload: t, name: "topic " + t.name})
	}
	for name, open := range catalogs {
		c.workers = append(c.workers, &worker{workload: &catalogWorkload{catalog: open(c), c: c, values: map[int]int64{}}, name: name})
	}
	c.workers = append(c.workers, &worker{workload: newReaders(c), name: "readers"})
	c.erasures = newErasures(c)
	c.workers = append(c.workers, &worker{workload: c.erasures, name: "erasures"})
	for _, w := range c.workers {
		c.working.Go(func() {
			for ; c.ctx.Err() == nil; time.Sleep(roundPause) {
				if err := w.work(); err != nil {
					c.fail(fmt.Errorf("%s: %w", w.name, err))
				}
			}
		})
	}
	c.progress()
}

func (w *worker) work() error {
	w.busy.Lock()
	defer w.busy.Unlock()
	if w.paused.Load() {
		return nil
	}
	w.begun.Add(1)
	defer w.ended.Add(1)
	return w.round()
}

var errInRound = errors.New("its round does not end")

// progress waits until every workload has done a whole round.
func (c *chaos) progress() {
	var begun []int64
	for _, w := range c.workers {
		begun = append(begun, w.begun.Load())
	}
	for i, w := range c.workers {
		c.await(w.name, func(context.Context) error {
			if w.ended.Load() <= begun[i] {
				return errInRound
			}
			return nil
		})
	}
}

func (c *chaos) rounds() (sum int64) {
	for _, w := range c.workers {
		sum += w.ended.Load()
	}
	return sum
}

// paused calls do between two rounds of all workloads, when their records are exact.
func (c *chaos) paused(do func()) {
	for _, w := range c.workers {
		w.paused.Store(true)
	}
	for _, w := range c.workers {
		c.await(w.name, func(context.Context) error {
			if !w.busy.TryLock() {
				return errInRound
			}
			w.busy.Unlock()
			return nil
		})
	}
	do()
	for _, w := range c.workers {
		w.paused.Store(false)
	}
}

// verify waits until the cluster has recovered, and compares every node with the record of every workload.
func (c *chaos) verify() {
	c.awaitInSync()
	c.paused(func() {
		c.notef("  verify")
		var checks sync.WaitGroup
		for _, w := range c.workers {
			for _, n := range c.nodes {
				checks.Go(func() {
					if err := c.retry("an answer", func(ctx context.Context) error { return w.check(ctx, n) }); err != nil {
						c.fail(fmt.Errorf("%s on node %d: %w", w.name, n.ID, err))
					}
				})
			}
		}
		checks.Wait()
		c.must(c.unexpectedExit())
		for _, t := range c.topics {
			t.advanceHold()
		}
	})
	c.awaitCommand("health")
}

// scrub stands in for the background scrubber, which takes a week to find damage that nobody reads.
func (c *chaos) scrub(n *kafka.Node) {
	c.awaitCommand("scrub", "--wait", "10s", "--broker", fmt.Sprint(n.ID))
}

func (c *chaos) awaitCommand(args ...string) {
	c.await("a command to succeed", func(ctx context.Context) error {
		_, err := c.command(ctx, args...)
		return err
	})
}

// The numbers of further items after which one is deleted.
const shortLife, longLife = 8, 400

// doomed returns the earlier item that a workload deletes when it adds item n, or a negative number. Most items go soon, so that a
// replica which misses a few seconds has a deleted one. The others stay long enough to be lost.
func doomed(n int) int {
	if n%4 == 0 {
		return n - longLife
	}
	return n - shortLife
}
