package partition

import (
	"iter"
	"sync"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// applyBatch applies a batch in s to some producers, and adds a transaction that it aborts to the index of s.
func applyBatch(producers *producer.State, b record.Batch, s *segment.Segment) error {
	if !b.HasProducerID() {
		return nil
	}
	if !b.IsControl() {
		pb := producerBatch(b)
		producers.Append(&pb)
		return nil
	}
	m, ok, err := markerBatch(b)
	if ok {
		applyMarker(producers, &m, s)
	}
	return err
}

// applyMarker is applyBatch for a marker. It does not say where its transaction began, so the index entry depends on the producers.
func applyMarker(producers *producer.State, m *producer.MarkerBatch, s *segment.Segment) {
	if c, ended := producers.AppendMarker(m); ended && c.Aborted {
		s.AddAborted(segment.Aborted{ProducerID: c.ProducerID, FirstOffset: c.FirstOffset, LastOffset: c.LastOffset, LastStableOffset: c.LastStableOffset})
	}
}

// markerBatch parses a control batch. ok is false if it is invalid or does not end a transaction.
func markerBatch(b record.Batch) (m producer.MarkerBatch, ok bool, err error) {
	m.ProducerID, m.ProducerEpoch, m.Offset, m.Timestamp = b.ProducerID(), b.ProducerEpoch(), b.BaseOffset(), b.MaxTimestamp()
	m.Commit, m.CoordinatorEpoch, ok, err = record.ParseEndTxnMarker(b)
	return m, ok, err
}

func producerBatch(b record.Batch) producer.Batch {
	return producer.Batch{ProducerID: b.ProducerID(), ProducerEpoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence(),
		BaseOffset: b.BaseOffset(), LastOffset: b.LastOffset(), MaxTimestamp: b.MaxTimestamp(), Transactional: b.IsTransactional()}
}

func headerBatch(h *record.Header) producer.Batch {
	return producer.Batch{ProducerID: h.ProducerID, ProducerEpoch: h.ProducerEpoch, BaseSequence: h.BaseSequence,
		BaseOffset: h.BaseOffset, LastOffset: h.LastOffset(), MaxTimestamp: h.MaxTimestamp, Transactional: h.IsTransactional()}
}

// wholeBatches yields the headers of the complete batches at the beginning of recs. It verifies no checksum.
func wholeBatches(recs []byte) iter.Seq[record.Header] {
	return func(yield func(record.Header) bool) {
		for rest := recs; len(rest) >= record.HeaderSize; {
			h, err := record.ParseHeader(rest)
			if err != nil || h.Size() > int64(len(rest)) || !yield(h) {
				return
			}
			rest = rest[h.Size():]
		}
	}
}

// beginsBelow reports whether recs begins with the header of a batch below an offset.
func beginsBelow(recs []byte, offset int64) bool {
	return len(recs) >= record.HeaderSize && record.Batch(recs).BaseOffset() < offset
}

func validation(tp model.TopicPartition, c *config.Topic, produceVersion int16) record.ValidateOptions {
	o := record.ValidateOptions{
		Partition: tp, Now: time.Now(), Compacted: c.CleanupCompact, MaxMessageBytes: c.MaxMessageBytes,
		MaxDecompressedBytes: record.MaxBatchContent, MaxRecordBytes: int(c.MaxDecompressedBytes), LogAppendTime: c.TimestampLogAppend,
		TimestampBeforeMax: c.TimestampBeforeMax, TimestampAfterMax: c.TimestampAfterMax, ProduceVersion: produceVersion,
	}
	if o.KeepCodec = c.CompressionType == "producer"; o.KeepCodec {
		return o
	}
	var err error
	if o.Codec, err = record.ParseCodec(c.CompressionType); err != nil { // The configuration was checked.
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

// tinyLog is the size in bytes below which opening a log's files costs more than scanning them.
const tinyLog = 16 << 10

// scanBuffers saves a start with many logs from allocating and clearing a buffer for each.
var scanBuffers = sync.Pool{New: func() any { return new([segment.ScanSize]byte) }}

// borrowScanBuffer returns nil for a tiny log. A scan then allocates what it needs.
func borrowScanBuffer(logBytes int64) (buf []byte, release func()) {
	if logBytes < tinyLog {
		return nil, func() {}
	}
	b := scanBuffers.Get().(*[segment.ScanSize]byte)
	return b[:0], func() { scanBuffers.Put(b) }
}
