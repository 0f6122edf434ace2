package registration

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// producerIDs is the block of ids that the controller has allocated to this process (registration.G4).
type producerIDs struct {
	mu struct {
		sync.Mutex
		next, end int64 // [next, end) is ours
		fetching  chan struct{}
	}
}

// NextProducerID returns an unused producer id. It may have to wait for the controller, at most until ctx ends. It fails with
// COORDINATOR_LOAD_IN_PROGRESS, which every client retries.
func (c *Client) NextProducerID(ctx context.Context) (int64, error) {
	p := &c.producerIDs
	for {
		p.mu.Lock()
		if p.mu.next < p.mu.end {
			id := p.mu.next
			p.mu.next++
			p.mu.Unlock()
			return id, nil
		}
		if wait := p.mu.fetching; wait != nil {
			p.mu.Unlock()
			if c.o.Loops.Await(ctx, wait) != nil {
				return 0, fmt.Errorf("no producer id in time: %w", kerr.CoordinatorLoadInProgress)
			}
			continue // another caller has fetched a block, or failed to
		}
		done := make(chan struct{})
		p.mu.fetching = done
		p.mu.Unlock()
		start, n, err := c.producerIDBlock(ctx)
		p.mu.Lock()
		if err == nil {
			p.mu.next, p.mu.end = start, start+n
		}
		p.mu.fetching = nil
		p.mu.Unlock()
		close(done)
		if err != nil {
			return 0, err
		}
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
