package replication

import (
	"context"
	"errors"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// jobsPerFetcher bounds the verifications that run at a time, and the other jobs. Each has a connection and its own buffers.
const jobsPerFetcher = 4

// job is slow work for one partition, which is out of the requests meanwhile.
type job struct {
	p   *followed
	run func() outcome
}

// startQueues gives verifications a queue of their own, because one can take hours.
func (f *fetcher) startQueues() {
	f.verifications = startQueue(f, "verifications", jobsPerFetcher, f.runJob)
	f.jobs = startQueue(f, "restarts of logs", jobsPerFetcher, f.runJob)
	f.trims = startQueue(f, "log starts", 1, f.runTrim)
}

func startQueue[K comparable](f *fetcher, name string, workers int, run func(context.Context, K)) *loop.WorkQueue[K] {
	q := loop.NewWorkQueue(&f.m.loops, loop.WorkOptions[K]{Name: name, Workers: func() int { return workers }, Run: run})
	q.Start(f.ctx)
	return q
}

// detach takes a partition out of the requests until work has run, so that the others need not wait. work runs in another goroutine, so
// it gets a followed of its own. Its context ends if the partition is released or reassigned.
func (f *fetcher) detach(p *followed, q *loop.WorkQueue[*job], work func(context.Context, *followed) outcome) {
	f.setState(p, detached)
	ctx, cancel := context.WithCancel(f.ctx)
	j := &job{p, func() outcome { return work(ctx, &followed{Assignment: p.Assignment}) }}
	p.cancelJob = func() {
		cancel()
		q.Remove(j)
	}
	q.Add(j)
}

func (f *fetcher) runJob(_ context.Context, j *job) {
	f.submit([]change{{returned: j.p, result: j.run()}})
}

// reattach takes a partition back when its job has ended.
func (f *fetcher) reattach(p *followed, o outcome) {
	switch {
	case p.state == dropped:
	case o.kind == done:
		f.pause(p, 0) // It resumes in this round, and reads its new position then.
	default:
		f.proceed(p, o)
	}
}

// jobError carries an outcome through code of other packages that passes only errors on, such as the cleaner in a verification.
type jobError struct{ outcome }

func (e jobError) Error() string { return e.err.Error() }
func (e jobError) Unwrap() error { return e.err }

// asError returns nil for done. outcomeOf is its inverse, and also takes any other error.
func (o outcome) asError() error {
	if o.kind == done {
		return nil
	}
	return jobError{o}
}

func outcomeOf(err error) outcome {
	var carried jobError
	if !errors.As(err, &carried) {
		return failure(err)
	}
	carried.err = err
	return carried.outcome
}
