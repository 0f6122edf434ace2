package compaction

import (
	"context"
	"slices"
	"time"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
)

// A tombstone or a marker is overdue once its delete horizon has passed. This file ends its wait for a replica, where that is possible.
//
// Say that the tombstone at offset 150 is overdue here, and that broker 3 has compacted only up to 100.
//
// If broker 3 is running, its dirty ratio may not call for a pass for months. So this replica reports 151 to the leader, which asks all
// replicas to compact as far as the furthest one (R15). schedule/replicas.go has the rest.
//
// If broker 3 is away, the tombstone waits, unless the topic belongs to a coordinator. Every failover of a coordinator reads its whole
// log, and would get slower each day. So once the overdue records outweigh the live data there, the leader asks the controller to give
// broker 3's log up. Broker 3 then copies the partition anew when it returns, and so cannot keep an old value (R16). An operator who sets
// compaction.coordination.replica.timeout.ms replaces that rule.

// checkOverdue tells the other replicas what is overdue here, and the controller what a leader wants recorded because of that.
// Replica.mu must not be held.
func (r *Replica) checkOverdue(decided *decision, now time.Time) {
	if decided.premises.tier != nil || !r.c.o.Image().Policy().Integrity {
		return
	}
	d := r.disk()
	damaged := len(r.log.Partition().Damage()) > 0
	r.mu.Lock()
	overdue := d.inventory.retained.Backlog(coord.Limits{}, decided.removal.NowMs)
	isNews := r.mu.machine.SetOverdue(min(overdue.End, r.mu.machine.Progress().CleanUpTo))
	costly := r.costlyFollowersLocked(&decided.removal)
	d.toRebuild = costly
	if damaged { // The absent replica may have the only intact copy.
		d.toRebuild = nil
	}
	needsRecord := len(r.pendingRisesLocked())+len(r.pendingRebuildsLocked()) > 0
	r.mu.Unlock()

	if overdue.NextMs != coord.NoHorizon {
		r.checkAt(time.UnixMilli(overdue.NextMs))
	}
	if len(costly) > 0 { // The controller refuses until the broker has been away long enough, and no event announces that moment.
		r.checkAt(now.Add(r.interval()))
	}
	if isNews {
		r.notifyPeers()
	}
	if needsRecord {
		r.c.o.Record(r.id())
	}
}

// acceptWanted makes the offset that the other replicas wait for a goal of the passes, and rolls the log if they could not get there.
func (d *driver) acceptWanted(ctx context.Context, j *job) error {
	began, err := lagBegan(d.r.log.Partition(), j.plan.Wanted)
	if err != nil {
		return err
	}
	sealedTo := j.facts.Cleanable.End.Offset
	if j.plan.NeedsRollToAccept(&j.facts) {
		sealedTo, err = d.target.roll()
		if err != nil {
			return err
		}
	}
	return d.store(ctx, func() { d.state.history.Goals.Accept(&j.facts, j.plan.Wanted, sealedTo, began) })
}

// oweLocked has the log compacted up to an offset at once, because another replica counts on that. The caller must have it checked.
func (r *Replica) oweLocked(upTo int64) {
	goals := &r.disk().driver.state.history.Goals
	goals.OwedTo = max(goals.OwedTo, upTo)
}

// costlyFollowersLocked returns the followers that are worth rebuilding if they are absent, which the controller judges. Users' topics
// have none, because a rebuild needs room for two logs and leaves deleted values in the old one.
func (r *Replica) costlyFollowersLocked(removal *coord.Decision) (costly []metadata.Replica) {
	if !model.IsInternalTopic(r.log.Name().Topic) {
		return nil
	}
	p := r.mu.state
	for _, f := range r.mu.machine.Followers() {
		mayLead := slices.Contains(p.ISR, f.Replica) || slices.Contains(p.ELR, f.Replica)
		if !coord.MayRebuild(len(p.ISR), 0, mayLead) { // The controller also checks min.insync.replicas.
			continue
		}
		// A leader that has just started knows no limits, but the follower is not to blame for what lies below the recorded progress.
		from := max(f.CleanUpTo, removal.Copies.TombstonesBelow, p.Integrity.Value().CompactedBelow)
		if costsMoreThanACopy(r.log.Partition(), &r.disk().inventory.retained, from, removal.NowMs) {
			costly = append(costly, p.Replica(f.Replica))
		}
	}
	return costly
}

// costsMoreThanACopy compares the overdue records from an offset on with the live data, which are all that a rebuild has to copy.
func costsMoreThanACopy(log *partition.Partition, retained *cleaner.Retained, from, nowMs int64) bool {
	overdue := retained.Backlog(coord.Limits{TombstonesBelow: from, MarkersBelow: from}, nowMs)
	liveBytes := -retained.Backlog(coord.Limits{}, coord.NoHorizon).Bytes
	segs := log.Segments()
	for _, sealed := range segs[:len(segs)-1] {
		liveBytes += sealed.Size()
	}
	return coord.WorthRebuilding(overdue.Bytes, liveBytes, int64(log.Config().SegmentBytes))
}

// pendingRebuildsLocked returns the replicas that a leader asks the controller to rebuild.
func (r *Replica) pendingRebuildsLocked() []metadata.Replica {
	if d := r.local.Load(); d != nil && r.c.o.Config().Cleaner.RebuildsWhenCheaper {
		return d.toRebuild
	}
	return nil
}
