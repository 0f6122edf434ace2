package erasedapi

import "github.com/kbroker/kbroker/internal/base/operation"

// Compare asks whether the copies of some partitions have the same records wherever one of them may have been compacted. A broker
// answers for the partitions that it leads. It needs READ on the topic.
const Compare operation.Name[Comparison, map[int32]Equality] = "compare"

// Comparison selects partitions.
type Comparison struct {
	Topic
	// From has the lowest offset of each partition that was searched or is to be erased. Copies that were compacted only below it
	// are not read.
	From map[int32]int64 `json:"from"`
	// EveryReplica demands an answer from all replicas. Otherwise an absent one counts only if the others know of a compaction.
	EveryReplica bool `json:"everyReplica,omitempty"`
}

// Outcome is the result of a comparison.
type Outcome string

// The outcomes.
const (
	Equal     Outcome = "equal"
	Different Outcome = "different"
	// Unfinished means that the next request continues the comparison.
	Unfinished Outcome = "unfinished"
	// Unavailable means that a copy cannot be read at present.
	Unavailable Outcome = "unavailable"
)

// Equality is the answer for one partition. It has a cause and a remedy unless the outcome is Equal.
type Equality struct {
	Outcome Outcome `json:"outcome"`
	Cause   string  `json:"cause,omitempty"`
	Remedy  string  `json:"remedy,omitempty"`
}

// String returns the cause and the remedy in one line.
func (e Equality) String() string { return e.Cause + "; " + e.Remedy }
