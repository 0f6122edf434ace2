package sharefetch

import (
	"maps"
	"slices"
	"sync"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// changes collects what has happened to the partitions of a session, so that a waiting fetch looks only at those that
// have changed. It is safe for concurrent use, and its lock is a leaf.
type changes struct {
	wake loop.Hint

	mu  sync.Mutex
	all bool
	// slots are connected, and their logs have changed.
	slots map[*slot]struct{}
}

// logOf records that the log of a slot has changed.
func (c *changes) logOf(sl *slot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.slots == nil {
		c.slots = map[*slot]struct{}{}
	}
	c.slots[sl] = struct{}{}
	c.wake.Wake()
}

// anything records a change after which all partitions must be looked at.
func (c *changes) anything() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = true
	c.wake.Wake()
}

// forget drops the changes of a slot that no longer observes its log.
func (c *changes) forget(sl *slot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.slots, sl)
}

// take returns the changes since the last call. The slots are sorted, so that a simulation is repeatable.
func (c *changes) take() (slots []*slot, all bool) {
	c.mu.Lock()
	changed, all := c.slots, c.all
	c.slots, c.all = nil, false
	c.mu.Unlock()
	return slices.SortedFunc(maps.Keys(changed), func(a, b *slot) int { return comparePartitions(a.id, b.id) }), all
}
