package audit

import (
	"fmt"
	"slices"
	"strings"
)

// Blame names the replicas that are wrong about one difference.
type Blame struct {
	// Wrong lists brokers. It is empty if no replica is more likely to be wrong than another.
	Wrong []int32 `json:"wrong"`
	// Why is what happened to them, or why that cannot be told.
	Why string `json:"why"`
	// Doubt is the other history that fits the logs. It is empty only if the logs prove that the replicas are wrong.
	Doubt string `json:"doubt,omitempty"`
}

// Verdict returns the blame as a sentence.
func (b *Blame) Verdict() string {
	brokers := strings.ReplaceAll(strings.Trim(fmt.Sprint(b.Wrong), "[]"), " ", ",")
	switch {
	case len(b.Wrong) == 0:
		return "no replica can be blamed: " + b.Why
	case b.Doubt != "":
		return fmt.Sprintf("broker %s is probably wrong: %s, unless %s", brokers, b.Why, b.Doubt)
	}
	return fmt.Sprintf("broker %s is wrong: %s", brokers, b.Why)
}

const (
	missedAbort  = "missed an ABORT marker and took a later COMMIT for it"
	missedCommit = "missed a COMMIT marker and took a later ABORT for it"
	divergedLogs = "the logs have diverged, and either record may have been acknowledged"
	hangsOnAll   = "no replica has the marker any more; kbroker transaction abort ends the transaction"
)

// suspicion is how strongly one key speaks against a replica.
type suspicion int8

const (
	unsuspected suspicion = iota
	// hasMore is a replica with a value that others lack. A missed tombstone leads to that, and it is the most common fault.
	hasMore
	// endedLater is a replica that ends a transaction at a later marker than another replica. It has missed a marker, but both
	// may have missed the true one.
	endedLater
	// provenWrong is a replica whose value no history makes right.
	provenWrong
)

// dispute is one key about which the replicas disagree. Its slices have an element for each replica that was compared.
type dispute struct {
	seen []sighting
	read []span
}

// agree reports whether two replicas can both be right about the key.
func (d *dispute) agree(i, j int) bool {
	return agree([]newest{d.seen[i].committed.newest, d.seen[j].committed.newest}, []span{d.read[i], d.read[j]})
}

// disprover returns a replica that proves the value of replica i wrong, or -1. The lack of a value is never proven wrong, because
// a later tombstone may be gone from every log.
func (d *dispute) disprover(i int) int {
	mine := &d.seen[i].committed
	if !mine.alive() {
		return -1
	}
	return slices.IndexFunc(d.seen, func(other sighting) bool {
		superseded := other.committed.certain && other.committed.next > mine.next && d.read[i].covers(other.committed.offset())
		return superseded || other.void.certain && other.void.next == mine.next
	})
}

// suspicionOf weighs the key against replica i.
func (d *dispute) suspicionOf(i int) suspicion {
	if d.disprover(i) >= 0 {
		return provenWrong
	}
	mine, level := &d.seen[i], unsuspected
	for j := range d.seen {
		other := &d.seen[j]
		switch {
		case d.agree(i, j):
		case mine.committed.endsAfter(&other.void) || mine.void.endsAfter(&other.committed):
			return endedLater
		case other.committed.endsAfter(&mine.void) || other.void.endsAfter(&mine.committed) || d.disprover(j) >= 0:
			// The other replica explains the difference.
		case mine.committed.alive() && (!other.committed.alive() || mine.committed.next > other.committed.next):
			level = hasMore
		}
	}
	return level
}

// historyOf says what must have happened to a replica that shows mine, if a replica that shows right is right.
func historyOf(mine, right *sighting) string {
	m, r := &mine.committed, &right.committed
	switch {
	case r.alive() && mine.void.next == r.next:
		return missedCommit
	case !m.alive():
		return "missed the ABORT marker of a transaction that deleted the key, or lost the value"
	case right.void.next == m.next || r.alive() && r.next < m.next:
		return missedAbort
	case r.alive():
		return "lost the newest value"
	case r.next > m.next:
		return "missed a tombstone that another replica still has"
	case m.mayBeAborted():
		return "missed an ABORT marker or a tombstone that has since been removed"
	}
	return "missed a tombstone that has since been removed"
}

// blame returns the verdict on one key. right is the replica that the whole partition speaks for, or -1.
func (d *dispute) blame(brokers []int32, right int) Blame {
	b := Blame{Wrong: []int32{}}
	for i := range d.seen {
		if j := d.disprover(i); j >= 0 {
			witness := d.seen[j]
			b.Wrong, b.Why = append(b.Wrong, brokers[i]), historyOf(&d.seen[i], &witness)
		}
	}
	if len(b.Wrong) > 0 {
		return b
	}
	if right < 0 {
		right = d.leastSuspected()
	}
	b.Why = "the logs fit either history"
	for i := range d.seen {
		if !d.agree(i, right) {
			b.Wrong = append(b.Wrong, brokers[i])
			b.Why = historyOf(&d.seen[i], &d.seen[right])
			b.Doubt = "the others " + historyOf(&d.seen[right], &d.seen[i])
		}
	}
	return b
}

func (d *dispute) leastSuspected() (best int) {
	for i := range d.seen {
		if d.suspicionOf(i) < d.suspicionOf(best) {
			best = i
		}
	}
	return best
}
