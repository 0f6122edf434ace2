package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/model"
	"github.com/kbroker/kbroker/partition"
)

// Fetch answers at once if there are enough bytes, there is something to report, or the request may not wait. Otherwise the request parks,
// and is retried whenever one of its partitions changes.
func (b *Broker) Fetch(ctx context.Context, req FetchRequest, done func([]FetchedPartition)) {
	op := &fetchOp{b: b, req: req, done: done, watch: req.Watch}
	if op.watch != nil {
		op.watch.begin(op)
	}
	out, bytes, urgent := op.read(true)
	if urgent || bytes >= int(req.MinBytes) || req.MaxWait <= 0 || len(req.Partitions)+req.Quiet == 0 || ctx.Err() != nil {
		op.answer(out)
		return
	}
	releaseAll(out)
	op.park(ctx)
}

// fetchOp is one Fetch request.
type fetchOp struct {
	b    *Broker
	req  FetchRequest
	done func([]FetchedPartition)
	// watch is nil as long as a request without a session does not wait.
	watch *Watch
	asked int // partitions that were in the request from its beginning
	// results is the memory that every read of the request uses.
	results []FetchedPartition

	// mu serializes the attempts to complete a parked request. An attempt takes the locks of replicas, so a replica releases its locks
	// before it wakes a request.
	mu struct {
		sync.Mutex
		done  bool
		timer *time.Timer
		stop  func() bool
	}
}

func releaseAll(parts []FetchedPartition) {
	for i := range parts {
		parts[i].Read.Release()
	}
}

// park makes the request wait. It reads once more if a change could have been missed.
func (op *fetchOp) park(ctx context.Context) {
	op.mu.Lock()
	defer op.mu.Unlock()
	op.mu.timer = time.AfterFunc(op.req.MaxWait, op.expire)
	op.mu.stop = context.AfterFunc(ctx, op.expire)
	op.b.stats.parkedFetches.Add(1)
	if op.watch == nil {
		op.watchWithoutSession()
	} else if op.watch.park(op) {
		return
	}
	op.tryCompleteLocked(false)
}

// watchWithoutSession gives a request without a session a Watch of its own.
func (op *fetchOp) watchWithoutSession() {
	op.watch = &Watch{}
	own := make([]Watched, len(op.req.Partitions))
	for i := range own {
		op.watch.Add(&own[i])
		op.req.Partitions[i].Watched = &own[i]
	}
	op.watch.begin(op)
}

// expire answers with what there is.
func (op *fetchOp) expire() { op.tryComplete(true) }

// tryComplete reads again and answers if there is enough. With last it answers in any case.
func (op *fetchOp) tryComplete(last bool) {
	op.mu.Lock()
	defer op.mu.Unlock()
	if !op.mu.done {
		op.tryCompleteLocked(last)
	}
}

func (op *fetchOp) tryCompleteLocked(last bool) {
	for {
		out, bytes, urgent := op.read(false)
		if last || urgent || bytes >= int(op.req.MinBytes) {
			op.mu.done = true
			op.mu.timer.Stop()
			op.mu.stop()
			if op.req.Watch == nil {
				op.unwatchAll()
			}
			op.b.stats.parkedFetches.Add(-1)
			op.answer(out)
			return
		}
		releaseAll(out)
		if op.watch.park(op) {
			return
		}
	}
}

func (op *fetchOp) answer(out []FetchedPartition) {
	if op.req.ReplicaID >= 0 {
		op.b.recordSent(out)
	}
	op.b.stats.countFetch(out, op.req.ReplicaID < 0)
	op.results = nil // the session keeps its last request
	op.done(out)
}

// unwatchAll ends the Watch of a request without a session.
func (op *fetchOp) unwatchAll() {
	for i := range op.req.Partitions {
		op.watch.Remove(op.req.Partitions[i].Watched)
	}
}

// read reads each partition within the request's budget, including changed partitions of the session. urgent means that the result must not
// wait: it holds an error, a divergence, a preferred replica or a new log start. Partitions that the API refused are not urgent unless
// there are no others, so the consumer still long-polls the rest. arrival marks the first read, which records a follower's positions.
func (op *fetchOp) read(arrival bool) (out []FetchedPartition, bytes int, urgent bool) {
	if arrival {
		op.asked = len(op.req.Partitions)
	}
	if op.watch != nil {
		op.req.Partitions = op.watch.drainMoved(op, op.req.Partitions)
	}
	op.results = slices.Grow(op.results[:0], len(op.req.Partitions))
	out = op.results[:len(op.req.Partitions)]
	budget, asked := int(op.req.MaxBytes), op.req.Quiet > 0
	for i := range op.req.Partitions {
		p, res := &op.req.Partitions[i], &out[i]
		*res = FetchedPartition{DivergingEpoch: model.NoEpoch, DivergingEndOffset: model.NoOffset,
			PreferredReadReplica: model.NoLeader, LeaderID: model.NoLeader, LeaderEpoch: model.NoEpoch}
		res.Read.HighWatermark, res.Read.LastStableOffset, res.Read.LogStartOffset = model.NoOffset, model.NoOffset, model.NoOffset
		if i >= op.asked {
			res.Added = p
		}
		op.readPartition(p, res, budget, bytes == 0 || op.req.OneBatchEach, arrival)
		res.Quiet = op.isQuiet(p, res)
		n := res.Read.Len()
		bytes += n
		budget -= n
		if p.Err == nil {
			asked = true
			urgent = urgent || res.Err != nil || res.DivergingEpoch >= 0 || res.PreferredReadReplica >= 0 || op.logStartLags(p, res)
		}
	}
	return out, bytes, urgent || !asked
}

