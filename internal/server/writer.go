package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/server/api"
)

const (
	// coalescedBytes is the size up to which ready answers share one write.
	coalescedBytes = 64 << 10
	// copiedBytes is the size up to which the records of one partition are copied instead of sent from the file. Up to there
	// the copy costs less than the system calls that it saves.
	copiedBytes = 8 << 10
)

// progressBytes is how much of a long range is sent between two updates of conn.used, so that a slow peer does not look idle.
const progressBytes = 1 << 20

// errClosed is returned by waits on a connection that was closed.
var errClosed = errors.New("connection closed")

// errNoAnswer closes a connection whose request has no answer to carry an error, such as a Produce with acks=0.
var errNoAnswer = errors.New("a request without an answer has failed")

// errLastAnswer closes a connection after an answer that ends it, such as a refused login.
var errLastAnswer = errors.New("closed after a final answer")

// errRecords closes a connection whose answer has promised records that their file does not deliver.
var errRecords = errors.New("records cannot be read")

// outBuffers holds the buffers that answers are encoded into, so that an idle connection has none.
var outBuffers = sync.Pool{New: func() any { return new(outBuffer) }}

type outBuffer struct {
	bytes []byte
	done  []*pending // whose answers are in bytes
}

// release returns a buffer to the pool, unless it has grown large.
func (b *outBuffer) release() {
	if cap(b.bytes) <= 2*coalescedBytes {
		b.bytes, b.done = b.bytes[:0], b.done[:0]
		outBuffers.Put(b)
	}
}

// startWriter hands the write token to the goroutine that has answered the head of the queue, or to a new one.
func (c *conn) startWriter(head *pending) {
	c.writers.Add(1)
	if head.reply.Direct {
		head.direct = true
		return
	}
	go func() {
		loop.GrowStack()
		c.runWriter()
	}()
}

// runWriter is the work of the goroutine that startWriter has chosen.
func (c *conn) runWriter() {
	defer c.writers.Done()
	c.send()
}

// send writes all ready answers in order. The caller must hold the write token, and send releases it.
func (c *conn) send() {
	out := outBuffers.Get().(*outBuffer)
	defer out.release()
	for {
		if p := c.q.pop(); p != nil {
			out.done = append(out.done, p)
			if err := c.encodeAndCount(out, p); err != nil {
				c.closeAfterWrite(out, err)
				return
			}
			if len(out.bytes) < coalescedBytes {
				continue
			}
		}
		if len(out.done) > 0 {
			if err := c.flush(out); err != nil {
				c.closeAfterWrite(out, err)
				return
			}
			continue
		}
		if c.q.releaseToken() {
			return
		}
	}
}

// closeAfterWrite closes the connection after a failed write or a final answer. It drops the answers that were not written.
func (c *conn) closeAfterWrite(out *outBuffer, err error) {
	if (errors.Is(err, errNoAnswer) || errors.Is(err, errLastAnswer)) && c.flush(out) == nil {
		c.close(err)
		return
	}
	for _, p := range out.done {
		p.discard()
		c.s.metrics.ended(p)
	}
	c.q.sent(out.done)
	clear(out.done)
	out.done = out.done[:0]
	c.close(err)
}

// flush writes the encoded answers and takes their requests off the queue.
func (c *conn) flush(out *outBuffer) error {
	if len(out.bytes) > 0 {
		if err := c.sendBytes(out.bytes); err != nil {
			return err
		}
		out.bytes = out.bytes[:0]
	}
	now := time.Now()
	c.outbox.flushed.Store(c.written)
	for _, p := range out.done {
		if p.inOutbox {
			c.outbox.written()
		}
		p.share.release()
		c.s.metrics.sent(p, now)
		c.logRequest(p, now)
		c.s.metrics.ended(p)
		if p.api != nil && p.api.Key != int16(kmsg.ApiVersions) && !c.served.Load() {
			c.served.Store(true)
		}
	}
	c.q.sent(out.done)
	clear(out.done)
	out.done = out.done[:0]
	return nil
}

func (c *conn) moved(n int) {
	c.written += int64(n)
	c.touch()
	c.s.metrics.transmitted.Add(float64(n))
}

// encode appends an answer, or sends it at once when its records come from files.
func (c *conn) encode(out *outBuffer, p *pending) error {
	r := &p.reply
	if r.Close && r.Message == nil {
		return errNoAnswer
	}
	if r.Message == nil && r.Fetch == nil {
		return nil
	}
	start := len(out.bytes)
	out.bytes = binary.BigEndian.AppendUint32(append(out.bytes, 0, 0, 0, 0), uint32(p.corr))
	if p.tagged {
		out.bytes = append(out.bytes, 0)
	}
	if r.Fetch != nil {
		c.s.metrics.countErrors(p, r.Fetch.Message())
		p.share.sending(p.request.Cost)
		c.noteFetchAnswer(r.Fetch)
		return c.encodeFetch(out, r, start)
	}
	if r.EncodedBytes >= heavyResponseBytes && p.request.Turn.Take() != nil {
		return errClosed
	}
	c.s.metrics.countErrors(p, r.Message)
	encoded := r.Message.AppendTo(slices.Grow(out.bytes, r.EncodedBytes))
	p.request.Turn.Release()
	if encoded == nil {
		out.bytes = out.bytes[:start]
		return fmt.Errorf("a %s response has a string that is too long", kmsg.NameForKey(r.Message.Key()))
	}
	out.bytes, r.Message = encoded, nil
	p.share.sending(p.request.Cost + len(out.bytes))
	if err := setSize(out.bytes[start:], 0); err != nil || !r.Close {
		return err
	}
	return errLastAnswer
}

