package statebudget

import (
	"math"
	"sync/atomic"
)

// Budget is the memory for all kinds of state together. It is safe for concurrent use, and takes no lock. A nil Budget limits nothing.
type Budget struct {
	bytes int64
	// last begins the list of all shares.
	last atomic.Pointer[Share]
}

// New returns the Budget of a process with a limit for Go's collector, or nil if that is math.MaxInt64. A quarter of the limit is left
// for requests, caches and garbage.
func New(memoryLimit int64) *Budget {
	if memoryLimit == math.MaxInt64 {
		return nil
	}
	return &Budget{bytes: memoryLimit / 4 * 3}
}

// Share is the part of one kind of state. A nil Share counts nothing, and leaves the kind its own limit.
type Share struct {
	budget    *Budget
	previous  *Share
	unitBytes float64
	units     func() int64
	// limit is the last result in bytes. Any value keeps the sum within the budget.
	limit atomic.Int64
}

// Share adds a kind of state, and must not be called concurrently with itself. setting is the value of the kind's property, unitBytes
// the memory of one unit, and units counts them without a lock. It returns nil if the property is set, because an operator who sets a
// limit must get exactly that one.
func (b *Budget) Share(setting int64, unitBytes float64, units func() int64) *Share {
	if b == nil || setting > 0 {
		return nil
	}
	s := &Share{budget: b, previous: b.last.Load(), unitBytes: unitBytes, units: units}
	s.limit.Store(b.bytes)
	b.last.Store(s)
	return s
}

// Limit returns how many units the kind may have now, given its own limit. That is at least 1, because 0 means no limit to many readers.
func (s *Share) Limit(own int64) int64 {
	if s == nil {
		return own
	}
	last, free := s.limit.Load(), s.budget.bytes
	for kind := s.budget.last.Load(); kind != nil; kind = kind.previous {
		free -= kind.bytes()
	}
	used := s.bytes()
	limit := max((used+free)/8*7, min(last, used+max(free, 0)/4))
	s.limit.CompareAndSwap(last, limit)
	return min(own, max(1, int64(float64(limit)/s.unitBytes)))
}

// Loaded must be called when state of the kind has been loaded from a log. That looks like growth, but no client has caused it.
func (s *Share) Loaded() {
	if s != nil {
		s.limit.Store(s.budget.bytes)
	}
}

func (s *Share) bytes() int64 { return int64(float64(s.units()) * s.unitBytes) }
