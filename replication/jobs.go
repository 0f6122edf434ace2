package replication

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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

// requestAt returns a job's request for its partition, which is in no session. f is the job's own fetcher.
func (f *fetcher) requestAt(p *followed, offset int64, lastEpoch, maxBytes int32) *kmsg.FetchRequest {
	req := f.request()
	req.SessionEpoch, req.MinBytes = -1, 1
	f.addPartition(req, &followed{Assignment: p.Assignment, position: position{offset: offset, logStart: p.logStart, lastEpoch: lastEpoch}}, maxBytes)
	return req
}

func (f *fetcher) fetchAlone(ctx context.Context, req *kmsg.FetchRequest) (*kmsg.FetchResponseTopicPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, f.m.o.Config().SocketTimeout)
	defer cancel()
	resp, err := f.peer.Do(ctx, req)
	if err != nil {
		return nil, err
	}
	r, ok := resp.(*kmsg.FetchResponse)
	if !ok || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return nil, errors.New("the answer is not about the partition")
	}
	return &r.Topics[0].Partitions[0], kerr.ErrorForCode(r.ErrorCode)
}
