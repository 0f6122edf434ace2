package legacy

import (
	"bufio"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// maxPooledBytes bounds a buffer that is kept between conversions.
const maxPooledBytes = 2 << 20

// sliceConverter feeds a range of a log file to a DownConverter, one batch at a time.
type sliceConverter struct {
	record.DownConverter
	reader *bufio.Reader
	batch  []byte
}

var sliceConverters = sync.Pool{New: func() any { return &sliceConverter{reader: bufio.NewReaderSize(nil, 64<<10)} }}

// addSlice adds whole batches until the set is full. It returns the offset after the last one.
func (c *sliceConverter) addSlice(slice *segment.Slice) (next int64, err error) {
	file, pos := slice.File()
	left := int64(slice.Len())
	c.reader.Reset(io.NewSectionReader(file, pos, left))
	for left >= record.HeaderSize && !c.Full() {
		head, err := c.reader.Peek(record.HeaderSize)
		if err != nil {
			slice.FindUnreadable()
			return next, err
		}
		h, err := record.ParseHeader(head)
		if err != nil || h.Size() > left {
			return next, err
		}
		c.batch = slices.Grow(c.batch[:0], int(h.Size()))[:h.Size()]
		if _, err := io.ReadFull(c.reader, c.batch); err != nil {
			slice.FindUnreadable()
			return next, err
		}
		if err := c.Add(c.batch); err != nil {
			return next, err
		}
		next, left = h.LastOffset()+1, left-h.Size()
	}
	return next, nil
}

func (c *sliceConverter) release() {
	c.reader.Reset(nil)
	if cap(c.batch) > maxPooledBytes {
		c.batch = nil
	}
	sliceConverters.Put(c)
}

// Buffer holds the message sets of one response until it is sent.
type Buffer struct {
	bytes []byte
	// unsent includes the capacity of bytes from account until Release.
	unsent *atomic.Int64
}

var messageBytes sync.Pool // of *[]byte

// reuse starts with the memory of an earlier response, if there is any.
func (b *Buffer) reuse() {
	if pooled, ok := messageBytes.Get().(*[]byte); ok {
		b.bytes = *pooled
	}
}

func (b *Buffer) account() { b.unsent.Add(int64(cap(b.bytes))) }

// Len returns the size of the message sets.
func (b *Buffer) Len() int { return len(b.bytes) }

// Release empties the buffer. It may be called repeatedly, and on nil.
func (b *Buffer) Release() {
	if b == nil || b.bytes == nil {
		return
	}
	b.unsent.Add(-int64(cap(b.bytes)))
	if cap(b.bytes) <= maxPooledBytes {
		messageBytes.Put(new(b.bytes[:0]))
	}
	b.bytes = nil
}
