package isr

import (
	"cmp"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Member is a broker in a proposed ISR with the broker epoch that the leader knows it by.
type Member struct {
	Broker int32
	// Epoch is UnknownBrokerEpoch for a replica that has not fetched from this leader yet: the controller then does not
	// compare.
	Epoch int64
}

// Proposal is an AlterPartition for this partition; the leader recovery state in it is "recovered". The owner sends it
// until there is an answer, with back-off, and must not change it.
type Proposal struct {
	// ID is unique within the Leader; the answer carries it.
	ID                          uint64
	LeaderEpoch, PartitionEpoch int32
	ISR                         []Member
}

// NewerThan reports whether p was made after q. Both must come from one replica, in any of its leaderships.
func (p *Proposal) NewerThan(q *Proposal) bool {
	return cmp.Or(cmp.Compare(p.LeaderEpoch, q.LeaderEpoch), cmp.Compare(p.PartitionEpoch, q.PartitionEpoch), cmp.Compare(p.ID, q.ID)) > 0
}

// propose makes the ISR pending. There is one proposal at a time, so the controller's ISR is always one of two (isr.R7). It names the broker
// epochs of the fetches, so that the controller can refuse a follower that has restarted since.
func (l *Leader) propose(isr []int32) *Proposal {
	l.proposals++
	p := &Proposal{ID: l.proposals, LeaderEpoch: l.epoch, PartitionEpoch: l.partEpoch, ISR: make([]Member, 0, len(isr))}
	for _, id := range isr {
		m := Member{id, UnknownBrokerEpoch}
		if id == l.o.Self {
			m.Epoch = l.o.SelfEpoch()
		} else if f := l.find(id); f != nil && f.heard {
			m.Epoch = f.brokerEpoch
		}
		p.ISR = append(p.ISR, m)
	}
	for i := range l.followers {
		l.followers[i].proposed = slices.Contains(isr, l.followers[i].id)
	}
	l.pending, l.uncertain = p, false
	return p
}

// Pending returns the proposal whose outcome is open, or nil.
func (l *Leader) Pending() *Proposal { return l.pending }

// Answer is the controller's answer to a proposal. A refusal has a *kerr.Error in the chain of Err. Any other error, such as a lost
// connection, leaves the outcome unknown.
type Answer struct {
	Err                         error
	LeaderEpoch, PartitionEpoch int32
	ISR                         []int32
}

// awaitMetadata lists the errors after which only newer metadata can tell what the ISR is. Say that a proposal adds broker 3, that its answer
// is lost, and that it is sent again. INVALID_UPDATE_VERSION may then mean that the first copy has succeeded. So the proposal stays pending,
// and the high watermark goes on waiting for broker 3.
var awaitMetadata = []*kerr.Error{
	kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.FencedLeaderEpoch, kerr.InvalidUpdateVersion, kerr.InvalidRequest,
	kerr.NewLeaderElected,
}

// Answer applies the answer to the proposal with that id. It returns the proposal when it has to be sent again, after a
// back-off, and whether the committed ISR changed. Answers to other proposals change nothing (isr.R7).
func (l *Leader) Answer(id uint64, a Answer) (resend *Proposal, changed bool) {
	if l.pending == nil || l.pending.ID != id {
		return nil, false
	}
	if a.Err == nil {
		return nil, l.commit(a)
	}
	for _, e := range awaitMetadata {
		if errors.Is(a.Err, e) {
			return nil, false
		}
	}
	// INELIGIBLE_REPLICA comes after the controller has compared the partition epoch, so no earlier copy was applied. OPERATION_NOT_ATTEMPTED
	// speaks only of this copy.
	neverApplied := errors.Is(a.Err, kerr.IneligibleReplica) || (errors.Is(a.Err, kerr.OperationNotAttempted) && !l.uncertain)
	if neverApplied {
		l.pending = nil
		return nil, false
	}
	l.uncertain = true
	return l.pending, false
}

// commit adopts the ISR of a successful answer. It ignores an answer from another leader epoch and waits for metadata.
func (l *Leader) commit(a Answer) (changed bool) {
	if a.LeaderEpoch != l.epoch || a.PartitionEpoch < l.partEpoch {
		return false
	}
	changed = !slices.Equal(l.isr, a.ISR)
	l.partEpoch, l.pending = a.PartitionEpoch, nil
	l.setISR(a.ISR)
	return changed
}
