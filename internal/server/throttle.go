package server

import (
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/server/api"
)

// errConnectionRate ends a connection whose address has exceeded its connection_creation_rate quota.
var errConnectionRate = errors.New("the address opens connections faster than its connection_creation_rate quota allows")

// throttle writes the throttle time into an answer and mutes the connection for as long (server.S9, KIP-219). Any goroutine may
// call it.
func (c *conn) throttle(r api.Reply) {
	millis := int32(min(r.Throttle.Milliseconds(), math.MaxInt32))
	if r.Fetch != nil {
		r.Message = r.Fetch.Message()
	}
	if m, ok := r.Message.(kmsg.SetThrottleResponse); ok {
		m.SetThrottle(millis)
	}
	until := int64(time.Since(c.s.started) + time.Duration(millis)*time.Millisecond)
	for {
		old := c.mutedUntil.Load()
		if old >= until || c.mutedUntil.CompareAndSwap(old, until) {
			return
		}
	}
}

// awaitUnmuted blocks the reader while the connection is muted. Otherwise it costs one atomic load.
func (c *conn) awaitUnmuted() error {
	for until := c.mutedUntil.Load(); until != 0; until = c.mutedUntil.Load() {
		c.sendDeferred()
		if err := c.pause(time.Duration(until) - time.Since(c.s.started)); err != nil {
			return err
		}
		c.mutedUntil.CompareAndSwap(until, 0) // fails if another answer has extended the throttle
	}
	return nil
}

// giveWay precedes n bytes of background work, and waits while the connection is ahead of its rate. People wait for
// the work of clients, so it is paced only if the operator has set a rate.
func (c *conn) giveWay(n int) {
	if c.s.cfg().Log.BackgroundBytesPerSecond == 0 {
		return
	}
	if d := c.s.o.Background.Pause(&c.background, n, time.Now()); d > 0 {
		_ = c.pause(d) // a connection that ends finishes its work at full speed
	}
}

// pause blocks for d. It fails early if the server stops or the connection is closed.
func (c *conn) pause(d time.Duration) error {
	if loop.Sleep(c.waiting, d, nil) {
		return nil
	}
	return c.endOfWait()
}

// endOfWait returns the reason why c.waiting has ended.
func (c *conn) endOfWait() error {
	if c.draining.Load() {
		return errDraining
	}
	return errClosed
}

// awaitConnectionQuota applies Options.ConnectionQuota. It runs on the connection's own goroutine, so one address that is
// over its quota does not delay the others.
func (c *conn) awaitConnectionQuota() error {
	if c.s.o.ConnectionQuota == nil {
		return nil
	}
	delay, admit := c.s.o.ConnectionQuota(c.listener.Name, c.peer.Host)
	if err := c.pause(delay); err != nil || admit {
		return err
	}
	c.s.metrics.refused.WithLabelValues("too fast").Inc()
	return errConnectionRate
}
