package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/tier/reader"
)

// awaitOffsets repeats the lookups that wait for tiered storage, each when its replica has news. They all run at the same time.
func (b *Broker) awaitOffsets(ctx context.Context, req *ListOffsetsRequest, out []ListedOffset) {
	var waiting []int
	for i := range out {
		if errors.Is(out[i].Err, reader.ErrPending) {
			waiting = append(waiting, i)
		}
	}
	if len(waiting) == 0 {
		return
	}
	timeout := cmp.Or(max(req.Timeout, 0), b.Config().Tier.ListOffsetsTimeout)
	arrived, deadline, stale := loop.NewHint(), time.Now().Add(timeout), make([]atomic.Bool, len(out))
	for _, i := range waiting {
		notify := func() {
			stale[i].Store(true)
			arrived.Wake()
		}
		if r, err := b.lookup(TopicRef{Name: req.Partitions[i].Topic}, req.Partitions[i].Partition); err == nil {
			defer r.Observe(notify)()
		}
		notify() // The arrival may have come first.
	}
	for len(waiting) > 0 && b.loops.Sleep(ctx, time.Until(deadline), arrived) && time.Now().Before(deadline) {
		waiting = slices.DeleteFunc(waiting, func(i int) bool {
			if stale[i].Swap(false) {
				out[i] = b.listOffset(req, &req.Partitions[i])
			}
			return !errors.Is(out[i].Err, reader.ErrPending)
		})
	}
	for _, i := range waiting {
		out[i].Err = fmt.Errorf("tiered storage has not answered within %v: %w", timeout, kerr.RequestTimedOut)
	}
}
