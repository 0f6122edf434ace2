package modern

import (
	"slices"
	"time"
)

// AssignmentIsDue reports whether the target is outdated and the interval since the last run has passed (KIP-1263). A run
// that lies in the future, by another coordinator's clock, delays nothing.
func (g *Group[U, D]) AssignmentIsDue(now time.Time, interval time.Duration) bool {
	elapsed := now.UnixMilli() - g.target.atMs
	return g.Epoch > g.target.epoch && (g.target.atMs == 0 || elapsed < 0 || elapsed >= interval.Milliseconds())
}

// AssignedAt returns when the assignor last ran, by the clock of the coordinator of that time.
func (g *Group[U, D]) AssignedAt() time.Time { return time.UnixMilli(g.target.atMs) }

// Assign writes an assignor's result, in which targets[i] belongs to members[i].
//
// A large result takes several batches. If only some of them are written, targets may overlap. modern.N3 still holds, and the
// assignor runs again because the assignment epoch comes last.
func (g *Group[U, D]) Assign(now time.Time, members []*Member[U, D], targets [][]U) {
	for i, m := range members {
		if target := NewAssignment(targets[i], 0); !target.SameUnits(m.Target) {
			g.SetTarget(m.ID, target)
		}
	}
	if g.Env.Clock != nil {
		now = g.Env.Clock() // The interval counts from the end of the run, or a slow assignor would run for every join.
	}
	g.SealTarget(now.UnixMilli())
	g.change.split = true
}

// Reconcile moves a member toward its target. owned is what the member reports to own, or nil if it did not say.
// wantsChanged must be set when Protocol.Wants may have changed for the member.
func (g *Group[U, D]) Reconcile(m *Member[U, D], owned []U, wantsChanged bool) {
	mayOwn := func(a Assignment[U]) bool {
		return len(a) > 0 && (owned == nil || slices.ContainsFunc(owned, func(u U) bool { return g.schema.covers(a, u) }))
	}
	wanted := func(u U) bool { return g.protocol.Wants(m, u) }
	next := Current[U]{Epoch: m.Epoch, PreviousEpoch: m.Epoch, State: MemberUnrevoked}
	switch revoking := mayOwn(m.Revoking); {
	case !wantsChanged && (revoking || m.State == MemberStable && m.Epoch == g.target.epoch):
		return
	case revoking:
		next.Assigned, next.Revoking = m.Assigned.Split(wanted)
		next.Revoking = next.Revoking.Union(m.Revoking)
	default:
		target, _ := m.Target.Split(wanted)
		stays := func(u U) bool {
			return target.Has(u) || g.schema.awaitsPromotion(target, u) || target.Has(g.schema.promote(u)) && g.protocol.IsFree(m, g.schema.promote(u))
		}
		if next.Assigned, next.Revoking = m.Assigned.Split(stays); !mayOwn(next.Revoking) {
			next = g.advance(m, target)
		}
	}
	if next.Epoch != m.Epoch || next.State != m.State || !next.Assigned.SameUnits(m.Assigned) || !next.Revoking.SameUnits(m.Revoking) {
		g.SetCurrent(m.ID, next)
	}
}

// advance gives a member that has nothing to revoke the assignment epoch and the free part of its target (modern.N3).
func (g *Group[U, D]) advance(m *Member[U, D], target Assignment[U]) Current[U] {
	kept, _ := m.Assigned.Split(target.Has)
	_, missing := target.Split(kept.Has)
	free, held := missing.Split(func(u U) bool { return g.protocol.IsFree(m, u) })
	next := Current[U]{Epoch: g.target.epoch, PreviousEpoch: m.Epoch, Assigned: kept.Union(NewAssignment(free.Units(), g.target.epoch))}
	if len(held) > 0 {
		waiting, _ := m.Assigned.Split(func(u U) bool { return g.schema.awaitsPromotion(held, u) })
		next.State, next.Assigned = MemberUnreleased, next.Assigned.Union(waiting)
	}
	return next
}
