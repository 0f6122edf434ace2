package registration

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// blockPatience is how long clients wait for a new block of ids, from the time at which it was asked for. Kafka lets none wait, so each
// client knows to try again, and may pick a broker that has ids left. A working controller answers sooner, which saves them that.
const blockPatience = 500 * time.Millisecond

// producerIDs is the block of ids that the controller has allocated to this process (registration.G4).
type producerIDs struct {
	// wanted is woken when fetching has been set.
	wanted loop.Hint
	mu     struct {
		sync.Mutex
		next, end int64 // [next, end) is ours
		fetching  *blockFetch
	}
}

// blockFetch is one request for a block. err is set before done is closed.
type blockFetch struct {
	began time.Time
	done  chan struct{}
	err   error
}

// take returns an id, or else the request for the next block.
func (p *producerIDs) take() (int64, *blockFetch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.next < p.mu.end {
		p.mu.next++
		return p.mu.next - 1, nil
	}
	if p.mu.fetching == nil {
		p.mu.fetching = &blockFetch{began: time.Now(), done: make(chan struct{})}
		p.wanted.Wake()
	}
	return 0, p.mu.fetching
}

// NextProducerID returns an unused producer id. It may wait briefly for the controller. It fails with COORDINATOR_LOAD_IN_PROGRESS,
// which every client retries.
func (c *Client) NextProducerID(ctx context.Context) (int64, error) {
	for {
		id, fetch := c.producerIDs.take()
		if fetch == nil {
			return id, nil
		}
		if left := blockPatience - time.Since(fetch.began); left > 0 {
			c.o.Loops.Sleep(ctx, left, fetch.done)
		}
		if !loop.Closed(fetch.done) {
			return 0, fmt.Errorf("the controller has not answered the request for producer ids yet: %w", kerr.CoordinatorLoadInProgress)
		}
		if fetch.err != nil {
			return 0, fetch.err
		}
	}
}

// producerIDsLoop fetches the blocks, so that a request goes on when its clients have been sent away.
func (c *Client) producerIDsLoop(ctx context.Context) {
	p := &c.producerIDs
	for c.o.Loops.Sleep(ctx, loop.Forever, p.wanted) {
		start, n, err := c.producerIDBlock(ctx)
		p.mu.Lock()
		fetch := p.mu.fetching
		p.mu.next, p.mu.end, p.mu.fetching = start, start+n, nil
		p.mu.Unlock()
		fetch.err = err
		close(fetch.done)
	}
}

func (c *Client) producerIDBlock(ctx context.Context) (start, n int64, err error) {
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID, req.BrokerEpoch = c.o.NodeID, c.Epoch()
	r, err := ask[*kmsg.AllocateProducerIDsResponse](ctx, c, req)
	if err != nil {
		return 0, 0, fmt.Errorf("no producer ids from the controller: %w: %w", kerr.CoordinatorLoadInProgress, err)
	}
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return 0, 0, fmt.Errorf("the controller refuses producer ids: %w: %w", kerr.CoordinatorLoadInProgress, err)
	}
	return r.ProducerIDStart, int64(r.ProducerIDLen), nil
}
