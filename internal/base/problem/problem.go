package problem

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/model"
)

// List holds the sources of a node's problems. It is safe for concurrent use.
type List struct {
	mu   sync.Mutex
	list []func() []model.Problem
}

// Add registers a source. A source must answer from memory, because health is asked most when a disk hangs.
func (s *List) Add(source func() []model.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, source)
}

// Problems returns what the sources report now, in the order of their registration.
func (s *List) Problems() (problems []model.Problem) {
	s.mu.Lock()
	sources := slices.Clone(s.list)
	s.mu.Unlock()
	for _, source := range sources {
		problems = append(problems, source()...)
	}
	return problems
}

// Obstacle says what the start of a node is waiting for. It is safe for concurrent use.
type Obstacle struct{ why atomic.Pointer[func() string] }

// Set installs a function that gives the reason, or an empty string. It must be safe for concurrent use.
func (o *Obstacle) Set(why func() string) (restore func()) {
	previous := o.why.Swap(&why)
	return func() { o.why.Store(previous) }
}

// Reason returns an empty string if nothing is known to be in the way.
func (o *Obstacle) Reason() string {
	if why := o.why.Load(); why != nil {
		return (*why)()
	}
	return ""
}
