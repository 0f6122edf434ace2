package assignor

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Simple assigns the partitions of a share group. It is Uniform, except that a member without a partition of its own shares
// one of those with the fewest members. It prefers the one that it had.
func Simple(g *Group) [][]model.PartitionID {
	out, sharers := Uniform(g), map[model.PartitionID]int{}
	// Members that must move go first, so that they take the places that others need not move to.
	for _, pass := range []struct{ stay, newcomers bool }{{stay: true}, {newcomers: true}, {}} {
		for i, m := range g.Members {
			if len(out[i]) > 0 || pass.newcomers && len(m.Previous) > 0 {
				continue
			}
			choices := partitionsOf(g.Subscriptions[m.Subscription])
			if len(choices) == 0 {
				continue
			}
			best := slices.MinFunc(choices, func(a, b model.PartitionID) int { return sharers[a] - sharers[b] })
			limit := sharers[best] + 1
			if pass.stay {
				limit = len(g.Members)/len(choices) - 1 // An even spread gives every partition this many.
			}
			if k := slices.IndexFunc(m.Previous, func(p model.PartitionID) bool { return sharers[p] < limit && slices.Contains(choices, p) }); k >= 0 {
				best = m.Previous[k]
			} else if pass.stay {
				continue
			}
			out[i] = []model.PartitionID{best}
			sharers[best]++
		}
	}
	return out
}

func partitionsOf(topics []Topic) (out []model.PartitionID) {
	for _, t := range topics {
		for i := range t.Partitions {
			out = append(out, model.PartitionID{Topic: t.ID, Partition: i})
		}
	}
	return out
}
