package controller

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// A partition remembers every replica that was in sync, in the order in which they left the ISR (controller.C9):
//
//	      leaves, for any reason                  the leader reports its log end
//	ISR --------------------------> LastKnownELR --------------------------------> FormerISR
//
// The report shows that the leader has outlived the replica's departure, and bounds what the replica can hold. Without it a
// replica that left first may have left only because it was the first to restart after a crash of all. A member of the ELR
// stays in LastKnownELR.

// lastInSync returns the ISR before the change, followed by LastKnownELR. The replica that was in sync most recently is first.
func (c *partitionChange) lastInSync() []int32 {
	var ids []int32
	if c.old.Leader != model.NoLeader {
		ids = append(ids, c.old.Leader)
	}
	// Earlier releases left the ELR out of LastKnownELR.
	for _, list := range [][]int32{c.old.ISR, c.old.LastKnownELR, c.old.ELR} {
		for _, r := range list {
			if !slices.Contains(ids, r) {
				ids = append(ids, r)
			}
		}
	}
	if len(c.isr) == 0 && len(ids) > 0 && !slices.Contains(c.replicas, ids[0]) {
		return nil // the only complete replica may have left the assignment, so no other can stand in for it
	}
	return keepOnly(ids, c.replicas)
}

// formerInSync returns the members of FormerISR that are still replicas.
func (c *partitionChange) formerInSync() []int32 {
	return keepOnly(c.old.FormerISR.Members(), c.replicas)
}

// othersWereInSync reports whether more than one replica may hold committed records.
func (c *partitionChange) othersWereInSync() bool {
	return len(c.lastInSync())+len(c.formerInSync()) > 1
}

// setSyncHistory writes LastKnownELR and FormerISR. The rest of the record must be complete.
func (c *partitionChange) setSyncHistory(r *metadata.PartitionChangeRecord) {
	isr, leader := c.old.ISR, c.old.Leader
	if r.ISR != nil {
		isr = r.ISR
	}
	if r.Leader != metadata.NoLeaderChange {
		leader = r.Leader
	}
	forgotten := slices.Concat(isr, c.renewed, c.abandoned)
	last := lists.Without(c.lastInSync(), forgotten)
	var former metadata.FormerISR
	if c.old.FormerISR != nil {
		former = *c.old.FormerISR
		former.Replicas = lists.Without(c.formerInSync(), slices.Concat(forgotten, last))
	}
	if end := c.leaderEnd; end != nil {
		former.Replicas = append(lists.Without(last, c.newELR), former.Replicas...) // mutant: forget-former-isr
		former.LogEnd, former.HighWatermark = end.Offset, end.HighWatermark
		last = keepOnly(last, c.newELR)
	}
	if end := c.logEnd(leader); end != nil { // it was elected just now, and what it lacks is gone
		former.LogEnd, former.HighWatermark = min(former.LogEnd, end.Offset), min(former.HighWatermark, end.Offset)
	}
	if !slices.Equal(last, c.old.LastKnownELR) {
		r.LastKnownELR = present(last) // mutant: forget-last-known
	}
	if !former.Equal(c.old.FormerISR) {
		r.FormerISR = new(former)
	}
}
