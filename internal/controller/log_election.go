package controller

import (
	"cmp"
	"slices"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// This file elects a leader by comparing logs, when no replica is known to hold every committed record (controller.C9). It follows the
// unclean recovery of KIP-966.

// logElection is the result of comparing logs.
type logElection struct {
	// leader is model.NoLeader if the partition has to wait.
	leader int32
	// awaited are the replicas that may hold more than the others, and without which only an unclean election is possible.
	awaited []int32
	// loss is empty unless the election may lose records that were committed.
	loss dataloss.Kind
}

func waitFor(replicas []int32) logElection {
	return logElection{leader: model.NoLeader, awaited: replicas}
}

// electByLogs elects the most complete log, once every replica that may hold it has reported.
func (c *partitionChange) electByLogs() logElection {
	last, former := c.lastInSync(), c.formerInSync()
	if len(last) == 1 && len(former) == 0 && !c.canReport(last[0]) { // there is nothing to compare
		if c.mayLead(last[0]) && !c.hasLostLog(last[0]) {
			return logElection{leader: last[0]}
		}
		return waitFor(last)
	}
	required, loss := c.remaining(last)
	if !c.sawLastCommit(last, required) {
		return waitFor(lists.Without(last, required))
	}
	if awaited := c.unreported(required); len(awaited) > 0 { // mutant: no-wait-for-logs
		return waitFor(awaited)
	}
	best := c.logEnd(c.mostComplete(required))
	if best == nil {
		return waitFor(required)
	}
	if len(former) > 0 && best.Offset < max(c.old.FormerISR.LogEnd, c.integrity.CompactedBelow) { // mutant: no-wait-for-former-isr
		more, moreLoss := c.remaining(former)
		if awaited := c.unreported(more); len(awaited) > 0 {
			return waitFor(awaited)
		}
		required, loss = append(required, more...), cmp.Or(loss, moreLoss)
	}
	return c.electMostComplete(required, loss)
}

// electMostComplete chooses among the required replicas, which have reported, and the live ones. A live one that is still copying a
// compacted log is left out: it lacks old keys, even if its log is the longest (R17).
func (c *partitionChange) electMostComplete(required []int32, loss dataloss.Kind) logElection {
	candidates := slices.DeleteFunc(c.byRecency(), func(r int32) bool {
		return !slices.Contains(required, r) && (!c.mayLead(r) || c.isUnfinished(r))
	})
	if slices.ContainsFunc(candidates, c.isAboutToReport) {
		return waitFor(nil)
	}
	leader := c.preferredEqual(c.mostComplete(candidates))
	end := c.logEnd(leader)
	if end == nil || !c.mayLead(leader) {
		return waitFor([]int32{leader})
	}
	if end.Offset < c.knownHighWatermark() { // mutant: silent-short-leader
		if missing := slices.DeleteFunc(c.lastInSync(), func(r int32) bool { return !c.hasLostLog(r) }); len(missing) > 0 { // mutant: no-wait-for-committed
			return waitFor(missing) // their directories may come back with the records
		}
		loss = cmp.Or(loss, dataloss.IncompleteLeader)
	}
	return logElection{leader: leader, loss: loss}
}

// electUncleanly elects the most complete log among the live replicas, or else an empty one. newcopies.go says when it waits instead.
func (c *partitionChange) electUncleanly() logElection {
	live := slices.DeleteFunc(c.byRecency(), func(r int32) bool { return !c.mayLead(r) })
	if c.awaitsReports = slices.ContainsFunc(live, c.isAboutToReport); c.awaitsReports { // mutant: hasty-unclean-election
		return waitFor(nil)
	}
	if c.passesOverNewCopies() {
		if live = c.withOldKeys(live); len(live) == 0 {
			return waitFor(nil)
		}
	}
	e := logElection{loss: dataloss.UncleanElection}
	if len(live) > 0 {
		e.leader = c.preferredEqual(c.mostComplete(live))
	} else if i := slices.IndexFunc(c.replicas, c.mayLeadEmpty); i >= 0 {
		e.leader, c.renewed = c.replicas[i], append(c.renewed, c.replicas[i])
		if c.placed != nil && c.placed.broker == e.leader {
			c.placed = nil // it was about to be marked as missing
		}
	} else {
		return waitFor(nil)
	}
	if end := c.logEnd(e.leader); slices.Contains(c.renewed, e.leader) || end != nil && end.Offset == 0 {
		e.loss = dataloss.EmptyLeader
	}
	c.abandoned = lists.Without(c.replicas, live)
	// The others may have old values that it lacks. A truncation would leave some of those and delete the rest, so their logs become strays.
	if c.isUnfinished(e.leader) || c.mayLackOldKeys(e.leader) {
		c.renewed = append(c.renewed, lists.Without(c.replicas, append([]int32{e.leader}, c.renewed...))...)
	}
	return e
}

// isUnfinished reports whether a replica was still copying a compacted log.
func (c *partitionChange) isUnfinished(r int32) bool {
	end := c.logEnd(r)
	return end != nil && end.Unfinished
}

// remaining returns the replicas that an election has to wait for, and the kind of loss that going on without the others may
// be. An operator has declared an unregistered broker gone for good, and a lost log has nothing to report.
func (c *partitionChange) remaining(replicas []int32) (left []int32, loss dataloss.Kind) {
	for _, r := range replicas {
		switch {
		case c.holdsAllCommitted(r):
			left = append(left, r)
		case c.v.img.Broker(r) == nil:
			loss = dataloss.UncleanElection
		case c.hasLostLog(r):
			loss = cmp.Or(loss, dataloss.IncompleteLeader) // mutant: silent-lost-disk
		default:
			left = append(left, r)
		}
	}
	return left, loss
}

// sawLastCommit reports whether one of the remaining replicas can stand in for lost logs that were in sync for longer. Every
// commit needs min.insync.replicas, so that many of the last in-sync replicas took part in the last one.
func (c *partitionChange) sawLastCommit(last, remaining []int32) bool {
	if len(remaining) == 0 {
		return false
	}
	later := last[:slices.Index(last, remaining[0])]
	return len(later) < min(c.minISR, len(c.replicas)) || !slices.ContainsFunc(later, c.hasLostLog) // mutant: no-wait-for-disk
}

// unreported returns the replicas whose logs cannot be compared yet. One that holds every committed record needs no
// comparison: it is elected when it returns.
func (c *partitionChange) unreported(replicas []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(replicas), func(r int32) bool { return c.logEnd(r) != nil && !c.holdsAllCommitted(r) })
}

