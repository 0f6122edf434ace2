package partition

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/syncmarker"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// AppendAsLeader validates and appends one batch from a client or from a coordinator of this broker. It stamps offsets,
// leader epoch and times into recs in place, so the caller must not use recs until it returns.
func (p *Partition) AppendAsLeader(recs []byte, leaderEpoch int32, o AppendOptions) (AppendResult, error) {
	res := AppendResult{FirstOffset: model.NoOffset, LastOffset: model.NoOffset, LogAppendTime: model.NoTimestamp, LogStartOffset: model.NoOffset}
	if err := p.Err(); err != nil {
		return res, err
	}
	cfg := p.Config()
	v := record.Validated{LogAppendTime: model.NoTimestamp}
	var err error
	if o.Origin == Client {
		v, err = record.Validate(recs, p.validation(cfg, o.ProduceVersion))
		if o.CPU != nil {
			o.CPU.Release()
		}
	} else {
		v.Batch, err = record.ParseBatch(recs)
	}
	if err != nil {
		var re *record.RecordErrors
		if errors.As(err, &re) {
			res.RecordErrors = re.Records
		}
		return res, err
	}
	res.LogAppendTime = v.LogAppendTime
	p.mu.Lock()
	defer p.mu.Unlock()
	err = p.appendLocked(v.Batch, leaderEpoch, o, cfg, &res)
	return res, err
}

func (p *Partition) validation(c *config.Topic, produceVersion int16) record.ValidateOptions {
	o := record.ValidateOptions{
		Partition: p.log.name(), Now: time.Now(), Compacted: c.CleanupCompact, MaxMessageBytes: c.MaxMessageBytes,
		MaxDecompressedBytes: record.MaxBatchContent, MaxRecordBytes: int(c.MaxDecompressedBytes), LogAppendTime: c.TimestampLogAppend,
		TimestampBeforeMax: c.TimestampBeforeMax, TimestampAfterMax: c.TimestampAfterMax, ProduceVersion: produceVersion,
	}
	if o.KeepCodec = c.CompressionType == "producer"; o.KeepCodec {
		return o
	}
	var err error
	if o.Codec, err = record.ParseCodec(c.CompressionType); err != nil { // the configuration was checked
		o.KeepCodec = true
	}
	switch o.Codec {
	case record.Gzip:
		o.Level = c.GzipLevel
	case record.LZ4:
		o.Level = c.LZ4Level
	case record.Zstd:
		o.Level = c.ZstdLevel
	case record.None, record.Snappy:
	}
	return o
}

// appendLocked gives the batch its offsets and writes it.
func (p *Partition) appendLocked(b record.Batch, leaderEpoch int32, o AppendOptions, cfg *config.Topic, res *AppendResult) error {
	if err := p.Err(); err != nil {
		return err
	}
	bounds := p.log.bounds()
	base := bounds.LogEnd
	leaderEpoch = p.epochs.toStamp(leaderEpoch)
	b.SetBaseOffset(base)
	b.SetLeaderEpoch(leaderEpoch)
	pb := producerBatch(b)
	if b.HasProducerID() {
		d, duplicate, err := p.producers.check(&pb, &o)
		if err != nil {
			return fmt.Errorf("%s: %w", p.log.name(), err)
		}
		if duplicate {
			res.FirstOffset, res.LastOffset = d.BaseOffset, d.LastOffset
			res.LogAppendTime, res.LogStartOffset = d.Timestamp, bounds.LogStart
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
	known := p.producers.count()
	if b.HasProducerID() {
		p.producers.addBatch(&pb)
	}
	p.synced.noteBatch(b)
	p.publishEndLocked(b.NextOffset(), o.OnlyReplica, known)
	res.Committed = o.OnlyReplica
	res.FirstOffset, res.LastOffset, res.LogStartOffset = base, b.LastOffset(), bounds.LogStart
	return nil
}

// StartVerification reports whether a transactional batch would open a transaction, which its coordinator must verify
// first. It returns the guard to pass to the append. epochBump is set for clients of transaction version 2 (KIP-890).
func (p *Partition) StartVerification(id int64, epoch int16, baseSequence int32, epochBump bool, now time.Time) (producer.Guard, bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.producers.startVerification(id, epoch, baseSequence, epochBump, now)
}

// AppendMarker ends a producer's transaction with a control batch.
func (p *Partition) AppendMarker(m model.Marker, leaderEpoch int32) (AppendResult, error) {
	res := AppendResult{FirstOffset: model.NoOffset, LastOffset: model.NoOffset, LogAppendTime: model.NoTimestamp, LogStartOffset: model.NoOffset}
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
	if !syncmarker.Is(m) { // That belongs to no producer.
		p.producers.addMarker(&pm)
	}
	p.synced.noteBatch(b)
	p.publishEndLocked(b.NextOffset(), false, known)
	res.FirstOffset, res.LastOffset, res.LogStartOffset = b.BaseOffset(), b.LastOffset(), p.LogStartOffset()
	return res, nil
}

// writeLocked writes batches at the end of the log, in a new segment where one is due.
func (p *Partition) writeLocked(batches []byte, lastOffset, maxTime int64, cfg *config.Topic, res *AppendResult) error {
	rolled, err := p.rollIfDueLocked(int64(len(batches)), lastOffset, maxTime, cfg)
	if err != nil {
		return p.log.ioFailed(err)
	}
	res.Rolled = res.Rolled || rolled
	p.log.markDirtyLocked()
	// An unused partition needs no manifest. If another change is running, the next append writes it.
	if !p.manifest.exists() && p.changing.TryLock() {
		p.manifest.ensureLocked()
		p.changing.Unlock()
	}
	if cfg.FlushInterval != math.MaxInt64 {
		p.upkeep.requestLocked()
	}
	if err := p.log.Active().Append(batches, cfg.IndexIntervalBytes); err != nil {
		if p.log.Active().Base() > p.LogEndOffset() { // the segment was rolled into a gap for this write
			if err := p.log.undoRollLocked(); err != nil {
				return p.log.fail(err)
			}
		}
		return p.log.ioFailed(err)
	}
	return nil
}

// activateLocked makes a segment ready for appends, rebuilding its indexes where they cannot be used.
func (p *Partition) activateLocked(s *segment.Segment) error {
	err := s.Activate()
	if !errors.Is(err, segment.ErrIndex) {
		return err
	}
	if err := p.reindexLocked(s); err != nil {
		return err
	}
	return s.Activate()
}

// publishEndLocked publishes a new log end, and the high watermark with it when everything is committed at once. known is the number
// of producers before the append.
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
