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
	c.countLogin(err)
	for err == nil && !c.draining.Load() {
		err = c.readOne()
		c.countRefusal(err)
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
	c.newestIsWrite.Store(head.key == int16(kmsg.Produce))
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
	held, err := c.reserveFrame(head)
	if err != nil {
		return nil, err
	}
	f, err := c.frames.body(head)
	if err != nil {
		held.release()
		return nil, err
	}
	p := &pending{frame: f, share: held, size: head.size, received: time.Now()}
	if err = c.decode(p, c.reserveWork); err == nil {
		err = c.checkpoint(p)
	}
	if err == nil {
		err = c.checkAffinity(p)
	}
	if err != nil {
		p.abandon()
		return nil, err
	}
	return p, nil
}

// reserveFrame waits for the memory of a frame. The share is nil if the frame does not count.
func (c *conn) reserveFrame(head frameHead) (*share, error) {
	if c.s.clients.forFrame(head) == nil { // the budgets of nodes count no smaller frames
		return nil, nil
	}
	all := c.budgetsFor(head.key)
	from := all.forFrame(head)
	if from == nil {
		return nil, nil
	}
	if err := c.awaitTurn(); err != nil {
		return nil, err
	}
	// The body could not be read while an earlier request waited. If the stop has ended that wait, it has also ended all reading.
	if c.draining.Load() && c.newestIsWrite.Load() {
		_ = c.socket.SetReadDeadline(time.Now().Add(lastWriteTimeout)) // a closed socket fails the read
	}
	held := c.newShare(head.key)
	return held, held.takeFrame(all, from, head.size)
}

// awaitTurn precedes a reservation, so that a request holds no budget while it waits for an earlier one or for a throttle.
func (c *conn) awaitTurn() error {
	c.sendDeferred()
	if err := c.await(c.q.isTurn); err != nil {
		return err
	}
	return c.awaitUnmuted()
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

// decode fills in the request of a frame. It calls reserve once the cost is known. An error closes the connection, as in Kafka.
func (c *conn) decode(p *pending, reserve func(*pending) error) error {
	table := c.s.o.Service.Table()
	h, err := protocol.ParseNextRequestHeader(p.frame.bytes, table.FlexibleFrom, c.clientID)
	if err != nil {
		return refused("header: %w", err)
	}
	p.corr, c.clientID = h.CorrelationID, h.ClientID
	a := table.Find(h.Key)
	if a == nil {
		return refused("API key %d (%s) is not served", h.Key, kmsg.NameForKey(h.Key))
	}
	if !a.Serves(h.Version) {
		if p.reply, p.intercepted = c.s.o.Service.RefuseVersion(h.Key); !p.intercepted {
			return refused("%s version %d is not served, only %d to %d are", a.Name(), h.Version, a.Lowest(), a.Max)
		}
		return nil
	}
	cost, err := a.Cost(h.Version, h.Body)
	if err != nil {
		return refused("%w", err)
	}
	p.api = a
	p.request = api.Request{Peer: c.peer, ClientID: h.ClientID, Version: h.Version, Size: p.size, Cost: cost, Activity: &c.meter}
	// The response header of ApiVersions never has tags, because the client does not know the broker's versions yet.
	flexibleFrom := table.FlexibleFrom(h.Key)
	p.tagged = flexibleFrom >= 0 && h.Version >= flexibleFrom && h.Key != int16(kmsg.ApiVersions)
	if err := reserve(p); err != nil || p.intercepted {
		return err
	}
	if p.request.Body, err = a.Decode(h.Version, h.Body); err != nil {
		return refused("%w", err)
	}
	p.repeatable = api.IsRepeatable(p.request.Body)
	return nil
}

// reserveWork waits for the memory that decoding and serving a request take, or intercepts the request if that is too much.
func (c *conn) reserveWork(p *pending) error {
	cost, key := p.request.Cost, p.api.Key
	c.recognizeNode()
	p.request.Turn = c.turnFor(p)
	if p.share == nil && cost <= smallWork && (key == int16(kmsg.Produce) || key == int16(kmsg.Fetch)) {
		return nil // their responses never grow, so the hot path needs no share
	}
	if p.share == nil {
		p.share = c.newShare(key)
	}
	p.request.Memory = p.share
	p.share.turn = p.request.Turn
	if cost <= smallWork {
		return nil
	}
	if p.reply, p.intercepted = c.s.o.Service.RefuseCost(p.api, &p.request, cost); p.intercepted {
		return nil
	}
	if err := c.awaitTurn(); err != nil {
		return err
	}
	return p.share.Reserve(cost)
}

// maxDeferredBytes bounds the requests whose answers are deferred while more requests can be read without waiting.
const maxDeferredBytes = 64 << 10

// handle serves a request. If the answer is ready when the handler returns, the reader sends it itself. It defers the answer
// to a small Produce, so that one write covers the requests that have arrived behind it (server.S7).
func (c *conn) handle(p *pending) {
	aside := c.encrypted != nil && p.overlaps() && p.size >= asideBytes
	if aside || !p.overlaps() {
		c.sendDeferred()
	}
	if !c.q.push(p) {
		p.abandon()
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
		p.releaseFrame()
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
	if p.share != nil {
		ctx = p.share.serving(p.api)
	}
	c.s.o.Service.Serve(ctx, p.api, &p.request, func(r api.Reply) { c.answer(p, r) })
	p.endWork()
	if p.overlaps() {
		p.releaseFrame() // server.S4
	}
	p.share.enter(phaseWaiting)
}

// asideBytes is the size from which a Produce takes much longer than the start of a goroutine on another core.
const asideBytes = 256 << 10

// serveAside serves a request on another goroutine, so that the reader can decrypt the next one meanwhile. One core would otherwise
// limit the connection. The checkpoint waits for that goroutine (server.S12).
func (c *conn) serveAside(p *pending) {
	c.aside.Go(func() {
		c.serve(p)
		if c.q.handled() {
			c.send()
		}
	})
}

// sendDeferred sends the answers that the reader has deferred. The reader must call it before it blocks (server.S7).
func (c *conn) sendDeferred() {
	if c.deferred > 0 {
		c.deferred = 0
		if c.q.handled() {
			c.send()
		}
	}
}

// releaseFrame returns the memory of a frame that nothing points into.
func (p *pending) releaseFrame() {
	p.frame.release()
	p.frame.bytes = nil
	p.share.releaseFrame()
}

// abandon returns all memory of a request that is never served.
func (p *pending) abandon() {
	p.frame.release()
	p.share.release()
}

// answer queues the answer to a request. Any goroutine may call it. It blocks only if the reply is Direct.
func (c *conn) answer(p *pending, r api.Reply) {
	p.request.Turn.Release()
	p.endWork()
	if r.Throttle > 0 {
		c.throttle(r)
	}
	p.share.answered()
	p.inOutbox = r.HasRecords() && c.outbox.add(&r, &p.request)
	if c.q.answer(p, r) {
		if p.direct {
			c.runWriter()
		}
		return
	}
	p.share.release()
	if r.Fetch != nil {
		r.Fetch.Release()
	}
}

// isStreamEnd reports whether an error comes from the socket rather than from what it delivered.
func isStreamEnd(err error) bool {
	var netErr net.Error
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, io.ErrClosedPipe) || errors.As(err, &netErr)
}