// holdsAllCommitted reports whether a replica is in the ELR, or is the last member of an ISR that stands in for the ELR.
func (c *partitionChange) holdsAllCommitted(r int32) bool {
	if c.elr {
		return slices.Contains(c.newELR, r) || slices.Contains(c.isr, r)
	}
	return slices.Contains(c.old.ISR, r) && !slices.Contains(c.lost, r)
}

func (c *partitionChange) hasLostLog(r int32) bool {
	return c.isMissing(r) || slices.Contains(c.renewed, r)
}

// canReport reports whether the controller asks for the end of a replica's log, and its broker is registered.
func (c *partitionChange) canReport(r int32) bool {
	return len(c.replicas) > 1 && c.v.img.Broker(r) != nil
}

// isAboutToReport reports whether the log end of a live replica is worth waiting for.
func (c *partitionChange) isAboutToReport(r int32) bool {
	return c.mayLead(r) && c.logEnd(r) == nil && c.canReport(r) && !c.v.ignoresQueries(r)
}

// logEnd returns what a replica has reported while the partition had no leader, or nil.
func (c *partitionChange) logEnd(r int32) *private.LogEnd {
	if c.old.Leader != model.NoLeader || c.hasLostLog(r) {
		return nil
	}
	return c.v.reportedLogEnd(r, model.PartitionID{Topic: c.topic, Partition: c.index}, c.old)
}

