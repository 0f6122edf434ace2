package replica

import (
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/broker/stragglers"
	"github.com/kbroker/kbroker/replication/isr"
)

// This file has what a leader does about its followers. It only proposes changes of the ISR, and the controller decides.

// FetchedBy records that a follower has, and has synced, all records below the offset of its fetch. That offset must be within the log
// and must not diverge. epoch is the leader epoch that the follower knows. outside is set if the follower is not in the ISR.
func (r *Replica) FetchedBy(f *isr.Fetch, epoch int32, held *Wakeups) (outside bool, err error) {
	r.role.RLock()
	role := r.role.viewLocked()
	if !role.Kind.Leads() {
		r.role.RUnlock()
		return false, r.notLeader(role)
	}
	// A follower of an earlier epoch may have other records at these offsets, which it has yet to truncate.
	var proposal *isr.Proposal
	if err = CheckEpoch(epoch, role.Epoch); err == nil {
		proposal, outside, err = r.inSync.fetched(r.Log(), f, r.countStraggler)
	}
	r.role.RUnlock()
	if err != nil {
		return outside, fmt.Errorf("%s: %w", r.Name, err)
	}
	r.compareLogStart(f.Replica, role.Epoch, f.LogStart)
	r.shared.Controller.ProposeISR(r, proposal)
	r.advanceHighWatermark(held)
	return outside, nil
}

// countStraggler leaves out the writes for which nobody waits, as with acks=1.
func (r *Replica) countStraggler(w stragglers.Write, now time.Time) {
	if r.waits.hasWriter() {
		r.shared.Stragglers.Add(w, now)
	}
}

// ShrinkISR proposes to remove the followers that have fallen behind. Writes wait for them until the controller has agreed, because it
// could elect them until then.
func (r *Replica) ShrinkISR(now time.Time) {
	if r.inSync.with(func(l *isr.Leader) { r.shared.Controller.ProposeISR(r, l.Tick(r.Log().LogEndOffset(), now)) }) {
		r.advanceHighWatermark(nil)
	}
}

// ProposalAnswered implements registration.Leader.
func (r *Replica) ProposalAnswered(p *isr.Proposal, a isr.Answer) (resend bool) {
	r.inSync.with(func(l *isr.Leader) {
		if l.Pending() == p { // Otherwise the proposal is from an earlier leadership.
			again, _ := l.Answer(p.ID, a)
			resend = again != nil
		}
	})
	r.advanceHighWatermark(nil)
	return resend
}

// SetConfig gives the log its settings. The lock keeps a move from taking the old ones to the new directory.
func (r *Replica) SetConfig(cfg *config.Topic) {
	r.role.RLock()
	defer r.role.RUnlock()
	r.Stored.SetConfig(cfg)
}

// RaiseMinInSync applies min.insync.replicas only if it is higher than before. That is safe at any time.
func (r *Replica) RaiseMinInSync(n int32) {
	r.inSync.with(func(l *isr.Leader) { l.RaiseMinInSync(n) })
}

// SetMinInSync also applies a lower value, which may commit records. It must follow the roles of the same image, or a deposed leader
// could commit records that its successor lacks.
func (r *Replica) SetMinInSync(n int32) {
	if r.inSync.with(func(l *isr.Leader) { l.SetMinInSync(n) }) {
		r.advanceHighWatermark(nil)
	}
}

// OutsideISR reports whether this replica leads and the follower is not in sync.
func (r *Replica) OutsideISR(follower int32) (outside bool) {
	r.inSync.with(func(l *isr.Leader) { outside = !slices.Contains(l.ISR(), follower) })
	return outside
}

// EachFollower calls fn with what a leader knows of each follower. fn runs under a lock of the replica.
func (r *Replica) EachFollower(now time.Time, fn func(isr.Follower)) {
	r.inSync.with(func(l *isr.Leader) {
		for f := range l.Followers(now) {
			fn(f)
		}
	})
}

// CommitBlocker returns what the high watermark waits for. It returns false if that is not a matter of replication.
func (r *Replica) CommitBlocker() (bound isr.WatermarkBound, blocked bool) {
	r.inSync.with(func(l *isr.Leader) {
		if o := r.Log().Offsets(); o.HighWatermark != o.LogEnd {
			bound = l.Bound(o.LogEnd, time.Now())
			blocked = bound.Why != isr.LogEnd
		}
	})
	return bound, blocked
}

// HighWatermarkReachedEpoch reports whether a leader's high watermark has reached the start of its epoch. Until then it may be lower
// than that of the former leader, because followers learn it a round trip late.
func (r *Replica) HighWatermarkReachedEpoch() bool {
	r.role.RLock()
	defer r.role.RUnlock()
	return r.Log().HighWatermark() >= r.role.epochStartLocked()
}
