package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
)

// Sizes and positions of a batch's fields.
const (
	// HeaderSize is the size of a batch without records.
	HeaderSize = 61
	// LogOverhead is the part of the header that the length field does not count.
	LogOverhead = 12
	// Magic is the format version.
	Magic = 2

	atLength          = 8
	atLeaderEpoch     = 12
	atMagic           = 16
	atCRC             = 17
	atAttributes      = 21
	atLastOffsetDelta = 23
	atBaseTimestamp   = 27
	atMaxTimestamp    = 35
	atProducerID      = 43
	atProducerEpoch   = 51
	atBaseSequence    = 53
	atCount           = 57

	attrCodec         = 0x07
	attrLogAppendTime = 1 << 3
	attrTransactional = 1 << 4
	attrControl       = 1 << 5
	attrDeleteHorizon = 1 << 6
)

// ErrCorrupt marks bytes that are not a valid batch: a wrong checksum, an impossible length or an unknown format. The
// wrapping error has the details.
var ErrCorrupt = errors.New("corrupt record batch")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch is one whole batch: exactly LogOverhead + length bytes.
type Batch []byte

// Header is the fixed part of a batch, for scans that do not need the records.
type Header struct {
	BaseOffset      int64
	Length          int32 // of the batch after the length field
	LeaderEpoch     int32
	CRC             uint32
	Attributes      int16
	LastOffsetDelta int32
	BaseTimestamp   int64
	MaxTimestamp    int64
	ProducerID      int64
	ProducerEpoch   int16
	BaseSequence    int32
	Count           int32
}

// ParseHeader reads the header from the first HeaderSize bytes of a batch. It refuses impossible values, so that a scan
// does not follow a garbage length.
func ParseHeader(b []byte) (Header, error) {
	v := Batch(b)
	if len(b) < HeaderSize {
		return Header{}, v.checkHeader()
	}
	h := Header{
		BaseOffset: v.BaseOffset(), Length: v.length(), LeaderEpoch: v.LeaderEpoch(), CRC: v.CRC(),
		Attributes: v.Attributes(), LastOffsetDelta: v.LastOffsetDelta(), BaseTimestamp: v.BaseTimestamp(), MaxTimestamp: v.MaxTimestamp(),
		ProducerID: v.ProducerID(), ProducerEpoch: v.ProducerEpoch(), BaseSequence: v.BaseSequence(), Count: v.Count(),
	}
	return h, v.checkHeader()
}

// checkHeader refuses impossible values. It reads the fields in place: a pass over small batches looks at each header several times,
// and would otherwise spend a tenth of its instructions on copies.
func (b Batch) checkHeader() error {
	if len(b) < HeaderSize {
		return fmt.Errorf("%w: %d bytes are fewer than a header of %d", ErrCorrupt, len(b), HeaderSize)
	}
	switch base, delta := b.BaseOffset(), b.LastOffsetDelta(); {
	case b.Magic() != Magic:
		return fmt.Errorf("%w: magic %d, only %d is known", ErrCorrupt, b.Magic(), Magic)
	case b.length() < HeaderSize-LogOverhead:
		return fmt.Errorf("%w: length %d is less than a header", ErrCorrupt, b.length())
	case delta < 0 || base < 0 || base+int64(delta) < 0:
		return fmt.Errorf("%w: base offset %d with last offset delta %d", ErrCorrupt, base, delta)
	case b.Count() < 0:
		return fmt.Errorf("%w: %d records", ErrCorrupt, b.Count())
	}
	return nil
}

// length is the size of the batch after the length field.
func (b Batch) length() int32 { return int32(binary.BigEndian.Uint32(b[atLength:])) }

// Size returns the bytes of the whole batch.
func (h *Header) Size() int64 { return LogOverhead + int64(h.Length) }

// LastOffset is the offset of the last record the batch had when it was written.
func (h *Header) LastOffset() int64 { return h.BaseOffset + int64(h.LastOffsetDelta) }

