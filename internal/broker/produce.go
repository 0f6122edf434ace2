package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/compute"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// Produce appends to each partition in turn. With acks 0 and 1 it answers after the append, or after the sync if flush.messages requires
// one. With acks -1 it answers when the high watermark has passed the records, which by default needs their sync on all in-sync replicas.
// So it does with acks 1 while the broker lacks its lease.
func (b *Broker) Produce(ctx context.Context, req ProduceRequest, done func([]ProduceResult)) {
	op := &produceOp{parked: &b.stats.parkedProduces, done: done}
	op.results = slices.Grow(op.oneResult[:0], len(req.Partitions))[:len(req.Partitions)]
	op.pending.Store(1) // held until every partition was tried, so that an early commit cannot answer for the rest
	checks := b.verifyTxn(ctx, &req)
	unsynced := make([]*replica, 0, 16)
	heldBytes := 0
	for i := range req.Partitions {
		var check txnCheck
		if checks != nil {
			check = checks[i]
		}
		if r := b.producePartition(ctx, op, i, &req, check); r != nil {
			unsynced = append(unsynced, r)
		}
		if heldBytes += len(req.Partitions[i].Records); heldBytes >= maxHeldBytes {
			heldBytes = 0
			op.held.release()
		}
	}
	op.held.release()
	for _, r := range unsynced { // only now, so that one sync covers the whole request
		r.RequestSync()
	}
	op.startWaiting(ctx, req.Timeout)
}

// maxHeldBytes is how much a request appends before it wakes the fetches. So much is worth a round trip of its own, and the followers
// can copy it while the rest of a large request is written.
const maxHeldBytes = 256 << 10

// maxRecordErrors bounds the records that one response lists as invalid. A request of small compressed batches can hold millions.
const maxRecordErrors = 10_000

// producePartition returns the replica if the caller has to request its sync.
func (b *Broker) producePartition(ctx context.Context, op *produceOp, i int, req *ProduceRequest, check txnCheck) (unsynced *replica) {
	p, res := &req.Partitions[i], &op.results[i]
	*res = ProduceResult{BaseOffset: model.NoOffset, LogAppendTime: model.NoTimestamp, LogStartOffset: model.NoOffset,
		LeaderID: model.NoLeader, LeaderEpoch: model.NoEpoch}
	r, err := b.produceTarget(req, p)
	if err != nil {
		res.Err = err
		res.LeaderID, res.LeaderEpoch = b.leaderHint(p.Topic, p.Partition, err)
		return nil
	}
	if check.err != nil {
		res.Err = check.err // refused before the append, so without a log start offset
		if errors.Is(check.err, kerr.NotLeaderForPartition) {
			res.LeaderID, res.LeaderEpoch = r.currentLeader()
		}
		return nil
	}
	b.stats.bytesIn.Add(int64(len(p.Records)))
	records := p.Records
	if req.Convert != nil {
		if records, res.Err = req.Convert(records, r.log().Config()); res.Err != nil {
			return nil
		}
	}
	var ap appended
	if ap.RecordErrors, err = op.checkSchemas(ctx, req.CheckSchemas, r, records); err == nil {
		op.awaitCodec(req.Turn, records, r.log().Config().CompressionType)
		ap, err = r.appendFromClient(records, req.Acks, partition.AppendOptions{
			Origin: partition.Client, ProduceVersion: req.Version, Verification: check.Verification, Producers: b.producers.forBatch(&check),
			CPU: req.Turn,
		}, &op.held)
		req.Turn.Release() // The batch may have been refused before its validation.
	}
	if err != nil {
		listed := min(len(ap.RecordErrors), maxRecordErrors-op.recordErrors)
		op.recordErrors += listed
		r.failProduce(res, check.explain(err, r), slices.Clone(ap.RecordErrors[:listed]))
		return nil
	}
	r.wrote(len(records))
	r.noteWrite(req.Client, ap.end())
	b.stats.countAppend(r.topic, ap.end()-ap.FirstOffset, len(p.Records))
	res.BaseOffset, res.LogAppendTime, res.LogStartOffset = ap.FirstOffset, ap.LogAppendTime, ap.LogStartOffset
	awaitsSync := ap.syncDue && (acksOneWaits(r.log()) || record.Batch(records).IsTransactional())
	if req.Acks != -1 && ap.syncDue {
		r.early.note(ap.end())
	}
	if req.Acks != -1 && len(r.partitionState().Replicas) > 1 {
		b.reports.noteEarlyAck(r)
	}
	switch {
	case ap.Committed: // the only replica has it, and no sync is required
	case req.Acks == -1: // mutant: early-ack
		op.await(r, ap, i, untilCommitted)
	case req.Acks == 1 && b.leaseWaits.mustWait(r): // mutant: ack-without-lease
		until := untilLeased
		if awaitsSync {
			until = untilLeasedAndFlushed
		}
		op.await(r, ap, i, until)
		b.leaseWaits.parked.Wake()
	case awaitsSync:
		op.await(r, ap, i, untilFlushed)
	}
	if ap.syncDue {
		return r
	}
	return nil
}

