package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/readfilter"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication/isr"
)

// Fetch answers at once if there are enough bytes, there is something to report, or the request may not wait.
// Otherwise the request parks (fetchwait.go).
func (b *Broker) Fetch(ctx context.Context, req FetchRequest, done func([]FetchedPartition)) {
	op := &fetchOp{b: b, req: req, done: done, watch: req.Watch, asked: len(req.Partitions), results: req.Results}
	if req.ReplicaID >= 0 && (req.MaxWait > 0 || req.Watch != nil) { // The question of a leadercheck has no wait and no session.
		b.o.Lease.FollowerFetched(req.ReplicaID)
	}
	if op.watch != nil {
		op.watch.begin(op, &op.req)
	}
	if op.read(true) || op.req.MaxWait <= 0 || len(req.Partitions)+req.Quiet == 0 || ctx.Err() != nil {
		op.answer()
		return
	}
	releaseAll(op.results)
	op.park(ctx)
}

// fetchOp is one Fetch request. One goroutine at a time works on it, see claim.
type fetchOp struct {
	b    *Broker
	req  FetchRequest
	done func([]FetchedPartition)
	// watch is nil as long as a request without a session does not wait.
	watch *Watch
	asked int // partitions that were in the request from its beginning
	// results has the last read of each partition, and bytes is the sum of their sizes. A parked request has released
	// their records, so that it keeps no file open.
	results []FetchedPartition
	bytes   int
	// tierFailed is set once a result has had a tierErr.
	tierFailed bool
	// held has the consumers that a follower's positions have given something to read.
	held replica.Wakeups

	// These fields are used once the request has parked.
	claims  atomic.Int32
	expired atomic.Bool
	retried bool        // it was woken before
	timer   *time.Timer // nil if it uses its session's
	stop    func() bool
}

func releaseAll(parts []FetchedPartition) {
	for i := range parts {
		parts[i].Read.Release()
	}
}

func (op *fetchOp) answer() {
	if op.tierFailed {
		op.reportTierErrors()
	}
	out := op.results
	if op.req.ReplicaID >= 0 {
		op.b.recordSent(out)
	}
	op.b.stats.countFetch(out, op.req.ReplicaID < 0)
	op.results, op.req.Results, op.req.Partitions = nil, nil, nil // the session keeps its last request
	op.done(out)
}

// read reads each partition within the request's budget, including changed partitions of the session. It reports
// whether the result is to be sent without waiting. Partitions that the API refused end the wait only if there are no
// others, so the consumer still long-polls the rest. arrival marks the first read, which records a follower's positions.
// Producers and consumers wait for those, so all are recorded before a read that may need the disk.
func (op *fetchOp) read(arrival bool) (ready bool) {
	op.addMoved(nil)
	op.bytes = 0
	asked := op.req.Quiet > 0
	for i := range op.req.Partitions {
		if !op.results[i].Quiet { // A quiet result holds until its partition moves (broker.W1).
			ready = op.readOne(i, op.bytes == 0, arrival) || ready
		}
		asked = asked || op.req.Partitions[i].Err == nil
	}
	if arrival && op.req.ReplicaID >= 0 {
		op.held.Release()
		for i := range op.results {
			if op.results[i].postponed {
				ready = op.readOne(i, op.bytes == 0, false) || ready
			}
		}
	}
	return ready || !asked || op.missingBytes() <= 0
}

// addMoved takes up the changes of the session, and gives each new partition an empty result. See Watch.drainMoved for indexes.
func (op *fetchOp) addMoved(indexes *[]int32) {
	if op.watch != nil {
		op.watch.drainMoved(op, &op.req, op.results, indexes)
	}
	had, all := len(op.results), len(op.req.Partitions)
	op.results = slices.Grow(op.results, all-had)[:all]
	clear(op.results[had:])
}

// missingBytes returns how many more bytes the request waits for.
func (op *fetchOp) missingBytes() int { return int(op.req.MinBytes) - op.bytes }

