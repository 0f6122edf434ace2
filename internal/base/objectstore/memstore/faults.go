package memstore

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/objectstore"
)

// Request is what a hook learns of a request.
type Request struct {
	Op objectstore.Op
	// Key is the prefix of a List, and the first of the Keys of a Delete.
	Key       string
	Keys      []string
	Range     objectstore.Range
	Condition objectstore.Condition
}

// Fault is what goes wrong with one request. The zero value is nothing.
type Fault struct {
	// Delay passes before the request reaches the bucket.
	Delay time.Duration
	// Err is returned, and the request has no effect. With objectstore.ErrNotFound an object is invisible.
	Err error
	// LoseResponse applies a Put or a Delete and answers with ErrOutcomeUnknown. A read fails with ErrUnavailable.
	LoseResponse bool
	// ArriveLate answers a Put or a Delete with ErrOutcomeUnknown, and holds it until DeliverLate.
	ArriveLate bool
	// Stuck makes a request hang until its context ends. A Put or a Get hangs after half of its bytes.
	Stuck bool
	// BreakOff makes a Get or a Delete fail after half of its bytes or keys.
	BreakOff bool
	// FlipByte damages the byte in the middle of what a Get returns or a Put stores.
	FlipByte bool
	// IgnoreCondition makes a Put unconditional.
	IgnoreCondition bool
}

// SetHook makes this client call hook before each request, and suffer the fault that it returns. nil removes the hook.
// Concurrent requests call it concurrently.
func (s *Store) SetHook(hook func(Request) Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
}

// Times returns a hook that gives the fault to the next n requests of a kind whose key ends with suffix.
func Times(n int, op objectstore.Op, suffix string, fault Fault) func(Request) Fault {
	var seen atomic.Int64
	return func(r Request) Fault {
		if r.Op == op && strings.HasSuffix(r.Key, suffix) && seen.Add(1) <= int64(n) {
			return fault
		}
		return Fault{}
	}
}

// SetAway makes all requests of this client fail with ErrUnavailable, or ends that.
func (s *Store) SetAway(away bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.away = away
}

// SetLatency delays every request of this client.
func (s *Store) SetLatency(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latency = d
}

// DeliverLate applies the requests of all clients that ArriveLate has held, oldest first, and returns their number.
// Their conditions are checked now.
func (s *Store) DeliverLate() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	late := s.late
	s.late = nil
	for _, apply := range late {
		apply()
	}
	return len(late)
}

// Damage flips one byte of a stored object and keeps its version. It reports whether there is such a byte.
func (s *Store) Damage(key string, offset int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	info, content, err := s.objects.Get(key, objectstore.Range{})
	if err != nil || offset < 0 || offset >= info.Size {
		return false
	}
	damaged := bytes.Clone(content)
	damaged[offset] ^= 0xff
	s.objects.Replace(key, damaged)
	return true
}

var errResponseLost = fmt.Errorf("%w: %w: the response was lost", objectstore.ErrUnavailable, objectstore.ErrOutcomeUnknown)

// begin counts a request and applies the faults that come before it reaches the bucket.
func (s *Store) begin(ctx context.Context, r Request) (fault Fault, err error) {
	s.mu.Lock()
	s.counts.add(r.Op)
	hook, away, latency := s.hook, s.away, s.latency
	s.mu.Unlock()
	if hook != nil {
		fault = hook(r)
	}
	if delay := latency + fault.Delay; delay > 0 {
		s.loops.Sleep(ctx, delay, nil)
	}
	transfers := r.Op == objectstore.OpPut || r.Op == objectstore.OpGet
	writes := r.Op == objectstore.OpPut || r.Op == objectstore.OpDelete
	switch {
	case ctx.Err() != nil:
		err = ctx.Err()
	case away || fault.LoseResponse && !writes:
		err = objectstore.ErrUnavailable
	case fault.Err != nil:
		err = fault.Err
	case fault.Stuck && !transfers:
		err = s.hang(ctx)
	default:
		return fault, nil
	}
	return fault, fmt.Errorf("%s %s: %w", r.Op, r.Key, err)
}

// writeLocked applies a change now or late, and returns what the client learns of it.
func (b *bucket) writeLocked(fault Fault, apply func() error) error {
	if fault.ArriveLate {
		b.late = append(b.late, func() { _ = apply() }) // nobody waits for the answer any more
		return errResponseLost
	}
	err := apply()
	if fault.LoseResponse {
		return errResponseLost
	}
	return err
}

func (s *Store) hang(ctx context.Context) error {
	for ctx.Err() == nil {
		s.loops.Sleep(ctx, loop.Forever, nil)
	}
	return ctx.Err()
}

func (c *Counts) add(op objectstore.Op) {
	switch op {
	case objectstore.OpPut:
		c.Puts++
	case objectstore.OpGet:
		c.Gets++
	case objectstore.OpHead:
		c.Heads++
	case objectstore.OpList:
		c.Lists++
	case objectstore.OpDelete:
		c.Deletes++
	}
}
