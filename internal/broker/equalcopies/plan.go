package equalcopies

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/metadata/erasedapi"
)

// Copy describes the disk of a replica, or the tier of a partition.
type Copy struct {
	Broker int32 `json:"broker"`
	Tier   bool  `json:"tier,omitempty"`
	// The copy holds the offsets from Start to End.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// CompactedBelow is how far this copy is known to be compacted. GapsBelow also covers what it has copied from a compacted log,
	// and what Apache Kafka or a mirror has written.
	CompactedBelow int64 `json:"compactedBelow,omitempty"`
	GapsBelow      int64 `json:"gapsBelow,omitempty"`
	// Compacts is set while the topic's cleanup.policy includes compact on this broker.
	Compacts bool `json:"compacts,omitempty"`
	// Version changes when records come or go other than by appends, retention or erasure (equalcopies.C2).
	Version int64 `json:"version"`
}

func (c Copy) String() string {
	if c.Tier {
		return "the tier"
	}
	return fmt.Sprintf("broker %d", c.Broker)
}

// survey is what a leader has learned about the copies of one partition.
type survey struct {
	logStart, logEnd int64
	// copies are those that can be compared. The first is the leader's disk.
	copies []Copy
	// compactedBelow is the highest offset that the metadata or any replica knows to be compacted.
	compactedBelow int64
	// absent is why a replica cannot be compared now, and kafka is the same for a broker of Apache Kafka, which cannot do it at all.
	absent, kafka error
}

// pair is two copies, and the offsets at which they must be equal.
type pair struct {
	a, b        Copy
	from, below int64
}

// bound returns the offset from which no copy has been compacted, and no record has displaced an older one.
func (s *survey) bound() int64 {
	bound := s.compactedBelow
	for _, c := range s.copies {
		bound = max(bound, c.GapsBelow)
	}
	return min(bound, s.logEnd)
}

// plan returns what has to be compared before the offsets from one on can be trusted, or why that is not possible now.
func (s *survey) plan(from int64, everyReplica bool) ([]pair, *erasedapi.Equality) {
	missing := cmp.Or(s.absent, s.kafka)
	switch {
	case missing != nil && s.compactedBelow > s.logStart: // The missing replica may have compacted further than all others.
		return nil, unavailable(missing)
	case s.absent != nil && everyReplica:
		return nil, unavailable(s.absent)
	case slices.ContainsFunc(s.copies, func(c Copy) bool { return c.Compacts != s.copies[0].Compacts }):
		return nil, policyIsChanging()
	case max(from, s.logStart) >= s.bound():
		return nil, nil
	}
	// A record may have displaced any older one, so the comparison begins at the log start. Each disk is compared with the leader's,
	// and with the tier, which has whatever the leader's disk has dropped.
	var pairs []pair
	for i, a := range s.copies {
		for _, b := range s.copies[i+1:] {
			p := pair{a: a, b: b, from: max(s.logStart, a.Start, b.Start), below: min(s.bound(), a.End, b.End)}
			if p.from < p.below && (i == 0 || a.Tier || b.Tier) {
				pairs = append(pairs, p)
			}
		}
	}
	return pairs, nil
}
