package server

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/semaphore"

	"github.com/kbroker/kbroker/internal/loop"
)

// These constants bound the large frames of a server's connections together (S11).
const (
	// largeFrame is the size above which a frame counts. Smaller ones never wait, so heartbeats and most producers go on.
	largeFrame = 2 << 20
	// Produce has a budget of its own, because it holds its frame until the requests of followers have been served.
	largeProduceBytes = 512 << 20
	largeOtherBytes   = 128 << 20
	// stallTimeout is how long a large frame may hold memory unserved while others wait. It is the default request
	// timeout of Java clients.
	stallTimeout = 30 * time.Second
)

var errStalled = fmt.Errorf("a large request was incomplete or held up for %v while others waited for its memory (queued.max.request.bytes)", stallTimeout)

// budgetFor returns the budget that a frame counts against, or nil. queued.max.request.bytes replaces the built-in budgets.
func (s *Server) budgetFor(h frameHead) *budget {
	switch {
	case s.budget != nil || h.size <= largeFrame:
		return s.budget
	case h.key == int16(kmsg.Produce):
		return s.largeProduce
	default:
		return s.largeOther
	}
}

// watchStall closes the connection if others wait for b after stallTimeout, until stop is called. Otherwise a few peers that
// vanish in the middle of a frame would block all large requests.
func (c *conn) watchStall(b *budget) (stop func()) {
	ctx, cancel := context.WithCancel(c.alive)
	c.s.group.Go(func() {
		for pause := stallTimeout; loop.Sleep(ctx, pause, nil); pause = limitRecheck {
			if b.waiters.Load() > 0 {
				c.close(errStalled)
			}
		}
	})
	return cancel
}

// budget bounds the bytes of frames that are in memory. A nil budget has no bound.
type budget struct {
	size    int64
	sem     *semaphore.Weighted
	waiters atomic.Int32
}

func newBudget(size int64) *budget {
	if size <= 0 {
		return nil
	}
	return &budget{size: size, sem: semaphore.NewWeighted(size)}
}

// cost caps a frame's share at the whole budget, so that an oversized frame waits until it is alone.
func (b *budget) cost(n int) int64 { return min(int64(n), b.size) }

// acquire waits until there is room for a frame of n bytes.
func (b *budget) acquire(ctx context.Context, n int) error {
	if b == nil || b.sem.TryAcquire(b.cost(n)) {
		return nil
	}
	b.waiters.Add(1)
	defer b.waiters.Add(-1)
	return b.sem.Acquire(ctx, b.cost(n))
}

// release undoes acquire.
func (b *budget) release(n int) {
	if b != nil {
		b.sem.Release(b.cost(n))
	}
}
