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
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// Produce appends to each partition in turn. With acks 0 and 1 it answers after the append, or after the sync if flush.messages requires
// one. With acks -1 it answers when the high watermark has passed the records, which by default needs their sync on all in-sync replicas.
// While the broker lacks its lease, acks 1 waits for the commit or for the return of the lease (lease.go).
func (b *Broker) Produce(ctx context.Context, req ProduceRequest, done func([]ProduceResult)) {
	op := &produceOp{parked: &b.stats.parkedProduces, done: done}
	op.results = slices.Grow(op.oneResult[:0], len(req.Partitions))[:len(req.Partitions)]
	op.pending.Store(1) // held until every partition was tried, so that an early commit cannot answer for the rest
	checks := b.verifyTxn(ctx, &req)
	unsynced := make([]*hosted, 0, 16)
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
			op.held.Release()
		}
	}
	op.held.Release()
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
func (b *Broker) producePartition(ctx context.Context, op *produceOp, i int, req *ProduceRequest, check txnCheck) (unsynced *hosted) {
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
			res.LeaderID, res.LeaderEpoch = r.CurrentLeader()
		}
		return nil
	}
	b.stats.bytesIn.Add(int64(len(p.Records)))
	records := p.Records
	if req.Convert != nil {
		if records, res.Err = req.Convert(records, r.Log().Config()); res.Err != nil {
			return nil
		}
	}
	var ap replica.Appended
	if ap.RecordErrors, err = op.checkSchemas(ctx, req.CheckSchemas, r, records); err == nil {
		op.awaitCodec(req.Turn, records, r.Log().Config().CompressionType)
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
	r.noteWrite(req.Client, ap.End())
	b.stats.countAppend(r.topic, ap.End()-ap.FirstOffset, len(p.Records))
	res.BaseOffset, res.LogAppendTime, res.LogStartOffset = ap.FirstOffset, ap.LogAppendTime, ap.LogStartOffset
	awaitsSync := ap.SyncDue && (acksOneWaits(r.Log()) || record.Batch(records).IsTransactional())
	if req.Acks != -1 && ap.SyncDue {
		r.AnsweredBeforeSync(ap.End())
	}
	if req.Acks != -1 && len(r.State().Replicas) > 1 {
		b.reports.noteEarlyAck(r)
	}
	switch {
	case ap.Committed: // the only replica has it, and no sync is required
	case req.Acks == -1: // mutant: early-ack
		op.await(r, ap, i, replica.UntilCommitted)
	case req.Acks == 1 && b.leaseWaits.mustWait(r.State()): // mutant: ack-without-lease
		until := replica.UntilLeased
		if awaitsSync {
			until = replica.UntilLeasedAndFlushed
		}
		op.await(r, ap, i, until)
		b.leaseWaits.parked.Wake()
	case awaitsSync:
		op.await(r, ap, i, replica.UntilFlushed)
	}
	if ap.SyncDue {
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

func (op *produceOp) checkSchemas(ctx context.Context, check SchemaCheck, r *hosted, batch []byte) ([]record.RecordError, error) {
	rules := &r.Log().Config().Schemas
	if !rules.ValidateKeys && !rules.ValidateValues || check == nil {
		return nil, nil
	}
	if op.firstSchemaCheck.IsZero() {
		op.firstSchemaCheck = time.Now()
	}
	err := check(ctx, op.firstSchemaCheck, r.Name.Topic, rules, batch)
	if invalid, ok := errors.AsType[*record.RecordErrors](err); ok {
		return invalid.Records, err
	}
	return nil, err
}

func (b *Broker) produceTarget(req *ProduceRequest, p *ProducePartition) (*hosted, error) {
	r, err := b.lookup(p.Topic, p.Partition)
	if err != nil {
		return nil, err
	}
	if req.Acks < -1 || req.Acks > 1 {
		return nil, fmt.Errorf("acks %d: %w", req.Acks, kerr.InvalidRequiredAcks)
	}
	if !req.Internal && model.IsInternalTopic(r.Name.Topic) {
		return nil, fmt.Errorf("cannot append to internal topic %s: %w", r.Name.Topic, kerr.InvalidTopicException)
	}
	// A broker that knows that it is cut off refuses before the append, so the producer can safely go to another one.
	return r, b.o.Staleness.CheckWrite(r.State())
}

// appendFromClient appends the batches of a Produce request. If they go to a coordinator's topic, the coordinator is involved.
func (r *hosted) appendFromClient(batches []byte, acks int16, o partition.AppendOptions, held *replica.Wakeups) (replica.Appended, error) {
	var owner coordinator.Owner
	if model.IsInternalTopic(r.Name.Topic) {
		registered, _ := r.b.owners.Load(r.Name.Topic)
		owner, _ = registered.(coordinator.Owner)
	}
	if owner == nil {
		return r.appendAsLeader(batches, acks, o, held)
	}
	if err := owner.CheckExternal(batches); err != nil {
		return replica.Appended{}, err
	}
	res, err := r.appendAsLeader(batches, acks, o, held)
	if err == nil {
		owner.Reload(r.Name.Partition)
	}
	return res, err
}

// appendAsLeader appends the batches of a client or a coordinator.
func (r *hosted) appendAsLeader(batches []byte, acks int16, o partition.AppendOptions, held *replica.Wakeups) (replica.Appended, error) {
	if err := r.tier.CheckFenced(); err != nil {
		return replica.Appended{}, err
	}
	res, err := r.Append(batches, acks, o, held)
	if err != nil {
		r.tier.RecallIfAsked(err)
	}
	return res, err
}

// failProduce records a refused append. It names the current leader if that is another broker.
func (r *hosted) failProduce(res *ProduceResult, err error, records []record.RecordError) {
	res.Err, res.RecordErrors = err, records
	if errors.Is(err, kerr.NotLeaderForPartition) {
		res.LeaderID, res.LeaderEpoch = r.CurrentLeader()
	}
	var early *record.RequestError
	if !errors.As(err, &early) && !slices.ContainsFunc(errorsWithoutLogStart, func(e error) bool { return errors.Is(err, e) }) {
		res.LogStartOffset = r.Log().LogStartOffset()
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
	held             replica.Wakeups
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
	wait   replica.Wait
	r      *hosted
	op     *produceOp
	result *ProduceResult
}

// Done implements replica.Completer.
func (w *producedWait) Done(err error) {
	if err != nil {
		w.result.BaseOffset, w.result.LogAppendTime = model.NoOffset, model.NoTimestamp
		w.r.failProduce(w.result, w.r.afterAppend(err), nil)
	}
	w.op.release()
}

// await keeps the request from being answered until partition i has reached a goal.
func (op *produceOp) await(r *hosted, ap replica.Appended, i int, until replica.Goal) {
	if op.waits == nil { // The replicas point into the list, so it has room for all remaining partitions and never moves.
		op.waits = make([]producedWait, 0, len(op.results)-i)
	}
	op.waits = append(op.waits, producedWait{r: r, op: op, result: &op.results[i]})
	w := &op.waits[len(op.waits)-1]
	op.replicates = op.replicates || len(r.State().ISR) > 1
	op.pending.Add(1)
	r.Await(&w.wait, ap.Epoch, ap.End(), until, w)
}

// afterAppend translates a loss of leadership after the records were appended. Some clients take NOT_LEADER_OR_FOLLOWER as proof that nothing
// was written and reuse the sequence numbers. The next leader may have the records, and would then drop the new ones as duplicates.
func (r *hosted) afterAppend(err error) error {
	if errors.Is(err, kerr.NotLeaderForPartition) {
		return fmt.Errorf("%s: the leader changed after the append, and the next one may have the records: %w", r.Name, kerr.NotEnoughReplicasAfterAppend)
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
		op.waits[i].r.Expire(&op.waits[i].wait)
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
