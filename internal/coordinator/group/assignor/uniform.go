package assignor

import (
	"slices"
	"sort"

	"github.com/kbroker/kbroker/internal/base/model"
)

// maxRounds bounds the passes over all pools. Each pass only improves the balance, so stopping early is safe.
const maxRounds = 64

// share is a pool while Uniform divides it.
type share struct {
	*pool
	// quota is the number of partitions for each of the pool's members.
	quota []int
	// owner maps a partition to the position, among the pool's members, of its previous owner.
	owner map[model.PartitionID]int
}

// Uniform spreads the partitions of all topics as evenly as the subscriptions allow, and moves as few as it can (assignor.A2, assignor.A3).
// It first decides how many partitions of each pool a member gets, then which ones. The result has one list for each member.
func Uniform(g *Group) [][]model.PartitionID {
	shares, load := previousShares(g)
	// Pools with few subscribers leave the least choice, so they go first.
	slices.SortStableFunc(shares, func(a, b *share) int { return len(a.members) - len(b.members) })
	for round, changed := 0, true; changed && round < maxRounds; round++ {
		changed = false
		for _, s := range shares {
			changed = s.level(load) || changed
		}
	}
	out := make([][]model.PartitionID, len(g.Members))
	for _, s := range shares {
		s.distribute(out)
	}
	return out
}

// previousShares starts from the valid part of the previous targets. load counts each member's partitions.
func previousShares(g *Group) (shares []*share, load []int) {
	shareOf, size := map[model.UUID]*share{}, map[model.UUID]int32{}
	for _, p := range g.pools() {
		s := &share{p, make([]int, len(p.members)), make(map[model.PartitionID]int, p.partitions)}
		shares = append(shares, s)
		for _, t := range p.topics {
			shareOf[t.ID], size[t.ID] = s, t.Partitions
		}
	}
	load = make([]int, len(g.Members))
	for i, m := range g.Members {
		for _, p := range m.Previous {
			if p.Partition < 0 || p.Partition >= size[p.Topic] {
				continue
			}
			s := shareOf[p.Topic]
			at, subscribed := slices.BinarySearch(s.members, i)
			if _, taken := s.owner[p]; subscribed && !taken {
				s.owner[p] = at
				s.quota[at]++
				load[i]++
			}
		}
	}
	return shares, load
}

// level divides the pool by water-filling: given the members' loads from other pools, it raises the lowest to a common
// level. It reports whether a quota changed.
func (s *share) level(load []int) bool {
	before := slices.Clone(s.quota)
	for at, m := range s.members {
		load[m] -= s.quota[at]
	}
	needed := func(level int) (n int) {
		for _, m := range s.members {
			n += max(level-load[m], 0)
		}
		return n
	}
	level := sort.Search(load[s.members[0]]+s.partitions, func(l int) bool { return needed(l+1) > s.partitions })
	rest := s.partitions - needed(level)
	for at, m := range s.members {
		s.quota[at] = max(level-load[m], 0)
		load[m] += s.quota[at]
	}
	// The remainder goes first to members that would otherwise lose a partition.
	for _, anyMember := range []bool{false, true} {
		for at, m := range s.members {
			if rest > 0 && load[m] == level && (anyMember || before[at] > s.quota[at]) {
				s.quota[at]++
				load[m]++
				rest--
			}
		}
	}
	return !slices.Equal(before, s.quota)
}

// distribute fills the quotas, previous owners first. It interleaves the topics, so that each is spread over the members.
func (s *share) distribute(out [][]model.PartitionID) {
	give := func(at int, p model.PartitionID) {
		s.quota[at]--
		out[s.members[at]] = append(out[s.members[at]], p)
	}
	var free []model.PartitionID
	for index, topics := int32(0), slices.Clone(s.topics); len(topics) > 0; index++ {
		topics = slices.DeleteFunc(topics, func(t Topic) bool { return t.Partitions <= index })
		for _, t := range topics {
			p := model.PartitionID{Topic: t.ID, Partition: index}
			if at, owned := s.owner[p]; owned && s.quota[at] > 0 {
				give(at, p)
			} else {
				free = append(free, p)
			}
		}
	}
	at := 0
	for _, p := range free {
		for s.quota[at] == 0 {
			at++
		}
		give(at, p)
	}
}
