package replication

import (
	"context"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// jobsPerFetcher bounds the verifications that run at a time, and the other jobs. Each has a connection and its own buffers.
const jobsPerFetcher = 4

// job is the work on a detached partition.
type job struct {
	p   *followed
	run func() error
}

func startQueue[K comparable](f *fetcher, name string, workers int, run func(context.Context, K)) *loop.WorkQueue[K] {
	q := loop.NewWorkQueue(&f.m.loops, loop.WorkOptions[K]{Name: name, Workers: func() int { return workers }, Run: run})
	q.Start(f.ctx)
	return q
}

// detach takes a partition out of the requests until work has run, so that the others need not wait. work gets a followed of its own.
func (f *fetcher) detach(p *followed, q *loop.WorkQueue[*job], work func(context.Context, *followed) error) {
	f.setState(p, detached)
	ctx, cancel := context.WithCancel(f.ctx)
	j := &job{p, func() error { return work(ctx, &followed{Assignment: p.Assignment}) }}
	p.cancelJob = func() { cancel(); q.Remove(j) }
	q.Add(j)
}

func (f *fetcher) runJob(_ context.Context, j *job) {
	f.submit([]change{{returned: j.p, err: j.run()}})
}

// reattach takes a partition back when its job has ended.
func (f *fetcher) reattach(p *followed, err error) {
	switch {
	case p.state == dropped:
	case err != nil:
		f.handleError(p, err)
	default:
		f.pause(p, 0)
	}
}
