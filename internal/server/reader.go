package server

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/protocol"
)

// errRefused is in the chain of the error for a request that gets no answer.
var errRefused = errors.New("request refused")

func refused(format string, args ...any) error {
	return fmt.Errorf("%w: %w", errRefused, fmt.Errorf(format, args...))
}

func isReset(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// readLoop authenticates the peer and serves its requests. It returns io.EOF when the peer has stopped sending, and
// errDraining when the server is stopping.
func (c *conn) readLoop() error {
	err := c.authenticate()
	for err == nil && !c.draining.Load() {
		err = c.readOne()
	}
	if err == nil || c.draining.Load() && errors.Is(err, os.ErrDeadlineExceeded) {
		return errDraining
	}
	return err
}

func (c *conn) readOne() error {
	head, err := c.frames.head(c.s.cfg().Sockets.RequestMaxBytes)
	if err != nil {
		return c.classifyFrameError(err)
	}
	if err := c.awaitUnmuted(); err != nil { // a muted connection should not hold memory for its next frame
		return err
	}
	if err := c.await(func() bool { return c.q.hasRoom(head.size) }); err != nil {
		return err
	}
	p, err := c.receive(head)
	if err == nil {
		c.handle(p)
	}
	return err
}

// receive reserves memory for a frame, reads it, and returns its request once that may be served.
func (c *conn) receive(head frameHead) (*pending, error) {
	memory := c.s.budgetFor(head)
	if memory != nil {
		c.sendDeferred() // acquire may block
	}
	if err := memory.acquire(c.alive, head.size); err != nil {
		return nil, err
	}
	if head.size > largeFrame {
		defer c.watchStall(memory)()
	}
	f, err := c.frames.body(head)
	if err != nil {
		memory.release(head.size)
		return nil, err
	}
	f.budget = memory
	p, err := c.decode(&f)
	if err == nil {
		err = c.checkpoint(p)
	}
	if err != nil {
		c.releaseFrame(&f, head.size)
		return nil, err
	}
	return p, nil
}

// classifyFrameError marks a malformed frame as the peer's fault.
func (c *conn) classifyFrameError(err error) error {
	if errors.Is(err, errNotKafka) || isStreamEnd(err) {
		return err
	}
	return refused("%w", err)
}

// await waits until a condition on the queue holds.
func (c *conn) await(ok func() bool) error {
	for !ok() {
		c.sendDeferred()
		select {
		case <-c.q.changed:
		case <-c.alive.Done():
			return errClosed
		}
	}
	return nil
}

// decode turns a frame into a pending request. An error closes the connection, as in Kafka.
func (c *conn) decode(f *frame) (*pending, error) {
	table := c.s.o.Service.Table()
	h, err := protocol.ParseRequestHeader(f.bytes, table.FlexibleFrom)
	if err != nil {
		return nil, refused("header: %w", err)
	}
	p := &pending{frame: *f, size: len(f.bytes), corr: h.CorrelationID, received: time.Now()}
	a := table.Find(h.Key)
	if a == nil {
		return nil, refused("API key %d (%s) is not served", h.Key, kmsg.NameForKey(h.Key))
	}
	if !a.Serves(h.Version) {
		reply, ok := c.s.o.Service.RefuseVersion(h.Key)
		if !ok {
			return nil, refused("%s version %d is not served, only %d to %d are", a.Name(), h.Version, a.Lowest(), a.Max)
		}
		p.reply, p.intercepted = reply, true
		return p, nil
	}
	body, err := a.Decode(h.Version, h.Body)
	if err != nil {
		return nil, refused("%w", err)
	}
	p.api = a
	p.request = api.Request{Peer: c.peer, ClientID: h.ClientID, Version: h.Version, Body: body, Size: p.size}
	// The response header of ApiVersions never has tags, because the client does not know the broker's versions yet.
	p.tagged = body.IsFlexible() && h.Key != int16(kmsg.ApiVersions)
	return p, nil
}

// maxDeferredBytes bounds the requests whose answers are deferred while more requests can be read without waiting.
const maxDeferredBytes = 64 << 10

// handle serves a request. If the answer is ready when the handler returns, the reader sends it itself. It defers the answer
// to a small Produce, so that one write covers the requests that have arrived behind it (S7).
func (c *conn) handle(p *pending) {
	aside := c.encrypted != nil && p.overlaps() && p.size >= asideBytes
	if aside || !p.overlaps() {
		c.sendDeferred()
	}
	if !c.q.push(p) {
		c.releaseFrame(&p.frame, p.size)
		return
	}
	c.s.metrics.begun(p)
	if aside {
		c.serveAside(p)
		return
	}
	c.serve(p)
	if c.deferred += p.size; !p.overlaps() || c.deferred >= maxDeferredBytes {
		c.sendDeferred()
	}
}

func (c *conn) serve(p *pending) {
	if p.intercepted {
		c.answer(p, p.reply)
		return
	}
	if p.api.Weight > 0 {
		c.giveWay(p.api.Weight)
	}
	ctx := c.waiting
	if p.overlaps() {
		ctx = c.alive
	}
	c.s.o.Service.Serve(ctx, p.api, &p.request, func(r api.Reply) { c.answer(p, r) })
}

// asideBytes is the size from which a Produce takes much longer than the start of a goroutine on another core.
const asideBytes = 256 << 10

// serveAside serves a request on another goroutine, so that the reader can decrypt the next one meanwhile. One core would otherwise
// limit the connection. The checkpoint waits for that goroutine (S12).
func (c *conn) serveAside(p *pending) {
	c.aside.Go(func() {
		c.serve(p)
		if c.q.handled() {
			c.send()
		}
	})
}

// sendDeferred sends the answers that the reader has deferred. The reader must call it before it blocks (S7).
func (c *conn) sendDeferred() {
	if c.deferred > 0 {
		c.deferred = 0
		if c.q.handled() {
			c.send()
		}
	}
}

// releaseFrame returns a frame's memory to the pool and the budget.
func (c *conn) releaseFrame(f *frame, size int) {
	f.release()
	f.budget.release(size)
}

// answer queues the answer to a request. Any goroutine may call it. It blocks only if the reply is Direct.
func (c *conn) answer(p *pending, r api.Reply) {
	c.releaseFrame(&p.frame, p.size)
	if r.Throttle > 0 {
		c.throttle(r)
	}
	if !c.q.answer(p, r) && r.Fetch != nil {
		r.Fetch.Release()
	}
	if p.direct {
		c.runWriter()
	}
}

// isStreamEnd reports whether an error comes from the socket rather than from what it delivered.
func isStreamEnd(err error) bool {
	var netErr net.Error
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, io.ErrClosedPipe) || errors.As(err, &netErr)
}
