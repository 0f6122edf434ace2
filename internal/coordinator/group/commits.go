package group

import (
	"context"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
)

// AllCommits returns the offsets of the groups that this broker coordinates, for monitoring. It skips the partitions that are
// loading or do not answer before ctx ends.
func (c *Coordinator) AllCommits(ctx context.Context) []offsets.TopicCommits {
	read := func(s *shard, _ time.Time) []offsets.TopicCommits {
		commits := s.offsets.AllCommits()
		for i, c := range commits {
			g := s.find(c.Group)
			commits[i].Subscribed = g != nil && !g.IsEmpty() && g.Subscribes(c.Topic)
		}
		return commits
	}
	found, _ := coordinator.PeekAll(ctx, c.rt, read) // the lag of the other groups is still worth showing
	return slices.Concat(found...)
}
