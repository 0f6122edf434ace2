package broker

import (
	"context"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// park makes a request wait until its Watch wakes it, its time is over or ctx ends.
func (op *fetchOp) park(ctx context.Context) {
	op.claim()
	expire := op.expire
	if op.watch == nil || !op.watch.timer.start(op, op.req.MaxWait) {
		op.timer = time.AfterFunc(op.req.MaxWait, expire)
	}
	op.stop = context.AfterFunc(ctx, expire)
	op.b.stats.parkedFetches.Add(1)
	if op.watch == nil {
		op.watchWithoutSession()
		if op.attempt(false) { // a change could have been missed before
			return
		}
	}
	if !op.watch.park(op, op.missingBytes()) || op.claims.Add(-1) > 0 {
		op.run()
	}
}

// watchWithoutSession gives a request without a session a Watch of its own.
func (op *fetchOp) watchWithoutSession() {
	op.watch = &Watch{}
	own := make([]Watched, len(op.req.Partitions))
	for i := range own {
		op.watch.Add(&own[i])
		op.req.Partitions[i].Watched = &own[i]
	}
	op.watch.begin(op, &op.req)
}

// claim reports whether the caller has become the one that works on the request. Otherwise the goroutine that does will
// look once more, so nobody ever waits for a request. The claim of an answered request is never given up (replica.R2).
func (op *fetchOp) claim() bool { return op.claims.Add(1) == 1 }

// Wake lets the request read again. That happens on a goroutine of its own, because the caller is a producer or a
// follower, and a read may wait for the disk. The goroutine ends with the answer at the latest.
func (op *fetchOp) Wake() {
	switch {
	case !op.claim():
	case op.b.o.Scheduler != nil: // the simulator runs one thing at a time, and its reads do not wait
		op.run()
	default:
		go func() {
			loop.GrowStack()
			op.run()
		}()
	}
}

// expire answers with what there is. It runs on a goroutine of its own.
func (op *fetchOp) expire() {
	op.expired.Store(true)
	if op.claim() {
		op.run()
	}
}

// run works on a claimed request until it is answered or waits again. Every round looks at the deadline, so writes
// cannot keep the request beyond it.
func (op *fetchOp) run() {
	for {
		claims := op.claims.Load()
		if op.retry() || op.watch.park(op, op.missingBytes()) && op.claims.Add(-claims) == 0 {
			return
		}
	}
}

// retry reports whether it has answered the request. The first wake-up is nearly always the last, so it reads all
// partitions that are not quiet. Later ones read only those that have moved, until there is enough.
func (op *fetchOp) retry() bool {
	switch {
	case op.expired.Load():
		return op.attempt(true)
	case !op.retried:
		op.retried = true
		return op.attempt(false)
	default:
		return op.recount() && op.attempt(true)
	}
}

// attempt reads all partitions and answers if there is enough. With last it answers in any case.
func (op *fetchOp) attempt(last bool) (answered bool) {
	if ready := op.read(false); !ready && !last && !op.expired.Load() {
		releaseAll(op.results)
		return false
	}
	if op.timer != nil {
		op.timer.Stop()
	} else {
		op.watch.timer.stop(op)
	}
	op.stop()
	if op.req.Watch == nil {
		for i := range op.req.Partitions {
			op.watch.Remove(op.req.Partitions[i].Watched)
		}
	}
	op.b.stats.parkedFetches.Add(-1)
	op.answer()
	return true
}

// recount updates the sizes of the partitions that have moved, and reports whether the wait is over.
func (op *fetchOp) recount() bool {
	var moved []int32
	op.addMoved(&moved)
	for _, i := range moved {
		size := op.results[i].size
		op.bytes -= size
		oversized := size > int(op.req.Partitions[i].MaxBytes) // so it was the first with records
		urgent := op.readOne(int(i), op.bytes == 0 || oversized, false)
		op.results[i].Read.Release()
		if urgent || op.missingBytes() <= 0 || op.expired.Load() {
			return true
		}
	}
	return false
}

// seenIn returns where a read of a replica has ended.
func (op *fetchOp) seenIn(r *hosted, p *FetchPartition, res *FetchedPartition) seen {
	s := unseen
	s.log, s.offset = r.Log(), res.Read.End(op.bound())
	if res.Err != nil || res.filtered {
		return s
	}
	offsets, end := s.log.End()
	switch n := res.Read.Len(); {
	case n > 0 && p.Offset >= end.Segment:
		_, pos := res.Read.Records.File()
		s.next.Segment, s.next.Byte = end.Segment, pos+int64(n)
	case p.Offset == offsets.LogEnd:
		s.next = end
	}
	return s
}
