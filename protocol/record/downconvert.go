package record

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/kbroker/kbroker/internal/base/model"
)

// maxWrapped bounds the messages in one wrapper before compression, unless there is only one.
const maxWrapped = 512 << 10

// DownOptions describes the message set that a DownConverter builds.
type DownOptions struct {
	// Magic is the format, 0 or 1.
	Magic int8
	// From is the lowest offset to include.
	From int64
	// MaxBytes bounds the set. Only its first message may exceed it.
	MaxBytes int
	// MaxRecordBytes bounds a single uncompressed record, which must be held in memory for its checksum.
	MaxRecordBytes int
}

// DownConverter builds a message set from batches. It drops what the old formats cannot hold: headers, control batches and, in
// format 0, timestamps. Codecs are kept, except that zstd becomes gzip. A batch is split where it would not fit, so only a
// single record can be too large for a consumer. It reuses its buffers. Not safe for concurrent use.
type DownConverter struct {
	o       DownOptions
	set     []byte
	start   int // of the set in the caller's buffer
	records int
	full    bool

	// codec and attributes belong to the current batch.
	codec      Codec
	attributes byte
	// pending holds the messages that enter the set together: the content of a wrapper, or one uncompressed message.
	pending struct {
		appender
		records                       int
		first, last, largestTimestamp int64
	}
}

// Reset starts a set that is appended to dst.
func (c *DownConverter) Reset(dst []byte, o DownOptions) {
	c.o, c.set, c.start, c.records, c.full = o, dst, len(dst), 0, false
}

// Full reports whether the set takes no further record.
func (c *DownConverter) Full() bool { return c.full }

// Records returns the number of records in the set.
func (c *DownConverter) Records() int { return c.records }

// Finish returns dst with the set appended. After a failed Add, the set holds records from before the failure.
func (c *DownConverter) Finish() (out []byte) {
	if cap(c.pending.b) > maxKeptBuffer {
		c.pending.b = nil
	}
	out, c.set = c.set, nil
	return out
}

// Add appends the records of a batch until the set is full. It returns ErrTooLarge for a record above MaxRecordBytes, and
// ErrCorrupt for a damaged batch. It must not be called again after an error. It may wait for other conversions (record.R6).
func (c *DownConverter) Add(b Batch) error {
	// The messages get new checksums, which would hide damage from the consumer.
	if err := b.VerifyCRC(); err != nil || b.IsControl() || b.Count() == 0 {
		return err
	}
	if c.codec, c.attributes = b.Codec(), 0; c.codec == Zstd {
		c.codec = Gzip
	}
	if b.IsLogAppendTime() && c.o.Magic > 0 {
		c.attributes = attrLogAppendTime
	}
	s := conversionStreams.Get().(*stream)
	defer releaseConversionStream(s)
	s.open(b, b.framing(), math.MaxInt32, encoderBytes(c.codec, DefaultLevel))
	c.pending.b, c.pending.records = c.pending.b[:0], 0
	for left := b.Count(); left > 0 && !c.full && s.err == nil; left-- {
		c.addRecord(b, s)
	}
	if s.err != nil {
		return fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), s.err)
	}
	return c.flush()
}

// addRecord consumes one record.
func (c *DownConverter) addRecord(b Batch, s *stream) {
	size := s.length(0, math.MaxInt32)
	end := s.pos() + size
	s.skip(1) // attributes
	base, step := b.timeScale()
	timestamp, delta := base+step*s.varint(), s.varint()
	s.fail(b.checkOffsetDelta(delta))
	offset := b.BaseOffset() + delta
	if offset < c.o.From {
		s.skip(end - s.pos())
		return
	}
	// Half of MaxBytes leaves room for the wrapper and for data that grows under compression.
	if c.codec == None || len(c.pending.b)+messageOverhead(c.o.Magic)+size > min(maxWrapped, c.o.MaxBytes/2, c.o.MaxRecordBytes) {
		if s.fail(c.flush()); c.full {
			return
		}
	}
	if size > c.o.MaxRecordBytes {
		s.fail(fmt.Errorf("the record at offset %d has %d bytes: %w", offset, size, ErrTooLarge))
	}
	c.copyRecord(s, end, offset, timestamp)
}

// copyRecord adds the rest of a record, from its key to the position end, to the pending messages.
func (c *DownConverter) copyRecord(s *stream, end int, offset, timestamp int64) {
	p := &c.pending
	if p.records++; p.records == 1 {
		p.first, p.largestTimestamp = offset, model.NoTimestamp
	}
	p.last, p.largestTimestamp = offset, max(p.largestTimestamp, timestamp)
	if c.codec != None && c.o.Magic > 0 {
		offset -= p.first
	}
	start := len(p.b)
	p.b = c.appendHead(p.b, offset, None, timestamp)
	for range 2 { // key and value
		n := s.length(-1, end)
		p.b = appendInt32(p.b, n)
		s.copyTo(&p.appender, n)
	}
	s.skip(end - s.pos()) // headers
	sealMessage(p.b[start:])
}

// appendHead appends the fields before a message's key length.
func (c *DownConverter) appendHead(dst []byte, offset int64, codec Codec, timestamp int64) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(offset))
	dst = binary.BigEndian.AppendUint64(dst, 0) // sealMessage sets length and checksum
	dst = append(dst, byte(c.o.Magic), c.attributes|byte(codec))
	if c.o.Magic > 0 {
		dst = binary.BigEndian.AppendUint64(dst, uint64(timestamp))
	}
	return dst
}

// flush moves the pending messages into the set, or drops them if they do not fit.
func (c *DownConverter) flush() (err error) {
	p, before := &c.pending, len(c.set)
	switch {
	case p.records == 0:
		return nil
	case c.codec == None:
		c.set = append(c.set, p.b...)
	default:
		err = c.appendWrapper()
	}
	c.full = len(c.set)-c.start > c.o.MaxBytes
	if err != nil || c.full && c.records > 0 {
		c.set = c.set[:before]
	} else {
		c.records += p.records
	}
	p.b, p.records = p.b[:0], 0
	return err
}

func (c *DownConverter) appendWrapper() (err error) {
	start := len(c.set)
	c.set = c.appendHead(c.set, c.pending.last, c.codec, c.pending.largestTimestamp)
	c.set = appendInt32(appendInt32(c.set, -1), 0) // a null key, and room for the length of the value
	value := len(c.set)
	if c.set, err = Compress(c.set, c.codec, DefaultLevel, c.pending.b); err != nil {
		return err
	}
	if c.codec == LZ4 && c.o.Magic == 0 {
		setLZ4HeaderSum(c.set[value:], lz4SumFormat0)
	}
	binary.BigEndian.PutUint32(c.set[value-lengthBytes:], uint32(len(c.set)-value))
	sealMessage(c.set[start:])
	return nil
}
