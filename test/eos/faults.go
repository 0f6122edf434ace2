package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// chaos injects faults into brokers and clients until it is stopped. It leaves all of them running.
type chaos struct {
	cluster *kafka.Cluster
	crew    crew
	logf    func(format string, args ...any)

	mu struct {
		sync.Mutex
		count map[string]int
		err   error
	}
}

// fault harms something and repairs it; it returns once that is done.
type fault struct {
	name string
	do   func(ctx context.Context, c *chaos, r *rand.Rand) error
}

// brokerFaults and clientFaults happen side by side, one of each at a time.
var (
	brokerFaults = []fault{
		{"broker killed", func(ctx context.Context, c *chaos, r *rand.Rand) error { return c.killBrokers(ctx, r, 1) }},
		{"broker killed", func(ctx context.Context, c *chaos, r *rand.Rand) error { return c.killBrokers(ctx, r, 1) }},
		{"two brokers killed", func(ctx context.Context, c *chaos, r *rand.Rand) error { return c.killBrokers(ctx, r, 2) }},
		{"all brokers killed", func(ctx context.Context, c *chaos, r *rand.Rand) error { return c.killBrokers(ctx, r, 3) }},
		{"broker frozen", freezeBroker},
		{"broker restarted", restartBroker},
	}
	clientFaults = []fault{
		{"client killed", killClient},
		{"client killed", killClient},
		{"client frozen", freezeClient},
	}
)

// run does harm until stop is closed.
func (c *chaos) run(ctx context.Context, stop <-chan struct{}, seed uint64) error {
	c.mu.count = map[string]int{}
	var wg sync.WaitGroup
	for i, list := range [][]fault{brokerFaults, clientFaults} {
		r := rand.New(rand.NewPCG(seed, uint64(i)))
		wg.Go(func() { c.loop(ctx, stop, r, list) })
	}
	wg.Wait()
	return c.mu.err
}

func (c *chaos) loop(ctx context.Context, stop <-chan struct{}, r *rand.Rand, list []fault) {
	for {
		select {
		case <-stop:
			return
		case <-ctx.Done():
			return
		case <-time.After(between(r, time.Second, 6*time.Second)):
		}
		f := list[r.IntN(len(list))]
		c.logf("%s", f.name)
		err := f.do(ctx, c, r)
		c.mu.Lock()
		c.mu.count[f.name]++
		if err != nil && c.mu.err == nil {
			c.mu.err = fmt.Errorf("%s: %w", f.name, err)
		}
		failed := c.mu.err != nil
		c.mu.Unlock()
		if failed {
			return
		}
	}
}

// between is a random time; the short ones are as likely as the long ones.
func between(r *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(r.Int64N(int64(to-from)))
}

func (c *chaos) killBrokers(ctx context.Context, r *rand.Rand, count int) error {
	nodes := c.cluster.Nodes()
	r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	nodes = nodes[:min(count, len(nodes))]
	for _, n := range nodes {
		n.Kill()
	}
	time.Sleep(between(r, 0, 2*brokerSession)) // some return before their session expires
	errs := make(chan error, len(nodes))
	for _, n := range nodes {
		go func() { errs <- n.Start(ctx) }()
	}
	var err error
	for range nodes {
		if e := <-errs; e != nil {
			err = e
		}
	}
	return err
}

func restartBroker(ctx context.Context, c *chaos, r *rand.Rand) error {
	n := c.cluster.Nodes()[r.IntN(len(c.cluster.Nodes()))]
	if err := n.Stop(ctx); err != nil {
		return err
	}
	return n.Start(ctx)
}

func freezeBroker(_ context.Context, c *chaos, r *rand.Rand) error {
	n := c.cluster.Nodes()[r.IntN(len(c.cluster.Nodes()))]
	if err := syscall.Kill(n.PID(), syscall.SIGSTOP); err != nil {
		return err
	}
	time.Sleep(between(r, 0, 3*brokerSession))
	return syscall.Kill(n.PID(), syscall.SIGCONT)
}

func killClient(_ context.Context, c *chaos, r *rand.Rand) error {
	c.crew[r.IntN(len(c.crew))].signal(syscall.SIGKILL)
	return nil
}

// freezeClient makes a zombie: others take its partitions over, and then it wakes up in the middle of its transaction.
func freezeClient(_ context.Context, c *chaos, r *rand.Rand) error {
	m := c.crew[r.IntN(len(c.crew))]
	m.signal(syscall.SIGSTOP)
	time.Sleep(between(r, sessionTimeout/2, 2*sessionTimeout))
	m.signal(syscall.SIGCONT)
	return nil
}
