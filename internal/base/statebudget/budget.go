package statebudget

import (
	"math"
	"sync/atomic"
)

// Budget is the memory for all kinds of state together. It is safe for concurrent use, and takes no lock. A nil Budget limits nothing.
type Budget struct {
	bytes int64
	used  atomic.Int64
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
	unitBytes int64
	used      atomic.Int64
}

// Share adds a kind of state. setting is the value of its property, and unitBytes the memory that one unit of it takes. It returns
// nil if the property is set, because an operator who sets a limit must get exactly that one.
func (b *Budget) Share(setting, unitBytes int64) *Share {
	if b == nil || setting > 0 {
		return nil
	}
	return &Share{budget: b, unitBytes: unitBytes}
}

// Add counts more units, or fewer if the number is negative.
func (s *Share) Add(units int64) {
	if s != nil {
		s.used.Add(units * s.unitBytes)
		s.budget.used.Add(units * s.unitBytes)
	}
}

// Limit returns how many units the kind may have now, given its own limit. That is at least 1, because 0 means no limit to many readers.
func (s *Share) Limit(own int64) int64 {
	if s == nil {
		return own
	}
	left := s.budget.bytes - (s.budget.used.Load() - s.used.Load())
	return min(own, max(1, left/4*3/s.unitBytes))
}