// setSize fills in an answer's length prefix. more counts the bytes that are sent separately.
func setSize(answer []byte, more int) error {
	n := len(answer) - 4 + more
	if n > math.MaxInt32 {
		return fmt.Errorf("an answer of %d bytes is too large", n)
	}
	binary.BigEndian.PutUint32(answer, uint32(n))
	return nil
}

// encodeFetch appends a Fetch answer, and sends its beginning if it is long. The last bytes stay in the buffer.
func (c *conn) encodeFetch(out *outBuffer, r *api.Reply, start int) error {
	head, cuts := r.Fetch.AppendTo(out.bytes)
	if err := setSize(head[start:], r.Fetch.RecordBytes()); err != nil {
		return err
	}
	out.bytes = head
	if len(cuts) > 0 {
		encoded := outBuffers.Get().(*outBuffer)
		defer encoded.release()
		encoded.bytes, out.bytes = head, encoded.bytes
		if err := c.insertRecords(out, head, cuts, r.Background); err != nil {
			c.close(err) // the peer can go on with its other partitions while the files are examined
			if errors.Is(err, errRecords) {
				findUnreadable(cuts)
			}
			return err
		}
	}
	r.Fetch.Recycle()
	r.Fetch = nil
	if len(out.bytes) == 0 {
		return c.out.Flush() // no later write is certain to follow
	}
	return nil
}

// insertRecords merges an encoded answer with its records.
func (c *conn) insertRecords(out *outBuffer, head []byte, cuts []api.Cut, background bool) error {
	at := 0
	for _, cut := range cuts {
		out.bytes = append(out.bytes, head[at:cut.At]...)
		at = cut.At
		if len(out.bytes) >= coalescedBytes {
			if err := c.sendPart(out); err != nil {
				return err
			}
		}
		if err := c.insertCut(out, cut, background); err != nil {
			return err
		}
	}
	out.bytes = append(out.bytes, head[at:]...)
	return nil
}

// insertCut copies cached records and small ranges into the buffer, so that many partitions share one write. Large ranges are sent
// from their files.
func (c *conn) insertCut(out *outBuffer, cut api.Cut, background bool) error {
	n, end := cut.Len(), len(out.bytes)
	var cached bool
	if out.bytes, cached = cut.AppendCached(out.bytes); !cached && n > copiedBytes {
		if err := c.sendPart(out); err != nil {
			return err
		}
		return c.sendRecords(cut, background)
	}
	if background {
		c.giveWay(n)
	}
	if cached {
		return nil
	}
	out.bytes = slices.Grow(out.bytes, n)[:end+n]
	return readRecords(out.bytes[end:], cut)
}

// sendPart empties the buffer in the middle of an answer.
func (c *conn) sendPart(out *outBuffer) error {
	if len(out.bytes) == 0 {
		return nil
	}
	if err := c.out.Write(out.bytes, true); err != nil {
		return err
	}
	c.moved(len(out.bytes))
	out.bytes = out.bytes[:0]
	return nil
}

// recordsError blames the file unless the peer has clearly gone, because sendfile does not tell which side has failed.
func recordsError(file string, pos int64, err error) error {
	if isRoutine(err) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	return fmt.Errorf("%w at %d of %s: %w", errRecords, pos, file, err)
}

// findUnreadable has the logs examine their files. Otherwise every repetition of the fetch would end at the same place.
func findUnreadable(cuts []api.Cut) {
	for _, cut := range cuts {
		if records, ok := cut.Records.(interface{ FindUnreadable() }); ok {
			records.FindUnreadable()
		}
	}
}

// readRecords fills b with the records of a cut.
func readRecords(b []byte, cut api.Cut) error {
	if cut.Records == nil {
		copy(b, cut.Messages)
		return nil
	}
	file, pos := cut.Records.File()
	n, err := file.ReadAt(b, pos)
	if n == len(b) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return recordsError(file.Name(), pos, err)
}

// sendBytes writes in pieces, so that a slow peer shows its progress.
func (c *conn) sendBytes(b []byte) error {
	for piece := range slices.Chunk(b, progressBytes) {
		if err := c.out.Write(piece, false); err != nil {
			return err
		}
		c.moved(len(piece))
	}
	return nil
}

// sendRecords sends the records of a cut from their file.
func (c *conn) sendRecords(cut api.Cut, background bool) error {
	if cut.Records == nil {
		return c.sendBytes(cut.Messages)
	}
	file, pos := cut.Records.File()
	for left := int64(cut.Records.Len()); left > 0; {
		n := min(left, progressBytes)
		if background {
			c.giveWay(int(n))
		}
		if err := c.out.SendFile(file, pos, n); err != nil {
			return recordsError(file.Name(), pos, err)
		}
		c.moved(int(n))
		pos += n
		left -= n
	}
	return nil
}
