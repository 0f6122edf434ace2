package tierapi

import (
	"fmt"

	"github.com/kbroker/kbroker/internal/base/operation"
)

// The steps of a takeover, in their order.
const (
	// InspectStanding asks the leader of a partition how its log and the tier stand to each other.
	InspectStanding operation.Name[Partition, Standing] = "inspect-standing"
	// BeginTakeover makes sure that the other clusters have stopped, and then lets a copy write to the store.
	BeginTakeover operation.Name[Takeover, struct{}] = "begin-takeover"
	// TakePartition has the leader of a partition take its tier over. It returns the standing before that.
	TakePartition operation.Name[TakeArguments, Standing] = "take-partition"
	// EndTakeover tells the other clusters. If no partition is left, a copy becomes an ordinary cluster.
	EndTakeover operation.Name[Takeover, TakeoverEnd] = "end-takeover"
)

// Keep says whose records stay in a partition if its log and its tier have different ones at the same offsets.
type Keep string

// Without either, such a partition is not taken over.
const (
	KeepLog  Keep = "log"
	KeepTier Keep = "tier"
)

// MaxWatched bounds the manifests that are watched for signs of life.
const MaxWatched = 20

// Takeover describes one run of kbroker tier take-over.
type Takeover struct {
	// Owners are the clusters that lose partitions.
	Owners []string `json:"owners"`
	// Claimed has up to MaxWatched partitions whose Standing is ClaimedByCopy.
	Claimed []Partition `json:"claimed,omitempty"`
	// Force goes on without looking for signs of life.
	Force  bool `json:"force"`
	DryRun bool `json:"dryRun"`
}

// TakeoverEnd describes the whole cluster, whichever topics the client has taken over.
type TakeoverEnd struct {
	// Left describes a tier that still needs the operator, and that the client may not know of.
	Left string `json:"left,omitempty"`
}

// TakeArguments name a partition to take over.
type TakeArguments struct {
	Partition
	Keep Keep `json:"keep"`
}

// Standing compares the log of a leader with the tier.
type Standing struct {
	// Needed is false if the tier is the leader's already.
	Needed bool `json:"needed"`
	// Owner is the backup id of the other cluster that has the tier, if there is one.
	Owner   string `json:"owner,omitempty"`
	LogEnd  int64  `json:"logEndOffset"`
	TierEnd int64  `json:"tierEndOffset"`
	// ClaimedByCopy is set if a cluster that release 0.3.0 has recovered has the tier. It uses the backup id of this one.
	ClaimedByCopy bool `json:"claimedByCopy,omitempty"`
	// Rebuilt is set if the manifest is lost, damaged or outdated, so that the objects decide. Holes counts the ranges that none has.
	Rebuilt bool `json:"rebuilt,omitempty"`
	Holes   int  `json:"holes,omitempty"`
	// Conflict says where the two differ, if they do. LogCannotStay then says why KeepLog is impossible, if it is.
	Conflict      string `json:"conflict,omitempty"`
	LogCannotStay string `json:"logCannotStay,omitempty"`
}

// Refusal returns an error if the partition cannot be taken over with that choice. It names it as the command line does.
func (s *Standing) Refusal(keep Keep) error {
	switch {
	case s.Conflict == "", keep == KeepTier, keep == KeepLog && s.LogCannotStay == "":
		return nil
	case s.LogCannotStay != "":
		return fmt.Errorf("%s. --keep log is impossible, because %s; --keep tier sets the log aside", s.Conflict, s.LogCannotStay)
	}
	return fmt.Errorf("%s. Choose with --keep log or --keep tier; the other records are set aside", s.Conflict)
}