// IsTransactional reports the transactional attribute.
func (h *Header) IsTransactional() bool { return h.Attributes&attrTransactional != 0 }

// DeleteHorizon is Batch.DeleteHorizon.
func (h *Header) DeleteHorizon() (ms int64, ok bool) {
	if h.Attributes&attrDeleteHorizon == 0 {
		return 0, false
	}
	return h.BaseTimestamp, true
}

// IsControl reports the control attribute.
func (h *Header) IsControl() bool { return h.Attributes&attrControl != 0 }

// ParseBatch returns the batch that b begins with. b may be longer.
func ParseBatch(b []byte) (Batch, error) {
	v := Batch(b)
	if err := v.checkHeader(); err != nil {
		return nil, err
	}
	size := LogOverhead + int64(v.length())
	if size > int64(len(b)) {
		return nil, fmt.Errorf("%w: length %d, only %d bytes left", ErrCorrupt, v.length(), len(b)-LogOverhead)
	}
	return v[:size:size], nil
}

// Split iterates over consecutive batches in buf without verifying checksums. Anything but a complete batch, including a
// torn tail, ends the iteration with an error that names the position.
func Split(buf []byte) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		for pos := 0; pos < len(buf); {
			b, err := ParseBatch(buf[pos:])
			if err != nil {
				yield(nil, fmt.Errorf("at byte %d: %w", pos, err))
				return
			}
			if !yield(b, nil) {
				return
			}
			pos += len(b)
		}
	}
}

// BaseOffset is the offset of the first record that the batch had when it was written.
func (b Batch) BaseOffset() int64 { return int64(binary.BigEndian.Uint64(b)) }

// LastOffset is the offset of the last record that the batch had when it was written.
func (b Batch) LastOffset() int64 { return b.BaseOffset() + int64(b.LastOffsetDelta()) }

// NextOffset is the offset after the batch.
func (b Batch) NextOffset() int64 { return b.LastOffset() + 1 }

// LeaderEpoch is the epoch of the leader that appended the batch.
func (b Batch) LeaderEpoch() int32 { return int32(binary.BigEndian.Uint32(b[atLeaderEpoch:])) }

// Magic is the format version.
func (b Batch) Magic() int8 { return int8(b[atMagic]) }

// CRC is the checksum as stored.
func (b Batch) CRC() uint32 { return binary.BigEndian.Uint32(b[atCRC:]) }

// Attributes are the raw attribute bits.
func (b Batch) Attributes() int16 { return int16(binary.BigEndian.Uint16(b[atAttributes:])) }

// Codec returns the compression of the records. The number may be an unknown codec.
func (b Batch) Codec() Codec { return Codec(b.Attributes() & attrCodec) }

// IsLogAppendTime reports whether the broker stamped the records: then every record's time is MaxTimestamp.
func (b Batch) IsLogAppendTime() bool { return b.Attributes()&attrLogAppendTime != 0 }

// IsTransactional reports the transactional attribute.
func (b Batch) IsTransactional() bool { return b.Attributes()&attrTransactional != 0 }

// IsControl reports the control attribute.
func (b Batch) IsControl() bool { return b.Attributes()&attrControl != 0 }

// DeleteHorizon returns the time in ms from which the batch's tombstones or marker may be removed, if the cleaner has set
// one.
func (b Batch) DeleteHorizon() (ms int64, ok bool) {
	if b.Attributes()&attrDeleteHorizon == 0 {
		return 0, false
	}
	return b.BaseTimestamp(), true
}

// LastOffsetDelta is LastOffset - BaseOffset.
func (b Batch) LastOffsetDelta() int32 { return int32(binary.BigEndian.Uint32(b[atLastOffsetDelta:])) }

// BaseTimestamp is the time in ms that records' deltas are added to.
func (b Batch) BaseTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[atBaseTimestamp:])) }

// MaxTimestamp is the largest time in ms of the records that the batch had when it was written.
func (b Batch) MaxTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[atMaxTimestamp:])) }

