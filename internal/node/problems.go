package node

import (
	"slices"
	"sync"

	"github.com/kbroker/kbroker/internal/model"
)

// problemSources are the components that can tell `kbroker health` what is wrong with them.
type problemSources struct {
	mu   sync.Mutex
	list []func() []model.Problem
}

// add registers a source. A source must answer from memory, because health is asked most when a disk hangs.
func (s *problemSources) add(source func() []model.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, source)
}

// Problems returns what the sources report now, in the order of their registration.
func (s *problemSources) Problems() (problems []model.Problem) {
	s.mu.Lock()
	sources := slices.Clone(s.list)
	s.mu.Unlock()
	for _, source := range sources {
		problems = append(problems, source()...)
	}
	return problems
}
