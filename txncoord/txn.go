package txncoord

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// State is the state of a transactional id. The numbers are those of Kafka's records.
type State int8

// The states. Dead and PrepareEpochFence are never written.
const (
	Empty State = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
	Dead
	PrepareEpochFence
)

var stateNames = [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence"}

// String returns Kafka's name of the state.
func (s State) String() string {
	if s < 0 || int(s) >= len(stateNames) {
		return "Unknown"
	}
	return stateNames[s]
}

// stateNamed returns the state of a name; false when there is none.
func stateNamed(name string) (State, bool) {
	i := slices.Index(stateNames[:], name)
	return State(i), i >= 0
}

// decided reports whether the outcome is fixed but its markers are not all written.
func (s State) decided() bool { return s == PrepareCommit || s == PrepareAbort }

// epochBump is the first transaction version in which every transaction has an epoch of its own (KIP-890).
const epochBump = 2

// lastUsableEpoch, 32766, is the highest epoch that a client gets. Only a marker with a higher epoch makes a partition refuse a client, so
// one at 32767 could never be fenced (txncoord.T4).
const lastUsableEpoch = math.MaxInt16 - 1

// nextEpoch stops at the highest epoch.
func nextEpoch(e int16) int16 { return min(e, lastUsableEpoch) + 1 }

// txn is the replicated state of a transactional id. It is replaced as a whole and never changed in place.
type txn struct {
	producer coordinator.Producer
	// previousID is the producer id before the last record, and nextID the one that takes over when the decided transaction is complete.
	// They matter only when the epochs of an id run out. Each may be NoProducerID.
	previousID, nextID int64
	state              State
	timeoutMs          int32
	// partitions are those of the transaction, sorted.
	partitions []model.TopicPartition
	// startedMs is when the transaction began, -1 when there is none; updatedMs when anything was last written.
	startedMs, updatedMs int64
	// version is the transaction version of the client that last changed the transaction.
	version int16
	// lastEpoch is the epoch that the present client may still have, because it has not heard of the newest. It is NoProducerEpoch if the
	// epoch before belongs to a client that must not come back.
	lastEpoch int16
}

// exhausted reports whether the epochs of the producer id are used up.
func (t *txn) exhausted() bool { return t.producer.Epoch >= lastUsableEpoch }

// idleSince reports whether no transaction is in progress and nothing was written after the given Unix time in milliseconds.
func (t *txn) idleSince(ms int64) bool {
	return t.state != Ongoing && !t.state.decided() && t.updatedMs <= ms
}

// next returns a copy in the new state, with the previous producer id and the time updated.
func (t *txn) next(to State, nowMs int64) *txn {
	n := *t
	n.previousID, n.state, n.updatedMs = t.producer.ID, to, nowMs
	return &n
}

// identity returns the id and epoch that the client continues with after a decided transaction.
func (t *txn) identity() coordinator.Producer {
	if t.state.decided() && t.version >= epochBump && t.nextID != model.NoProducerID {
		return coordinator.Producer{ID: t.nextID}
	}
	return t.producer
}

func comparePartitions(a, b model.TopicPartition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// has reports whether a partition is part of the transaction.
func (t *txn) has(tp model.TopicPartition) bool {
	_, found := slices.BinarySearchFunc(t.partitions, tp, comparePartitions)
	return found
}

// withPartitions returns the transaction with these partitions added. It begins a new one if none is open.
func (t *txn) withPartitions(tps []model.TopicPartition, version int16, nowMs int64) *txn {
	n := t.next(Ongoing, nowMs)
	if t.state != Ongoing {
		n.startedMs = nowMs
	}
	n.partitions = slices.Concat(t.partitions, tps)
	slices.SortFunc(n.partitions, comparePartitions)
	n.partitions, n.version = slices.Compact(n.partitions), version
	return n
}

// check refuses all but the newest producer of the id (txncoord.T3). A client that was replaced during a pause does not know that. Its
// EndTxn would commit whatever half of a transaction its successor has written so far.
func (t *txn) check(p coordinator.Producer) error {
	switch {
	case t.producer.ID != p.ID:
		return kerr.InvalidProducerIDMapping
	case t.producer.Epoch != p.Epoch: // mutant: no-fencing
		return kerr.ProducerFenced
	}
	return nil
}