// knownHighWatermark returns an offset below which all records are known to have been committed.
func (c *partitionChange) knownHighWatermark() (known int64) {
	if len(c.formerInSync()) > 0 {
		known = c.old.FormerISR.HighWatermark
	}
	return max(known, c.integrity.CompactedBelow)
}

// byRecency returns all replicas, the one that was in sync most recently first. Those without such a history follow, ordered
// by their last leader epoch and log end, and then by age, because a newer incarnation probably holds less.
func (c *partitionChange) byRecency() []int32 {
	known := c.lastInSync()
	known = append(known, lists.Without(c.formerInSync(), known)...)
	others := lists.Without(c.replicas, known)
	lists.SortStableFunc(others, func(a, b int32) int {
		return cmp.Or(compareLogEnds(c.logEnd(b), c.logEnd(a)), cmp.Compare(c.incarnationOf(a), c.incarnationOf(b)))
	})
	return append(known, others...)
}

// mostComplete returns the replica whose log holds the most committed records. The candidates are ordered by recency. One that
// has not reported can only win by being the first.
func (c *partitionChange) mostComplete(candidates []int32) int32 {
	best := candidates[0]
	for _, r := range candidates[1:] {
		if c.outweighs(r, best) || supersedes(c.logEnd(r), c.logEnd(best)) && !c.outweighs(best, r) { // mutant: ignore-longer-log
			best = r
		}
	}
	return best
}

// preferredEqual returns the first live replica of the assignment that was in sync and has the same log as best, or else best.
// After a crash of all brokers that spreads the leaders as they were before. One whose end is in doubt comes last, because it would
// report a loss that the others rule out.
func (c *partitionChange) preferredEqual(best int32) int32 {
	end, last := c.logEnd(best), c.lastInSync()
	equal := slices.DeleteFunc(slices.Clone(c.replicas), func(r int32) bool {
		return end == nil || compareLogEnds(c.logEnd(r), end) != 0 || !slices.Contains(last, r) || !c.mayLead(r)
	})
	if len(equal) == 0 {
		return best
	}
	return equal[max(0, slices.IndexFunc(equal, func(r int32) bool { return !c.logEnd(r).InDoubt }))]
}

// supersedes reports whether a log is more complete than that of a replica which was in sync more recently.
//
// A higher leader epoch does not prove that. A leader may write records that nobody replicates, and its successor then commits
// older records at the same offsets. Where two logs conflict, the one that was in sync last is right, unless the other one's
// high watermark shows that its newer epoch was committed.
func supersedes(log, recent *private.LogEnd) bool {
	if log == nil || recent == nil {
		return false
	}
	if len(log.Epochs) == 0 || len(recent.Epochs) == 0 { // one of them holds no record that could conflict
		return log.Offset > recent.Offset
	}
	epoch := lastEpoch(recent)
	if slices.ContainsFunc(log.Epochs, func(e private.EpochStart) bool { return e.Epoch > epoch && e.Offset < log.HighWatermark }) {
		return true
	}
	if log.Offset <= recent.Offset {
		return false
	}
	// The same epoch at the same offset means the same record, and the same records before it.
	if i := slices.IndexFunc(log.Epochs, func(e private.EpochStart) bool { return e.Offset < recent.Offset }); i >= 0 {
		return log.Epochs[i].Epoch == epoch // mutant: conflicting-log
	}
	return log.Epochs[len(log.Epochs)-1].Epoch >= epoch
}

// compareLogEnds orders logs by their last leader epoch, then by their end. An unknown one is the lowest.
func compareLogEnds(a, b *private.LogEnd) int {
	switch {
	case a == b:
		return 0
	case a == nil:
		return -1
	case b == nil:
		return 1
	}
	return cmp.Or(cmp.Compare(lastEpoch(a), lastEpoch(b)), cmp.Compare(a.Offset, b.Offset))
}

func lastEpoch(end *private.LogEnd) int32 {
	if len(end.Epochs) == 0 {
		return model.NoEpoch
	}
	return end.Epochs[0].Epoch
}
