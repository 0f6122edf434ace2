package metadata

import "slices"

// Images are immutable (metadata.M1), so equal values can share their memory.

// share replaces a list by another one that is equal.
func share[T comparable](list *[]T, other []T) {
	if slices.Equal(*list, other) {
		*list = other
	}
}

// recentPartitions holds the last states that a batch has made. A cluster of few brokers has few different ones, and a broker's
// death changes most of its partitions in the same few ways.
type recentPartitions struct {
	states [16]*Partition
	next   int
}

// intern returns a recent state that equals p, or else a copy of p.
func (r *recentPartitions) intern(p *Partition) *Partition {
	for _, other := range &r.states {
		if other != nil && other.equal(p) {
			return other
		}
	}
	fresh := new(*p)
	r.states[r.next], r.next = fresh, (r.next+1)%len(r.states)
	return fresh
}

func (p *Partition) equal(o *Partition) bool {
	return p.Leader == o.Leader && p.LeaderEpoch == o.LeaderEpoch && p.PartitionEpoch == o.PartitionEpoch && p.Recovering == o.Recovering &&
		slices.Equal(p.Replicas, o.Replicas) && slices.Equal(p.ISR, o.ISR) && slices.Equal(p.Adding, o.Adding) && slices.Equal(p.Removing, o.Removing) &&
		slices.Equal(p.ELR, o.ELR) && slices.Equal(p.LastKnownELR, o.LastKnownELR) && p.FormerISR.Equal(o.FormerISR) &&
		slices.Equal(p.Directories, o.Directories) && slices.Equal(p.Incarnations, o.Incarnations) && p.Integrity.Equal(o.Integrity)
}