// CodecBytesPerTurn is how many bytes of a request pass a codec before it has to wait for a turn. So a small request never waits, and
// one with a thousand tiny batches waits a few times.
const CodecBytesPerTurn = 32 << 10

// awaitCodec takes the turn if a batch needs one. It runs before the role lock is taken, so that the wait delays no change of leader.
func (op *produceOp) awaitCodec(turn *compute.Turn, batch []byte, topicCompression string) {
	if turn == nil || len(batch) < record.HeaderSize {
		return
	}
	if record.Batch(batch).Codec() == record.None && (topicCompression == "producer" || topicCompression == "uncompressed") {
		return
	}
	op.codecBytes += len(batch)
	if op.codecBytes >= CodecBytesPerTurn {
		_ = turn.TakeFor(op.codecBytes) // Records that have arrived are appended even if their connection has ended.
		op.codecBytes = 0
	}
}

func (op *produceOp) checkSchemas(ctx context.Context, check SchemaCheck, r *replica, batch []byte) ([]record.RecordError, error) {
	rules := &r.log().Config().Schemas
	if !rules.ValidateKeys && !rules.ValidateValues || check == nil {
		return nil, nil
	}
	if op.firstSchemaCheck.IsZero() {
		op.firstSchemaCheck = time.Now()
	}
	err := check(ctx, op.firstSchemaCheck, r.tp.Topic, rules, batch)
	if invalid, ok := errors.AsType[*record.RecordErrors](err); ok {
		return invalid.Records, err
	}
	return nil, err
}

func (b *Broker) produceTarget(req *ProduceRequest, p *ProducePartition) (*replica, error) {
	r, err := b.lookup(p.Topic, p.Partition)
	if err != nil {
		return nil, err
	}
	if req.Acks < -1 || req.Acks > 1 {
		return nil, fmt.Errorf("acks %d: %w", req.Acks, kerr.InvalidRequiredAcks)
	}
	if !req.Internal && model.IsInternalTopic(r.tp.Topic) {
		return nil, fmt.Errorf("cannot append to internal topic %s: %w", r.tp.Topic, kerr.InvalidTopicException)
	}
	return r, b.o.Staleness.CheckWrite(r.partitionState())
}

// appended is the result of an append, with its leader epoch.
type appended struct {
	partition.AppendResult
	epoch int32
	// syncDue is set if the records need a sync before they are committed. The caller must request it.
	syncDue bool
}

// end is the exclusive end of the appended records.
func (a appended) end() int64 { return a.LastOffset + 1 }

// appendFromClient appends the batches of a Produce request. If they go to a coordinator's topic, the coordinator is involved.
func (r *replica) appendFromClient(batches []byte, acks int16, o partition.AppendOptions, held *wakeups) (appended, error) {
	var owner coordinator.Owner
	if model.IsInternalTopic(r.tp.Topic) {
		registered, _ := r.b.owners.Load(r.tp.Topic)
		owner, _ = registered.(coordinator.Owner)
	}
	if owner == nil {
		return r.appendAsLeader(batches, acks, o, held)
	}
	if err := owner.CheckExternal(batches); err != nil {
		return appended{}, err
	}
	res, err := r.appendAsLeader(batches, acks, o, held)
	if err == nil {
		owner.Reload(r.tp.Partition)
	}
	return res, err
}

