package dataloss

import (
	"fmt"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Kind is the cause of a loss. Its values are stored, and are the labels of a metric.
type Kind string

// The kinds of events.
const (
	// UncleanElection is an election without a replica that may hold more. An operator has allowed it or asked for it.
	UncleanElection Kind = "unclean_election"
	// EmptyLeader is an unclean election of a replica that holds nothing.
	EmptyLeader Kind = "empty_leader"
	// IncompleteLeader is an election of the most complete log, when a log is gone or all logs lack committed records.
	IncompleteLeader Kind = "incomplete_leader"
	// Truncation is a follower's removal of records below its high watermark.
	Truncation Kind = "truncation"
	// GivenUp is the removal of damaged records that no replica has. An operator has asked for it.
	GivenUp Kind = "given_up"
	// MissingFiles means that the only replica has lost segments while its broker was stopped.
	MissingFiles Kind = "missing_files"
	// DamagedJournal means that the last records of the most complete replica may have been in a damaged part of its journal.
	DamagedJournal Kind = "damaged_journal"
)

// Kinds lists all kinds.
var Kinds = []Kind{UncleanElection, EmptyLeader, IncompleteLeader, Truncation, GivenUp, MissingFiles, DamagedJournal}

// summary says what has happened.
func (k Kind) summary() string {
	switch k {
	case UncleanElection:
		return "an unclean election may have lost acknowledged records"
	case EmptyLeader:
		return "an unclean election made an empty log the leader, so all earlier records are lost"
	case IncompleteLeader:
		return "the most complete log that is left became the leader, and acknowledged records may be missing from it"
	case Truncation:
		return "a follower removed committed records that its new leader does not have"
	case GivenUp:
		return "damaged records that no replica has were given up"
	case DamagedJournal:
		return "the journal of the most complete replica was damaged or deleted, so a power failure may have taken its last records, " +
			"or the outcome of a transaction"
	case MissingFiles:
		return "the only replica has lost segments while its broker was stopped"
	}
	return "records may be lost"
}

// Event is a loss in one partition.
type Event struct {
	Kind      Kind   `json:"-"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Broker is the new leader, or the replica that has removed the records.
	Broker int32 `json:"broker"`
	// From is the first offset that may be lost, or model.NoOffset if the broker has not told where its log ends.
	From int64 `json:"from"`
	// Committed is the end of the offsets that are known to have been committed. Those from From up to it are certainly lost.
	Committed int64 `json:"committed"`
	// Compacted is set if the broker's log lacks earlier records in favor of the lost ones.
	Compacted bool `json:"compacted,omitempty"`
}

// String names the partition and the offsets.
func (e Event) String() string {
	where := fmt.Sprintf("%s-%d on broker %d", e.Topic, e.Partition, e.Broker)
	switch {
	case e.From == model.NoOffset:
		return where + " (offsets unknown)"
	case e.Compacted:
		return fmt.Sprintf("%s (offsets from %d on, and earlier values of their keys, which the other replicas' strays may have)", where, e.From)
	case e.Committed <= e.From:
		return fmt.Sprintf("%s (offsets from %d on)", where, e.From)
	case e.Kind == Truncation || e.Kind == GivenUp || e.Kind == MissingFiles:
		return fmt.Sprintf("%s (offsets %d to %d)", where, e.From, e.Committed-1)
	}
	return fmt.Sprintf("%s (offsets %d to at least %d)", where, e.From, e.Committed-1)
}
