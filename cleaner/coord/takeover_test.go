package coord

import (
	"errors"
	"fmt"
	"slices"
)

// A takeover is a world that starts under Apache Kafka's controllers. Brokers change between Kafka and kbroker in place, and Kafka's remove
// every tombstone and marker at once, whatever delete.retention.ms is. All incarnations are 1, as for a broker that knows only the newest
// snapshot of the metadata: a replica that is removed and added again keeps its log, and its old reports still count. At some moment
// kbroker's controllers take over, and each broker learns that in its own time.

// takeoverRule is a rule that the owner of a Machine keeps.
type takeoverRule uint8

const (
	allRules takeoverRule = iota
	verifyGaps
	verifyKbrokersGaps
	verifyAgain
	keepSource
	storeBeforeGap
	noticeOtherLog
	checkLineage
	readAllUnderKRaft
	readAllAfterElection
	keepTombstones
	dropUndecidedLater
	dropUndecided
	distrustUntilInSync
	distrustLimits
	keepBits
	holdHighWatermark
)

type takeover struct {
	off        takeoverRule
	handedOver bool
	fault      error
}

// migrant is the part of a node that only a takeover uses.
type migrant struct {
	kafka, underKRaft bool
	trust             Trust
	// unverified and stored are durable. running is nil once the verification is interrupted.
	unverified bool
	stored     Verification
	running    *Verification
	// sourceLosses is the source's count of losses when the verification began. Only the model knows it.
	sourceLosses int
}

func (w *world) underKRaft() bool { return w.takeover != nil && !w.handedOver }

// beginTakeover puts a new world under Kafka's controllers.
func (w *world) beginTakeover(off takeoverRule) {
	w.takeover = &takeover{off: off}
	kafkas := w.r.IntN(3)
	for i := range w.replicas {
		w.replicas[i].Incarnation = KRaftIncarnation
	}
	for _, n := range w.nodes {
		n.kafka, n.disk.incarnation = w.r.IntN(3) < kafkas, KRaftIncarnation
		w.boot(n)
		w.learn(n)
	}
}

// handOver replaces the last of Kafka's brokers, and its controllers.
func (w *world) handOver(*node) {
	for _, n := range w.nodes {
		if n.kafka {
			w.replace(n)
		}
	}
	w.handedOver = true
}

// replace starts the other program on a broker's directory.
func (w *world) replace(n *node) {
	if w.handedOver || n.unverified { // Kafka would serve an unverified log as it is
		return
	}
	n.kafka, n.disk.progress, n.disk.limits = !n.kafka, Progress{}, Limits{}
	if !n.up {
		return
	}
	if w.boot(n); w.leader == n.id {
		w.epoch++
	}
	w.learn(n)
}

// learnTakeover runs before a node adopts the newest leader epoch.
func (w *world) learnTakeover(n *node) {
	if w.off != distrustLimits {
		n.m.DistrustLimits()
	}
	if n.epoch != w.epoch {
		n.trust.OneLeader, n.running = false, nil
	}
	n.underKRaft, n.trust.Incarnation = !w.handedOver, n.incarnation
	if w.handedOver && !n.trust.Known && (slices.Contains(w.isr, n.id) || w.off == distrustUntilInSync) {
		n.trust.From, n.trust.Known = n.end(), true
	}
}

// next returns the first entry at or after an offset.
func (n *node) next(offset int64) (entry, bool) {
	if i := slices.IndexFunc(n.log, func(e entry) bool { return e.off >= offset }); i >= 0 {
		return n.log[i], true
	}
	return entry{off: n.end()}, false
}

// interceptFetch takes the place of an ordinary fetch if it returns true.
func (w *world) interceptFetch(n, l *node) bool {
	if i := l.m.find(n.id); i < 0 || l.m.followers[i].Incarnation != n.incarnation {
		return true // the leader does not know the replica yet
	}
	e, _ := l.next(n.end())
	gap := e.off > n.end() && len(n.log) > 0
	n.trust.OneLeader = n.trust.OneLeader || n.end() == 0
	switch {
	case n.kafka && gap && slices.ContainsFunc(w.truth[n.end():e.off], func(missed entry) bool { return missed.kind != put }):
		// This is Kafka's own fault. The replica is repaired at once, so that every fault found is kbroker's.
		n.log, n.hist, n.moving = slices.Clone(l.log), slices.Clone(l.hist), false
		n.losses++
	case n.kafka:
		own := slices.DeleteFunc(slices.Clone(n.log), func(o entry) bool { return o.pid != e.pid })
		if e.pid > 0 && e.kind < commit && !e.txn && len(own) > 0 && own[len(own)-1].txn {
			w.fault = fmt.Errorf("broker %d, Apache Kafka, refuses a plain batch inside a transaction and stops following", n.id)
		}
		return false
	case !gap || n.trust.MaySkip(n.end()) || w.off == verifyGaps || w.off == verifyKbrokersGaps && !l.kafka:
		return false
	default:
		_, stable := outcomes(n.log)
		n.stored = n.trust.Verify(Replica{l.id, l.incarnation}, n.epoch, min(stable, n.hw), n.end())
		n.stored.Coordinated = n.stored.Coordinated || w.off == readAllUnderKRaft
		n.unverified, n.moving, n.running, n.sourceLosses = true, false, nil, l.losses
		n.copyNext(l)
	}
	n.save()
	return true
}

