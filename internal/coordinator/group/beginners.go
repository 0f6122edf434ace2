package group

import (
	"time"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/metadata"
)

// memberCheckInterval is how soon a hold ends after a group without offsets has committed or lost its members.
const memberCheckInterval = 2 * time.Second

// Active implements readers.Members. A share group holds from its start offset, which it has before it reads.
func (s *shard) Active(yield func(string) bool) {
	for _, k := range []kind.Groups{s.classic, s.consumer, s.streams} {
		for id, g := range k.All() {
			if !g.IsEmpty() && !yield(id) {
				return
			}
		}
	}
}

// Uncommitted implements readers.Members. It goes by the subscription, which precedes the assignment and lasts through rebalances.
func (s *shard) Uncommitted(group string, topic *metadata.Topic) []int32 {
	if g := s.find(group); g == nil || g.IsEmpty() || !g.Subscribes(topic.Name) {
		return nil
	}
	return s.offsets.Uncommitted(group, topic)
}

// WatchMembers implements readers.Members.
func (s *shard) WatchMembers(now time.Time) {
	if !s.checksMembers {
		s.checksMembers = true
		s.env.Timers.Set(&s.memberCheck, now.Add(memberCheckInterval))
	}
}

func (s *shard) checkMembers(now time.Time) coordinator.Result {
	s.checksMembers = false
	s.Tracker().CheckMembers(now)
	return coordinator.ReadOnly()
}