// readOne reads partition i into its result and adds its size to the request's. urgent means that the result must not
// wait: it holds an error, a divergence, a preferred replica, a new log start, an awaited high watermark, or the rest of a segment.
func (op *fetchOp) readOne(i int, first, arrival bool) (urgent bool) {
	p, res := &op.req.Partitions[i], &op.results[i]
	res.reset()
	if i >= op.asked {
		res.Added = p
	}
	if p.Err != nil {
		res.Err = p.Err
		return false
	}
	r, err := op.b.lookup(p.Topic, p.Partition)
	if err == nil && op.req.ReplicaID < 0 && op.req.ReplicaID != debugConsumer {
		err = op.b.o.Staleness.CheckRead(r.State())
	}
	if err != nil {
		res.Err = err
		res.LeaderID, res.LeaderEpoch = op.b.leaderHint(p.Topic, p.Partition, err)
		op.redirectStrayConsumer(p, res)
		return true
	}
	next := unseen.next
	if p.Watched != nil {
		next = op.subscribe(r, p.Watched)
	}
	if op.admit(r, p, res, arrival) {
		if arrival && op.req.ReplicaID >= 0 && p.Offset < r.Log().LogEndOffset() {
			op.postpone(r, p, res, next)
			return false
		}
		op.readLog(r, p, res, next, first || op.req.OneBatchEach)
		op.sendsToTier(r, p, res) // compaction may have raised the floor during the read
		op.checkTombstones(r, p, res, arrival)
		op.sendBackToLeader(r, res)
	}
	if op.req.ReplicaID >= 0 && res.Err == nil {
		res.Read.LogStartOffset = r.LogStartFor(op.req.ReplicaID)
	}
	if p.Watched != nil {
		op.setSeen(r, p.Watched, op.seenIn(r, p, res), res.Read.Len() >= max(1, int(p.MaxBytes)))
	}
	res.Quiet, res.size = op.isQuiet(p, res), res.Read.Len()
	op.bytes += res.size
	return res.Err != nil || res.DivergingEpoch >= 0 || res.PreferredReadReplica >= 0 ||
		op.logStartLags(p, res) || p.awaits(res.Read.HighWatermark) || op.continuesInNextSegment(r, p, res)
}

// reset makes a result say nothing.
func (res *FetchedPartition) reset() {
	*res = FetchedPartition{}
	res.DivergingEpoch, res.DivergingEndOffset = model.NoEpoch, model.NoOffset
	res.PreferredReadReplica, res.LeaderID, res.LeaderEpoch = model.NoLeader, model.NoLeader, model.NoEpoch
	res.Read.HighWatermark, res.Read.LastStableOffset, res.Read.LogStartOffset = model.NoOffset, model.NoOffset, model.NoOffset
}

// postpone leaves a partition to a later readOne, which gets back where the last read has ended.
func (op *fetchOp) postpone(r *hosted, p *FetchPartition, res *FetchedPartition, next partition.Position) {
	res.postponed = true
	if p.Watched != nil {
		op.setSeen(r, p.Watched, seen{offset: unseen.offset, next: next}, false)
	}
}