// checkServed looks at what a consumer gets from a replica during its verification.
func (w *world) checkServed(n, l *node) {
	if w.off == holdHighWatermark {
		n.hw = min(n.end(), l.hw)
	}
	if n.hw > l.end() || !slices.Equal(n.hist[:n.hw], l.hist[:n.hw]) {
		return // an unclean election has given these offsets to other records, and the next ordinary fetch truncates them
	}
	served := slices.DeleteFunc(slices.Clone(n.log), func(e entry) bool { return e.off >= n.hw })
	aborted, stable := outcomes(served)
	want, _ := outcomes(w.truth)
	if slices.ContainsFunc(served, func(e entry) bool { return e.off < stable && want[e.off] && !aborted[e.off] }) {
		w.fault = fmt.Errorf("broker %d serves aborted data as committed", n.id)
	}
}

// awaitsReading reports whether a replica has lost records and is in the middle of being read by a verification that began before.
// The model does not clean it then. This is the one assumption about time: Apache Kafka keeps a tombstone for delete.retention.ms
// after the value is gone, so a reading that is shorter than that sees the tombstone and notices the other log (M8).
func (w *world) awaitsReading(source *node) bool {
	return slices.ContainsFunc(w.nodes[:], func(n *node) bool {
		begun := n.stored.Next > 0 || n.running != nil && n.running.Next > 0
		return n.unverified && n.stored.Source.ID == source.id && n.sourceLosses != source.losses && begun
	})
}

func (n *node) storeVerification() {
	n.stored = *n.running
	n.stored.Undecided = slices.Clone(n.stored.Undecided)
}

func (w *world) resumeVerification(n, l *node) {
	v := n.stored
	v.Undecided = slices.Clone(v.Undecided)
	if w.off == readAllAfterElection {
		v.Epoch = n.epoch
	}
	if w.off == keepSource {
		v.Source = Replica{l.id, l.incarnation}
		n.sourceLosses = l.losses
	}
	v.Resume(n.epoch, n.end())
	n.running = &v
}

// verify takes one step of a verification, which is undone if its source cannot help any more.
func (w *world) verify(n, l *node) {
	defer n.save()
	if slices.Contains(w.isr, n.id) {
		w.fault = errors.New("a verification changes a replica that may be elected")
	}
	if n.running == nil {
		w.resumeVerification(n, l)
	}
	w.checkServed(n, l)
	source := w.nodes[n.running.Source.ID]
	now, assigned := w.replica(source.id)
	usable := assigned && now == n.running.Source && n.end() > n.running.First
	if usable && source.up && source.epoch == n.epoch && (source == l || source.hw >= n.end()) {
		usable = w.verifyNext(n, source)
	} else if w.r.IntN(8) == 0 { // the wait for the source has ended
		usable = false
	}
	switch {
	case !usable:
		w.cut(n, min(n.stored.First, n.end()))
		n.unverified, n.running = false, nil
	case n.unverified && w.r.IntN(2) == 0:
		n.storeVerification()
	}
}

// verifyNext copies one more record, or compares one offset. It returns false if the source has another log than it had.
func (w *world) verifyNext(n, source *node) bool {
	v := n.running
	switch {
	case n.end() < source.hw && w.r.IntN(2) == 0:
		if !slices.Equal(n.hist, source.hist[:n.end()]) && w.off != checkLineage {
			return false
		}
		if atSource, _ := source.next(n.end()); atSource.off > n.end() && w.off != verifyAgain {
			if v.Skip(min(atSource.off+1, source.end())) && w.off != storeBeforeGap {
				n.storeVerification()
			}
		}
		n.copyNext(source)
	case v.Next < v.Below:
		own, _ := n.next(v.Next)
		atSource, _ := source.next(v.Next)
		at := min(own.off, atSource.off, v.Below)
		v.Next = at + 1
		if at == v.Below || at >= source.end() {
			return at == v.Below
		}
		if own.off > at {
			return !v.Copied(at) || w.off == noticeOtherLog
		}
		w.prune(n, source, own)
	case !v.NextReading():
		n.unverified, n.running = false, nil
	}
	return true
}

func (w *world) prune(n, source *node, e entry) {
	if e.kind >= commit {
		return
	}
	var sources Copy
	if atSource, ok := source.next(e.off); ok && atSource.off == e.off {
		sources = Copy{Records: true, Transactional: atSource.txn}
	}
	i := slices.Index(n.log, e)
	switch verdict, dropTombstones := n.running.Judge(e.off, e.txn, sources); {
	case verdict == Committed:
		n.log[i].txn = false
	case sources.Records:
	case e.kind == put, dropTombstones, w.off == keepTombstones, verdict == Undecided && w.off == dropUndecidedLater:
		n.log = slices.Delete(n.log, i, i+1)
	case verdict == Undecided && w.off != dropUndecided:
		n.running.Postpone(e.off)
	}
}