// appendAsLeader appends client or coordinator batches. With acks -1 it is refused while too few replicas are in sync.
func (r *replica) appendAsLeader(recs []byte, acks int16, o partition.AppendOptions, held *wakeups) (appended, error) {
	if t := r.tier.Load(); t != nil && r.role.leads() { // markers still pass, or their coordinator would wait for ever
		if err := t.Fenced(); err != nil {
			return appended{}, err
		}
	}
	return r.append(acks, held, func() (partition.AppendResult, error) {
		use := logdir.Produce
		if o.Origin == partition.Coordinator {
			use = logdir.Coordinate
		}
		if err := r.stored.Admit(use, len(recs)); err != nil {
			return partition.AppendResult{}, err
		}
		o.OnlyReplica = len(r.partitionState().Replicas) < 2 && !r.log().Config().SyncsByCount() && !r.b.syncs.transactions.Load()
		return r.log().AppendAsLeader(recs, r.role.epoch, o)
	})
}

// appendMarker appends an EndTxn marker, under the rule of acks -1.
func (r *replica) appendMarker(m model.Marker) (appended, error) {
	res, err := r.append(-1, nil, func() (partition.AppendResult, error) { return r.log().AppendMarker(m, r.role.epoch) })
	if res.syncDue {
		r.RequestSync()
	}
	return res, err
}

// append runs write under the role lock (broker.B3), then wakes the followers and advances the high watermark.
func (r *replica) append(acks int16, held *wakeups, write func() (partition.AppendResult, error)) (appended, error) {
	r.role.RLock()
	if r.role.mirror != "" && r.role.leads() {
		defer r.role.RUnlock()
		return appended{}, &mirroredError{r.role.mirror, r.tp.Topic, "takes no writes"}
	}
	if !r.takesWritesLocked() {
		defer r.role.RUnlock()
		return appended{}, r.notLeaderLocked()
	}
	if acks == -1 {
		if err := r.enoughInSyncLocked(); err != nil {
			r.role.RUnlock()
			return appended{}, err
		}
	}
	res, err := write()
	out := appended{AppendResult: res, epoch: r.role.epoch}
	r.role.RUnlock()
	return r.finishAppend(out, err, held)
}

// finishAppend tells everyone who is concerned of an append or its failure.
func (r *replica) finishAppend(out appended, err error, held *wakeups) (appended, error) {
	if out.Rolled {
		r.flushAfterRoll(err == nil)
		r.compaction.Grown()
	}
	if err != nil {
		r.stored.HandleError(err)
		r.recallIfAsked(err)
		return out, err
	}
	r.notifyReaders(logEnd, held)
	if out.Committed {
		r.highWatermarkAdvanced(nil, held)
	} else if out.syncDue = r.SyncDue(); !out.syncDue { // otherwise Flushed does it
		r.advanceHighWatermark(held)
	}
	return out, nil
}

func (r *replica) takesWritesLocked() bool {
	t := r.tier.Load()
	return r.role.is(leading, resigning) && (t == nil || !t.HoldsWrites())
}

// enoughInSyncLocked refuses a write that asks for all replicas while too few are in sync.
func (r *replica) enoughInSyncLocked() error {
	if len(r.partitionState().Replicas) < 2 {
		return nil
	}
	r.insync.Lock()
	defer r.insync.Unlock()
	l := r.insync.leader
	if l == nil || !l.BelowMin() {
		return nil
	}
	return fmt.Errorf("%s has %d replicas in sync, min.insync.replicas asks for %d: %w",
		r.tp, len(l.ISR()), r.log().Config().MinInsyncReplicas, kerr.NotEnoughReplicas)
}

// failProduce records a refused append. It names the current leader if that is another broker.
func (r *replica) failProduce(res *ProduceResult, err error, records []record.RecordError) {
	res.Err, res.RecordErrors = err, records
	if errors.Is(err, kerr.NotLeaderForPartition) {
		res.LeaderID, res.LeaderEpoch = r.currentLeader()
	}
	var early *record.RequestError
	if !errors.As(err, &early) && !slices.ContainsFunc(errorsWithoutLogStart, func(e error) bool { return errors.Is(err, e) }) {
		res.LogStartOffset = r.log().LogStartOffset()
	}
}

