package coord

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// GroupRules decides which tombstones stay for consumer groups, and which groups have missed some. Use the zero value.
type GroupRules struct{}

// NoHold is the position of a group that holds nothing.
const NoHold int64 = math.MaxInt64

// Matches reports whether a list of names and prefixes, which end in '*', covers a group.
func Matches(patterns []string, group string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, isPrefix := strings.CutSuffix(pattern, "*")
		return isPrefix && strings.HasPrefix(group, prefix) || pattern == group
	})
}

// Position returns the offset from which a stored offset holds tombstones, or NoHold. A negative offset is none. One that
// is pending in a transaction counts beside the committed one, because the group may resume from either (G5).
func (g GroupRules) Position(offset int64, pending bool) int64 {
	if offset < 0 { // mutant: G5
		return NoHold
	}
	return offset
}

// Released returns how far a release applies to a log (G8). epochEnd is where the log's first record of a later leader
// epoch than the release's lies, or negative if it has none.
func (g GroupRules) Released(below, epochEnd int64) int64 {
	if epochEnd >= 0 { // mutant: G8
		return min(below, epochEnd)
	}
	return below
}

// Within lowers the replicas' limits to what is released (G1). Markers are no concern of groups.
func (g GroupRules) Within(l Limits, released int64) Limits {
	l.TombstonesBelow = min(l.TombstonesBelow, released) // mutant: G1
	return l
}

// Release is a leader's decision that the tombstones below an offset may be removed.
type Release struct {
	Below       int64
	LeaderEpoch int32
	// Basis stands for the configs and the number of coordinators that the leader knew.
	Basis uint64
}

// Admit is the controller's check of a proposed release. current has the recorded offset and the epoch that wrote it,
// and the cluster's present basis. leaderEpoch is the partition's.
func (g GroupRules) Admit(proposed, current Release, leaderEpoch int32) error {
	switch {
	case proposed.LeaderEpoch != leaderEpoch: // mutant: G7
		return fmt.Errorf("leader epoch %d, the partition is in %d: %w", proposed.LeaderEpoch, leaderEpoch, kerr.FencedLeaderEpoch)
	case proposed.LeaderEpoch == current.LeaderEpoch && proposed.Below < current.Below: // mutant: G7
		return fmt.Errorf("offset %d is released already: %w", current.Below, kerr.InvalidUpdateVersion)
	case proposed.Basis != current.Basis: // mutant: G6
		return fmt.Errorf("the groups to wait for have changed: %w", kerr.InvalidUpdateVersion)
	}
	return nil
}

// Inquiry collects the coordinators' answers to one question of a leader.
type Inquiry struct {
	question   int64
	lowest     int64
	unanswered int
	generation uint64
}

// Question returns the offset to ask about.
func (q *Inquiry) Question() int64 { return q.question }

// Answer records the lowest position of the held groups at one coordinator. Each may answer once.
func (q *Inquiry) Answer(position int64) {
	q.lowest = min(q.lowest, position)
	q.unanswered--
}

// Hold is a leader's memory of the groups that it waits for in one partition. It is not safe for concurrent use.
type Hold struct {
	// generation counts the events that outdate an answer.
	generation uint64
	blocked    bool
}

// Blocked reports whether another question would get the same answer as the last.
func (h *Hold) Blocked() bool { return h.blocked }

// Outdate records that a group has moved, or that a coordinator, the leader or the config has changed (G9).
func (h *Hold) Outdate() {
	h.generation, h.blocked = h.generation+1, false // mutant: G9
}

// Ask begins an inquiry about the tombstones below an offset. compacted is how far all replicas have compacted (G3).
func (h *Hold) Ask(below, compacted int64, coordinators int) *Inquiry {
	below = min(below, compacted) // mutant: G3
	return &Inquiry{question: below, lowest: below, unanswered: coordinators, generation: h.generation}
}

// Conclude returns the offset below which no held group needs a tombstone. It returns false unless every coordinator
// has answered (G2).
func (h *Hold) Conclude(q *Inquiry) (below int64, ok bool) {
	if q.unanswered > 0 { // mutant: G2
		return 0, false
	}
	h.blocked = q.lowest < q.question && q.generation == h.generation
	return q.lowest, true
}