// ProducerID is -1 when the producer is not idempotent.
func (b Batch) ProducerID() int64 { return int64(binary.BigEndian.Uint64(b[atProducerID:])) }

// HasProducerID reports whether the batch is of an idempotent producer.
func (b Batch) HasProducerID() bool { return b.ProducerID() >= 0 }

// ProducerEpoch is -1 when the producer is not idempotent.
func (b Batch) ProducerEpoch() int16 { return int16(binary.BigEndian.Uint16(b[atProducerEpoch:])) }

// BaseSequence is the sequence number of the first record, -1 for none.
func (b Batch) BaseSequence() int32 { return int32(binary.BigEndian.Uint32(b[atBaseSequence:])) }

// LastSequence is the sequence number of the last record, -1 for none. Sequences wrap from 2^31-1 to 0.
func (b Batch) LastSequence() int32 {
	if b.BaseSequence() < 0 {
		return -1
	}
	return int32((int64(b.BaseSequence()) + int64(b.LastOffsetDelta())) & 0x7fffffff)
}

// Count is the number of records in the batch.
func (b Batch) Count() int32 { return int32(binary.BigEndian.Uint32(b[atCount:])) }

// Payload is what follows the header: records, or a compressed block of them.
func (b Batch) Payload() []byte { return b[HeaderSize:] }

// VerifyCRC compares the checksum.
func (b Batch) VerifyCRC() error {
	if sum := crc32.Checksum(b[atAttributes:], castagnoli); sum != b.CRC() {
		return fmt.Errorf("%w: checksum %08x, the batch at offset %d says %08x", ErrCorrupt, sum, b.BaseOffset(), b.CRC())
	}
	return nil
}

// SetBaseOffset gives the batch its place in the log. The checksum does not cover it.
func (b Batch) SetBaseOffset(o int64) { binary.BigEndian.PutUint64(b, uint64(o)) }

// SetLeaderEpoch stamps the batch with its leader's epoch. The checksum does not cover it.
func (b Batch) SetLeaderEpoch(e int32) { binary.BigEndian.PutUint32(b[atLeaderEpoch:], uint32(e)) }

// SetLogAppendTime stamps all records with the broker's time, in ms, and renews the checksum.
func (b Batch) SetLogAppendTime(ms int64) {
	b.setAttributes(b.Attributes() | attrLogAppendTime)
	binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(ms))
	b.sum()
}

// setCreateTime marks the batch as carrying producer timestamps, the largest of which is max. It recomputes the checksum
// only if something changes, which it does not for well-behaved clients.
func (b Batch) setCreateTime(max int64) {
	if !b.IsLogAppendTime() && b.MaxTimestamp() == max {
		return
	}
	b.setAttributes(b.Attributes() &^ attrLogAppendTime)
	binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(max))
	b.sum()
}

// ClearTransactional makes the batch visible without a marker and recomputes the checksum.
func (b Batch) ClearTransactional() {
	b.setAttributes(b.Attributes() &^ attrTransactional)
	b.sum()
}

// Detach removes what ties a batch to the cluster that has stored it: the producer, the delete horizon and, unless it is a
// control batch, the transactional attribute. The records stay as they are. The caller must have verified the old checksum.
func (b Batch) Detach() {
	attributes := b.Attributes() &^ attrDeleteHorizon
	if !b.IsControl() {
		attributes &^= attrTransactional
	}
	if attributes == b.Attributes() && !b.HasProducerID() {
		return
	}
	b.setAttributes(attributes)
	for i := atProducerID; i < atCount; i++ {
		b[i] = 0xff // The id, the epoch and the sequence become -1.
	}
	b.sum()
}

func (b Batch) setAttributes(a int16) { binary.BigEndian.PutUint16(b[atAttributes:], uint16(a)) }

func (b Batch) sum() {
	binary.BigEndian.PutUint32(b[atCRC:], crc32.Checksum(b[atAttributes:], castagnoli))
}