// errorsWithoutLogStart lists the errors that Apache Kafka returns without a log start offset.
var errorsWithoutLogStart = []error{
	kerr.UnknownTopicOrPartition, kerr.NotLeaderForPartition, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.CorruptMessage,
	kerr.KafkaStorageError,
}

// produceOp is a Produce request that waits after its appends. The appending goroutine writes the results first. Each wait's callback may
// then overwrite its own result. pending counts Produce and the open waits, and the last one to finish sends the answer.
type produceOp struct {
	results []ProduceResult
	// oneResult backs the results of a request with one partition, which saves an allocation.
	oneResult [1]ProduceResult
	done      func([]ProduceResult)
	pending   atomic.Int32
	parked    *atomic.Int64 // the gauge of waiting requests
	// recordErrors counts those in the results. Only Produce uses it, firstSchemaCheck and held.
	recordErrors     int
	firstSchemaCheck time.Time
	held             wakeups
	// codecBytes counts what has passed a codec since the last turn. Only Produce uses it.
	codecBytes int
	// replicates is set if some partition has followers in sync. Only Produce uses it.
	replicates bool

	// These are written before Produce releases its count, and read afterwards.
	waits []producedWait
	timer *time.Timer
	stop  func() bool
}

// producedWait is the wait for one partition of a Produce request.
type producedWait struct {
	writeWait
	op     *produceOp
	result *ProduceResult
}

func (w *producedWait) done(err error) {
	if err != nil {
		w.result.BaseOffset, w.result.LogAppendTime = model.NoOffset, model.NoTimestamp
		w.r.failProduce(w.result, w.r.afterAppend(err), nil)
	}
	w.op.release()
}

// await keeps the request from being answered until partition i has reached a goal.
func (op *produceOp) await(r *replica, ap appended, i int, until writeGoal) {
	if op.waits == nil { // The replicas point into the list, so it has room for all remaining partitions and never moves.
		op.waits = make([]producedWait, 0, len(op.results)-i)
	}
	op.waits = append(op.waits, producedWait{writeWait{r: r, until: until}, op, &op.results[i]})
	w := &op.waits[len(op.waits)-1]
	op.replicates = op.replicates || len(r.partitionState().ISR) > 1
	op.pending.Add(1)
	w.begin(ap.epoch, offsetWait{ap.end(), w})
}

// afterAppend translates a loss of leadership after the records were appended. Some clients take NOT_LEADER_OR_FOLLOWER as proof that nothing
// was written and reuse the sequence numbers. The next leader may have the records, and would then drop the new ones as duplicates.
func (r *replica) afterAppend(err error) error {
	if errors.Is(err, kerr.NotLeaderForPartition) {
		return fmt.Errorf("%s: the leader changed after the append, and the next one may have the records: %w", r.tp, kerr.NotEnoughReplicasAfterAppend)
	}
	return err
}

// startWaiting starts the timeout if any partition still waits, and releases the count that Produce holds.
func (op *produceOp) startWaiting(ctx context.Context, timeout time.Duration) {
	if len(op.waits) > 0 && op.pending.Load() > 1 {
		op.parked.Add(1)
		if !op.replicates { // Kafka has nothing to wait for here, so it answers even a request with a timeout of 0.
			timeout = max(timeout, syncPatience)
		}
		expire := op.expire
		op.timer = time.AfterFunc(timeout, expire)
		op.stop = context.AfterFunc(ctx, expire)
	}
	op.release()
}

// expire gives up on what still waits. The records stay in the log, as in Kafka.
func (op *produceOp) expire() {
	for i := range op.waits {
		op.waits[i].expire()
	}
}

func (op *produceOp) release() {
	if op.pending.Add(-1) > 0 {
		return
	}
	if op.timer != nil {
		op.timer.Stop()
		op.stop()
		op.parked.Add(-1)
	}
	op.done(op.results)
}
