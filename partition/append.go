package partition

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/protocol/record"
)

// AppendAsLeader validates and appends one batch from a client or from a coordinator of this broker. It stamps offsets,
// leader epoch and times into recs in place, so the caller must not use recs until it returns.
func (p *Partition) AppendAsLeader(recs []byte, leaderEpoch int32, o AppendOptions) (AppendResult, error) {
	res := nothingAppended()
	if err := p.Err(); err != nil {
		return res, err
	}
	// Validation may decompress the batch, so it comes before the lock.
	cfg := p.Config()
	v := record.Validated{LogAppendTime: model.NoTimestamp}
	var err error
	if o.Origin == Client {
		v, err = record.Validate(recs, validation(p.log.name(), cfg, o.ProduceVersion))
		if o.CPU != nil {
			o.CPU.Release()
		}
	} else {
		v.Batch, err = record.ParseBatch(recs)
	}
	if err != nil {
		if refused, ok := errors.AsType[*record.RecordErrors](err); ok {
			res.RecordErrors = refused.Records
		}
		return res, err
	}
	res.LogAppendTime = v.LogAppendTime
	p.mu.Lock()
	defer p.mu.Unlock()
	err = p.appendLocked(v.Batch, leaderEpoch, o, cfg, &res)
	return res, err
}

func (p *Partition) appendLocked(b record.Batch, leaderEpoch int32, o AppendOptions, cfg *config.Topic, res *AppendResult) error {
	if err := p.Err(); err != nil {
		return err
	}
	before := p.log.bounds()
	base := before.LogEnd
	leaderEpoch = p.epochs.toStamp(leaderEpoch)
	b.SetBaseOffset(base)
	b.SetLeaderEpoch(leaderEpoch)
	pb := producerBatch(b)
	if b.HasProducerID() {
		original, duplicate, err := p.producers.check(&pb, &o)
		if err != nil {
			return fmt.Errorf("%s: %w", p.log.name(), err)
		}
		if duplicate { // The producer has missed the answer, and gets it again. Nothing is written.
			res.FirstOffset, res.LastOffset = original.BaseOffset, original.LastOffset
			res.LogAppendTime, res.LogStartOffset = original.Timestamp, before.LogStart
			return nil
		}
	}
	if len(b) > int(cfg.SegmentBytes) {
		return fmt.Errorf("%s: a batch of %d bytes is larger than segment.bytes %d: %w", p.log.name(), len(b), cfg.SegmentBytes, kerr.RecordListTooLarge)
	}
	p.epochs.beginIfNewer(leaderEpoch, base)
	if err := p.writeLocked(b, b.LastOffset(), max(b.MaxTimestamp(), model.NoTimestamp), cfg, res); err != nil {
		return err
	}
	// The producers learn of the batch only now. Had the write failed on a full disk, its retry would otherwise count as a duplicate.
	known := p.producers.count()
	if b.HasProducerID() {
		p.producers.addBatch(&pb)
	}
	p.synced.noteBatch(b)
	p.publishEndLocked(b.NextOffset(), o.OnlyReplica, known)
	res.Committed = o.OnlyReplica
	res.FirstOffset, res.LastOffset, res.LogStartOffset = base, b.LastOffset(), before.LogStart
	return nil
}

// writeLocked writes batches at the end of the log, in a new segment where one is due. It does not sync.
//
// A failed write leaves nothing in the log, or else takes it offline (partition.P3). The segment cuts off what it has written, at once or
// before its next write. Otherwise the rest of those bytes would stay behind a shorter batch, where Open would take it for damage or records.
func (p *Partition) writeLocked(batches []byte, lastOffset, maxTime int64, cfg *config.Topic, res *AppendResult) error {
	rolled, err := p.rollIfDueLocked(int64(len(batches)), lastOffset, maxTime, cfg)
	if err != nil {
		return p.log.ioFailed(err)
	}
	res.Rolled = res.Rolled || rolled
	p.log.markDirtyLocked()
	// Waiting for changing would break the lock order. If another change has it, the next append writes the first manifest.
	if !p.manifest.exists() && p.changing.TryLock() {
		p.manifest.ensureLocked()
		p.changing.Unlock()
	}
	if cfg.FlushInterval != math.MaxInt64 {
		p.upkeep.requestLocked()
	}
	err = p.log.Active().Append(batches, cfg.IndexIntervalBytes)
	if err == nil {
		return nil
	}
	// A follower's segment that was begun inside a gap has to go again, because the next batch may have a lower offset than its base.
	if p.log.Active().Base() > p.LogEndOffset() {
		if err := p.log.undoRollLocked(); err != nil {
			return p.log.fail(err)
		}
	}
	return p.log.ioFailed(err)
}

// publishEndLocked is the last step of every append. Readers take no lock, so they must not see the new end before its records are written
// completely (partition.P2). committed moves the high watermark along. known is the number of producers before the append.
func (p *Partition) publishEndLocked(end int64, committed bool, known int) {
	p.producers.reportAdded(known)
	active := p.log.Active()
	p.log.publishLocked(func(b *bounds) {
		b.LogEnd, b.activeBase, b.endPos = end, active.Base(), active.Size()
		if committed {
			p.setWatermarkLocked(b, end)
		}
	})
	p.points.appendedLocked()
}

// AppendMarker ends a producer's transaction with a control batch.
func (p *Partition) AppendMarker(m model.Marker, leaderEpoch int32) (AppendResult, error) {
	res := nothingAppended()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.Err(); err != nil {
		return res, err
	}
	b := record.EndTxnMarker(m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch, m.Commit, time.Now().UnixMilli())
	leaderEpoch = p.epochs.toStamp(leaderEpoch)
	b.SetBaseOffset(p.LogEndOffset())
	b.SetLeaderEpoch(leaderEpoch)
	pm := producer.MarkerBatch{Marker: m, Offset: b.BaseOffset(), Timestamp: b.MaxTimestamp()}
	if err := p.producers.checkMarker(&pm); err != nil {
		return res, fmt.Errorf("%s: %w", p.log.name(), err)
	}
	p.epochs.beginIfNewer(leaderEpoch, b.BaseOffset())
	if err := p.writeLocked(b, b.LastOffset(), b.MaxTimestamp(), p.Config(), &res); err != nil {
		return res, err
	}
	known := p.producers.count()
	p.producers.addMarker(&pm)
	p.synced.noteBatch(b)
	p.publishEndLocked(b.NextOffset(), false, known)
	res.FirstOffset, res.LastOffset, res.LogStartOffset = b.BaseOffset(), b.LastOffset(), p.LogStartOffset()
	return res, nil
}

// StartVerification reports whether a transactional batch would open a transaction, which its coordinator must verify
// first. It returns the guard to pass to the append. epochBump is set for clients of transaction version 2 (KIP-890).
func (p *Partition) StartVerification(id int64, epoch int16, baseSequence int32, epochBump bool, now time.Time) (producer.Guard, bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.producers.startVerification(id, epoch, baseSequence, epochBump, now)
}

// BecomeLeader begins a leader epoch at the end of the log. It is durable when its first records are (partition.P7).
func (p *Partition) BecomeLeader(e int32) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.Err(); err != nil {
		return err
	}
	p.epochs.begin(e, p.LogEndOffset())
	return nil
}

func nothingAppended() AppendResult {
	return AppendResult{FirstOffset: model.NoOffset, LastOffset: model.NoOffset, LogAppendTime: model.NoTimestamp, LogStartOffset: model.NoOffset}
}