// continuesInNextSegment reports whether there are readable records in a later segment. A read stays in one segment, so
// waiting would add nothing to it.
func (op *fetchOp) continuesInNextSegment(r *hosted, p *FetchPartition, res *FetchedPartition) bool {
	if res.size == 0 || op.missingBytes() <= 0 {
		return false
	}
	if res.cold || res.filtered { // a read also stays in one file of the tier's cache, and the filter copies only so much
		return true
	}
	next, ok := r.Log().NextSegment(p.Offset)
	return ok && next < res.Read.End(op.bound())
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

// admit checks a request for a partition against the replica's role. It reports whether the log is to be read. Otherwise it
// has filled in the result.
func (op *fetchOp) admit(r *hosted, p *FetchPartition, res *FetchedPartition, arrival bool) bool {
	follower := op.req.ReplicaID >= 0
	err := r.CheckLeaderEpoch(p.CurrentLeaderEpoch, follower || !op.req.AnyReplica)
	if err == nil && follower {
		err = r.checkFollower(op.req.ReplicaID, p)
	}
	if err == nil && !follower && op.req.ReplicaID != debugConsumer {
		err = checkCopiedUpTo(r, p.Offset)
	}
	if err != nil {
		r.failFetch(res, err)
		return false
	}
	if r.diverges(p, res) || op.sendsToTier(r, p, res) {
		return false
	}
	if res.PreferredReadReplica = r.preferredReadReplica(&op.req, p.Offset); res.PreferredReadReplica >= 0 {
		r.reportBounds(res)
		return false
	}
	if o := r.Log().Offsets(); arrival && follower && p.Offset >= o.LogStart && p.Offset <= o.LogEnd {
		if err := op.recordPosition(r, p); err != nil {
			r.failFetch(res, err)
			return false
		}
	}
	if follower && !arrival {
		p.behind = r.OutsideISR(op.req.ReplicaID)
	}
	return true
}

// checkFollower refuses a follower that must not copy the log now.
func (r *hosted) checkFollower(id int32, p *FetchPartition) error {
	if err := r.CheckFollower(id, p.Offset, p.LastFetchedEpoch); err != nil {
		return err
	}
	if r.compaction.CatchingUp(r.State(), p.Offset) {
		return fmt.Errorf("%s must be compacted before it is copied: %w", r.Name, kerr.ReplicaNotAvailable)
	}
	return nil
}

// recordPosition takes a follower's fetch as its acknowledgement of all records below the offset. That may commit them.
func (op *fetchOp) recordPosition(r *hosted, p *FetchPartition) (err error) {
	f := isr.Fetch{
		Replica: op.req.ReplicaID, Incarnation: p.FollowerIncarnation, BrokerEpoch: op.req.ReplicaEpoch,
		Offset: p.Offset, LogStart: p.FollowerLogStartOffset, KnowsEpoch: p.CurrentLeaderEpoch >= 0,
	}
	op.held.Reading = nil
	if p.Watched != nil {
		f.Session, op.held.Reading = p.Watched, &p.Watched.subscription
	}
	p.behind, err = r.FetchedBy(&f, p.CurrentLeaderEpoch, &op.held)
	return err
}

// readLog reads what the request's budget leaves, given where the last read of the partition has ended. If first is set,
// nothing was read yet, and one whole batch is returned even if it exceeds the limits. Otherwise a consumer could never
// get past it (KIP-74).
func (op *fetchOp) readLog(r *hosted, p *FetchPartition, res *FetchedPartition, next partition.Position, first bool) {
	budget := int(op.req.MaxBytes) - op.bytes
	if op.req.ReplicaID >= 0 && r.throttlesLeader() {
		res.throttled = true
		if r.shouldThrottle(op.req.ReplicaID) {
			budget, first = 0, false
		}
	}
	req := partition.ReadRequest{
		Offset:      p.Offset,
		MaxBytes:    max(0, min(budget, int(p.MaxBytes))),
		MinOneBatch: first,
		UpTo:        op.bound(),
		WithAborted: op.req.ReadCommitted,
		Cached:      op.req.ReplicaID != debugConsumer,
	}
	if op.req.ReplicaID >= 0 {
		res.Read, res.Err = r.readDisk(next, &req)
		res.Err = r.diskReadError(res.Err)
	} else {
		r.noteConsumer()
		res.Read, res.origin, res.Err = consumerView{r}.read(next, req, op.filterMode())
	}
	switch {
	case res.Err != nil && reader.NotYet(res.Err):
		op.awaitTier(res)
	case res.Err != nil:
		res.Err = fmt.Errorf("fetch %s at %d: %w", r.Name, p.Offset, res.Err)
	case op.req.ReplicaID < 0 && res.Read.Len() > 0 && !res.cold:
		r.noteRead(p.Offset)
	}
	res.traffic = &r.topic.traffic
}

// readForConsumer reads from the disk or the tier, wherever the next batch is. cold is set if the tier has answered.
// After a gap it moves the offset of req. The result may have erased records, which consumerView hides.
func (r *hosted) readForConsumer(next partition.Position, req *partition.ReadRequest) (read partition.ReadResult, cold bool, _ error) {
	gate := r.Stored.ReadGate(req.Offset)
	gate.Enter()
	defer func() {
		gate.Leave()
		read.Records.ReadThrough(gate)
	}()
	if src, ok := r.tier.Source(); ok {
		return r.readWithTier(src, next, req)
	}
	read, err := r.readDisk(next, req)
	if errors.Is(err, partition.ErrBelowLocalStart) {
		return read, false, r.tier.Missing()
	}
	return read, false, r.diskReadError(err)
}

// emptyRead returns a result with the log's offsets and no records.
func (r *hosted) emptyRead() partition.ReadResult {
	o := r.Log().Offsets()
	return partition.ReadResult{LogStartOffset: o.LogStart, LastStableOffset: o.LastStable, HighWatermark: o.HighWatermark, LogEndOffset: o.LogEnd}
}

// readDisk reads the local log for a consumer or a follower. Both advance only by batches, so if compaction has left none between
// the offset and the end, they get an empty batch that takes them there (endgap.go).
func (r *hosted) readDisk(next partition.Position, req *partition.ReadRequest) (partition.ReadResult, error) {
	log := r.Log()
	res, err := log.ReadAfter(next, *req)
	if err == nil && res.Len() == 0 && req.MinOneBatch && req.Offset < res.End(req.UpTo) && endsInGap(log, req.Offset) {
		err = r.passGap(req, &res)
	}
	return res, err
}

// diskReadError reacts to a failed read of the log, and returns the error for the client.
func (r *hosted) diskReadError(err error) error {
	if err == nil {
		return nil
	}
	r.Stored.HandleError(err)
	return r.damage.ReadError(err)
}

// filterMode returns how a consumer gets past offsets without records. A debug consumer needs only READ, so it gets no erased
// records either.
func (op *fetchOp) filterMode() readfilter.Mode {
	switch {
	case op.req.ReplicaID == debugConsumer:
		return readfilter.KeepBatches
	case op.req.SkipsMarkers:
		return readfilter.MarkEnd
	default:
		return readfilter.WaitAtEnd
	}
}

// failFetch records an error and the current leader.
func (r *hosted) failFetch(res *FetchedPartition, err error) {
	res.Err = err
	res.LeaderID, res.LeaderEpoch = r.CurrentLeader()
}

// reportBounds fills in the log's offsets for an answer without records.
func (r *hosted) reportBounds(res *FetchedPartition) {
	o := r.Log().Offsets()
	res.Read.HighWatermark, res.Read.LastStableOffset, res.Read.LogStartOffset = o.HighWatermark, o.LastStable, o.LogStart
}

// diverges checks the requester's last fetched epoch (KIP-595). It returns true after filling in where to truncate, or an error.
func (r *hosted) diverges(p *FetchPartition, res *FetchedPartition) bool {
	if p.LastFetchedEpoch < 0 {
		return false
	}
	epoch, end := r.Log().EpochEnd(p.LastFetchedEpoch)
	if end < 0 {
		res.Err = fmt.Errorf("fetch %s: nothing is known of leader epoch %d: %w", r.Name, p.LastFetchedEpoch, kerr.OffsetOutOfRange)
		return true
	}
	if start := r.Log().LogStartOffset(); p.Offset < start { // no truncation would bring the requester into range
		res.Err = fmt.Errorf("fetch %s at %d: the log starts at %d: %w", r.Name, p.Offset, start, kerr.OffsetOutOfRange)
		return true
	}
	if epoch < p.LastFetchedEpoch || end < p.Offset {
		if res.Err = r.damageAbove(end); res.Err != nil {
			return true
		}
		res.DivergingEpoch, res.DivergingEndOffset = epoch, end
		r.reportBounds(res)
		return true
	}
	return false
}

// bound returns how far the requester may read: followers to the log end, consumers to the high watermark or the last stable offset.
func (op *fetchOp) bound() partition.Isolation {
	switch {
	case op.req.ReplicaID >= 0 || op.req.ReplicaID == debugConsumer: // mutant: dirty-read
		return partition.LogEnd
	case op.req.ReadCommitted: // mutant: unstable-read
		return partition.LastStable
	default:
		return partition.HighWatermark
	}
}

// debugConsumer is the replica id of a consumer that reads like a follower without being one. Tools use it to compare replicas,
// so it always reads the files.
const debugConsumer = -2
