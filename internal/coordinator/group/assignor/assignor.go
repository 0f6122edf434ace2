package assignor

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Topic is a topic that exists.
type Topic struct {
	ID         model.UUID
	Partitions int32
}

// Member is a member of a Group.
type Member struct {
	// Subscription is an index into Group.Subscriptions.
	Subscription int
	// Previous is the member's last target. It may hold partitions that are gone, unsubscribed or also in another target.
	Previous []model.PartitionID
}

// Group is the input of an assignor.
type Group struct {
	// Subscriptions lists the distinct subscriptions. Each has at least one member and no topic twice.
	Subscriptions [][]Topic
	// Members must come in an order that survives restarts. It decides the ranges and breaks ties.
	Members []Member
}

// pool is a set of topics that have the same subscribers. Its partitions are interchangeable, so the work grows with the
// number of pools, not of topics. A group with equal subscriptions has one pool.
type pool struct {
	topics     []Topic
	partitions int
	members    []int // indexes into Group.Members, ascending
}

func (g *Group) pools() (pools []*pool) {
	membersOf := make([][]int, len(g.Subscriptions))
	for i, m := range g.Members {
		membersOf[m.Subscription] = append(membersOf[m.Subscription], i)
	}
	var topics []Topic
	subscriptionsOf := map[Topic][]int{}
	for i, subscription := range g.Subscriptions {
		for _, t := range subscription {
			if subscriptionsOf[t] == nil {
				topics = append(topics, t)
			}
			subscriptionsOf[t] = append(subscriptionsOf[t], i)
		}
	}
	slices.SortStableFunc(topics, func(a, b Topic) int { return slices.Compare(subscriptionsOf[a], subscriptionsOf[b]) })
	var p *pool
	for _, t := range topics {
		if p == nil || !slices.Equal(subscriptionsOf[t], subscriptionsOf[p.topics[0]]) {
			p = &pool{}
			for _, s := range subscriptionsOf[t] {
				p.members = append(p.members, membersOf[s]...)
			}
			slices.Sort(p.members)
			pools = append(pools, p)
		}
		p.topics, p.partitions = append(p.topics, t), p.partitions+int(t.Partitions)
	}
	return pools
}

// Range gives each subscriber of a topic a contiguous range of its partitions. The first members get the remainder (assignor.A4).
// The result has one list for each member.
func Range(g *Group) [][]model.PartitionID {
	out := make([][]model.PartitionID, len(g.Members))
	for _, p := range g.pools() {
		n := int32(len(p.members))
		for _, t := range p.topics {
			for i, next := int32(0), int32(0); next < t.Partitions; i++ {
				for end := (i+1)*(t.Partitions/n) + min(i+1, t.Partitions%n); next < end; next++ {
					out[p.members[i]] = append(out[p.members[i]], model.PartitionID{Topic: t.ID, Partition: next})
				}
			}
		}
	}
	return out
}