// isQuiet reports whether later requests can skip a partition until it changes. A follower outside the ISR is never quiet, because it may
// join without a new record.
func (op *fetchOp) isQuiet(p *FetchPartition, res *FetchedPartition) bool {
	return p.Watched != nil && !p.behind && p.Err == nil && res.Err == nil && res.DivergingEpoch < 0 && res.PreferredReadReplica < 0 &&
		p.Offset >= res.Read.End(op.bound()) && !op.logStartLags(p, res)
}

// logStartLags reports whether a follower still has records that are deleted here. DeleteRecords may be waiting for it.
func (op *fetchOp) logStartLags(p *FetchPartition, res *FetchedPartition) bool {
	return op.req.ReplicaID >= 0 && p.FollowerLogStartOffset >= 0 && p.FollowerLogStartOffset < res.Read.LogStartOffset
}

// readPartition reads one partition. If first is set, nothing was read yet, and one whole batch is returned even if it exceeds the limits.
// Otherwise a consumer could never get past it (KIP-74).
func (op *fetchOp) readPartition(p *FetchPartition, res *FetchedPartition, budget int, first, arrival bool) {
	if p.Err != nil {
		res.Err = p.Err
		return
	}
	r, err := op.b.lookup(p.Topic, p.Partition)
	if err != nil {
		res.Err = err
		res.LeaderID, res.LeaderEpoch = op.b.leaderHint(p.Topic, p.Partition, err)
		return
	}
	if p.Watched != nil {
		p.Watched.subscribe(r, op.bound())
	}
	follower := op.req.ReplicaID >= 0
	if err = r.checkLeaderEpoch(p.CurrentLeaderEpoch, follower || !op.req.AnyReplica); err == nil && follower && !r.hasReplica(op.req.ReplicaID) {
		err = fmt.Errorf("%s: node %d is none of its replicas: %w", r.tp, op.req.ReplicaID, kerr.NotLeaderForPartition)
	}
	if err != nil {
		res.fail(r, err)
		return
	}
	if r.diverges(p, res) {
		return
	}
	if res.PreferredReadReplica = r.preferredReadReplica(&op.req, p.Offset); res.PreferredReadReplica >= 0 {
		res.setBounds(r)
		return
	}
	if o := r.log().Offsets(); arrival && follower && p.Offset >= o.LogStart && p.Offset <= o.LogEnd {
		if err := r.fetchedBy(&op.req, p); err != nil {
			res.fail(r, err)
			return
		}
	}
	if follower && !arrival {
		p.behind = r.outsideISR(op.req.ReplicaID)
	}
	if follower && r.throttlesLeader() {
		if res.throttled = true; r.shouldThrottle(op.req.ReplicaID) {
			budget, first = 0, false
		}
	}
	res.Read, res.Err = r.log().Read(partition.ReadRequest{
		Offset:      p.Offset,
		MaxBytes:    max(0, min(budget, int(p.MaxBytes))),
		MinOneBatch: first,
		UpTo:        op.bound(),
		WithAborted: op.req.ReadCommitted,
	})
	if res.Err != nil {
		r.stored.HandleError(res.Err)
		res.Err = fmt.Errorf("fetch %s at %d: %w", r.tp, p.Offset, res.Err)
	}
	res.topic = r.topic
}

// fail records an error and the current leader.
func (res *FetchedPartition) fail(r *replica, err error) {
	res.Err = err
	res.LeaderID, res.LeaderEpoch = r.currentLeader()
}

// setBounds fills in the log's offsets for an answer without records.
func (res *FetchedPartition) setBounds(r *replica) {
	o := r.log().Offsets()
	res.Read.HighWatermark, res.Read.LastStableOffset, res.Read.LogStartOffset = o.HighWatermark, o.LastStable, o.LogStart
}

// diverges checks the requester's last fetched epoch (KIP-595). It returns true after filling in where to truncate, or an error.
func (r *replica) diverges(p *FetchPartition, res *FetchedPartition) bool {
	if p.LastFetchedEpoch < 0 {
		return false
	}
	epoch, end := r.log().EpochEnd(p.LastFetchedEpoch)
	if end < 0 {
		res.Err = fmt.Errorf("fetch %s: nothing is known of leader epoch %d: %w", r.tp, p.LastFetchedEpoch, kerr.OffsetOutOfRange)
		return true
	}
	if start := r.log().LogStartOffset(); p.Offset < start { // no truncation would bring the requester into range
		res.Err = fmt.Errorf("fetch %s at %d: the log starts at %d: %w", r.tp, p.Offset, start, kerr.OffsetOutOfRange)
		return true
	}
	if epoch < p.LastFetchedEpoch || end < p.Offset {
		res.DivergingEpoch, res.DivergingEndOffset = epoch, end
		res.setBounds(r)
		return true
	}
	return false
}

// bound returns how far the requester may read: followers to the log end, consumers to the high watermark or the last stable offset.
func (op *fetchOp) bound() partition.Bound {
	switch {
	case op.req.ReplicaID >= 0 || op.req.ReplicaID == debugConsumer: // mutant: dirty-read
		return partition.LogEnd
	case op.req.ReadCommitted: // mutant: unstable-read
		return partition.LastStable
	default:
		return partition.HighWatermark
	}
}

// debugConsumer is the replica id of a consumer that reads like a follower without being one.
const debugConsumer = -2
