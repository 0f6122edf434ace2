package peer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// poolConns bounds the connections in use to one address. Further callers wait. The bound is per address, because requests
	// to a vanished node hold their connections until they time out.
	poolConns = 64
	// idleAge is how long an idle connection is kept. Peers close theirs after connections.max.idle.ms.
	idleAge = time.Minute
	// checkAge is how long a connection may be idle before it is checked. No node restarts faster, and a busy connection is never checked.
	checkAge = 50 * time.Millisecond
	// idleBufferBytes is the largest request buffer that an idle connection of a Pool keeps.
	idleBufferBytes = 64 << 10
)

// Pool sends the requests of many callers. Each request has a connection to itself. Connections are closed by age and not by number,
// so a steady load opens none, however many of its requests overlap. It is safe for concurrent use.
type Pool struct {
	o *Options

	mu struct {
		sync.Mutex
		closed bool
		routes map[destination]*route
	}
}

// destination is a node and its address.
type destination struct {
	node    int32
	address string
}

// route holds the connections to one destination.
type route struct {
	destination
	slots  chan struct{} // one element for every connection in use
	opener *opener

	// The Pool's mutex guards these. The last idle connection is used first, so those that a burst has left behind grow old.
	idle []*conn
	// expiry runs closeOld. It is set while there are idle connections, and may be for a while longer.
	expiry *time.Timer
}

// NewPool returns a Pool without connections.
func NewPool(o Options) *Pool {
	p := &Pool{o: o.withDefaults()}
	p.mu.routes = map[destination]*route{}
	return p
}

func (p *Pool) route(to destination) *route {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.mu.routes[to]
	if r == nil {
		r = &route{destination: to, slots: make(chan struct{}, poolConns), opener: newOpener()}
		p.mu.routes[to] = r
	}
	return r
}

// Do sends a request to an address. The caller owns the answer. Do does not back off after a failure: the caller picks another
// address, or waits.
func (p *Pool) Do(ctx context.Context, address string, req kmsg.Request) (kmsg.Response, error) {
	return p.DoAt(ctx, AnyNode, address, req)
}

// DoAt is Do for a request that only one node may get (peer.P7).
func (p *Pool) DoAt(ctx context.Context, node int32, address string, req kmsg.Request) (kmsg.Response, error) {
	r := p.route(destination{node, address})
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	case <-ctx.Done():
		return nil, fmt.Errorf("all connections to %s are in use: %w", address, context.Cause(ctx))
	}
	if ctx.Err() != nil { // The request would only ruin a good connection.
		return nil, fmt.Errorf("nothing was sent to %s: %w", address, context.Cause(ctx))
	}
	for {
		c, fresh, err := p.acquire(ctx, r)
		if err != nil {
			return nil, err
		}
		resp, sent, err := p.send(ctx, c, req)
		if err == nil {
			c.in, c.borrowed = nil, nil // the answer points into one of them
			p.release(r, c)
			return resp, nil
		}
		if errors.Is(err, ErrUnsupported) && (fresh || c.versionsHold()) {
			p.release(r, c) // a caller that polls must not cost the peer a handshake each time
			return nil, err
		}
		c.close()
		causedByCaller := errors.Is(ctx.Err(), context.Canceled) || errors.Is(err, ErrOverlong)
		if fresh || causedByCaller {
			return nil, err
		}
		p.closeIdle(r) // the other idle connections are probably broken too
		if sent || ctx.Err() != nil {
			return nil, err
		}
	}
}

// send first asks for the versions on a connection that has been idle (peer.P8). If the peer has restarted meanwhile, that question
// fails instead of the request, which may not be safe to repeat.
func (p *Pool) send(ctx context.Context, c *conn, req kmsg.Request) (resp kmsg.Response, sent bool, err error) {
	if p.o.Negotiate && !p.o.CallersRetry && time.Since(c.used) >= checkAge {
		if _, _, err := c.do(ctx, &kmsg.ApiVersionsRequest{}); err != nil {
			return nil, false, err
		}
	}
	return c.do(ctx, req)
}

// acquire returns an idle connection or a new one.
func (p *Pool) acquire(ctx context.Context, r *route) (c *conn, fresh bool, err error) {
	p.mu.Lock()
	if n := len(r.idle); n > 0 {
		c, r.idle = r.idle[n-1], r.idle[:n-1]
	}
	p.mu.Unlock()
	if c != nil && time.Since(c.used) < idleAge {
		return c, false, nil
	}
	if c != nil { // the others have been idle even longer
		c.close()
		p.closeIdle(r)
	}
	c, fresh, err = r.opener.open(ctx, p.o, r.node, r.address)
	p.mu.Lock()
	closed := p.mu.closed
	p.mu.Unlock()
	if closed { // Close may have come before this request has left its attempt behind.
		r.opener.abandon()
	}
	return c, fresh, err
}

func (p *Pool) release(r *route, c *conn) {
	if cap(c.out) > idleBufferBytes {
		c.out = nil
	}
	p.mu.Lock()
	keep := !p.mu.closed && !c.spent
	if keep {
		r.idle = append(r.idle, c)
		p.scheduleExpiryLocked(r)
	}
	p.mu.Unlock()
	if !keep {
		c.close()
	}
}

func (p *Pool) scheduleExpiryLocked(r *route) {
	if r.expiry == nil && len(r.idle) > 0 {
		r.expiry = time.AfterFunc(idleAge-time.Since(r.idle[0].used), func() { p.closeOld(r) })
	}
}

// closeOld closes the connections of a route that have been idle for idleAge.
func (p *Pool) closeOld(r *route) {
	var old []*conn
	p.mu.Lock()
	for len(r.idle) > 0 && time.Since(r.idle[0].used) >= idleAge {
		old = append(old, r.idle[0])
		r.idle = slices.Delete(r.idle, 0, 1)
	}
	r.expiry = nil
	p.scheduleExpiryLocked(r)
	p.mu.Unlock()
	for _, c := range old {
		c.close()
	}
}

// closeIdle closes the idle connections of a route.
func (p *Pool) closeIdle(r *route) {
	p.mu.Lock()
	idle := r.idle
	r.idle = nil
	if r.expiry != nil && r.expiry.Stop() {
		r.expiry = nil
	}
	p.mu.Unlock()
	for _, c := range idle {
		c.close()
	}
}

// Close closes the idle connections and ends the attempts that no request waits for. The others
// are closed when their request ends.
func (p *Pool) Close() {
	p.mu.Lock()
	p.mu.closed = true
	routes := slices.Collect(maps.Values(p.mu.routes))
	p.mu.Unlock()
	for _, r := range routes {
		r.opener.abandon()
		p.closeIdle(r)
	}
}
