package compaction

import (
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rules"
	"github.com/kbroker/kbroker/internal/tier/sift"
)

// On a tiered topic the leader compacts the tier (tiertarget.go), and each replica then compacts its disk
// equally far (disk.go). The limits come from the manifest, so no replica is waited for. The rules T1 to T20 are in
// docs/internals/tier-compaction.md.

// Tier is the tier of a replica. Its methods must be safe for concurrent use, and only those with a context may block.
type Tier interface {
	sift.Tier
	// Writable returns the newest manifest if the replica leads and its log continues the tier, and otherwise nil.
	Writable() *manifest.Manifest
	// AgreedUpTo returns how far a follower's log has the tier's history. After a restore, matching the leader does not show that.
	AgreedUpTo() int64
	// Refresh has the manifest read again. Replica.Check follows if it has changed.
	Refresh()
	// UploadNow has a leader roll and upload the offsets below upTo.
	UploadNow(upTo int64)
}

// tiered is the target for a tier, and the additional state of a replica that has one.
type tiered struct {
	Tier
	driver

	// Replica.mu guards the following fields.
	// matchedEpoch is the last leader epoch in which a follower's log was a prefix of the leader's.
	matchedEpoch int32
	// diskTarget is how far the tier is known to be compacted with the records that this log has.
	diskTarget int64
	// wantedFloor is the offset below which tombstones and markers have expired (T20).
	wantedFloor int64
	// told is the CleanUpTo that each follower has acknowledged.
	told map[int32]int64
	// term is the leader epoch to which the history belongs.
	term int32
}

// SetTier gives the replica a tier, or takes it away if t is nil.
func (r *Replica) SetTier(t Tier) {
	if t == nil {
		r.tier.Store(nil)
	} else {
		next := &tiered{Tier: t, matchedEpoch: model.NoEpoch, told: map[int32]int64{}}
		next.driver = driver{target: next, r: r, queue: r.c.tiers}
		r.tier.Store(next)
	}
	r.Check()
}

// compactionOf returns the zero value, which allows nothing, while no manifest is loaded.
func compactionOf(m *manifest.Manifest) rules.Compaction {
	if m == nil {
		return rules.Compaction{}
	}
	return m.Compaction
}

// diskTargetLocked returns the offset up to which the disk is to be compacted (T9, T12).
func (t *tiered) diskTargetLocked() int64 {
	if m := t.Writable(); m != nil {
		t.diskTarget = max(t.diskTarget, m.Compaction.CleanUpTo)
	} else if m := t.Current(); m != nil && m.Compaction.CleanUpTo <= t.AgreedUpTo() {
		t.diskTarget = max(t.diskTarget, min(m.Compaction.CleanUpTo, rules.CleanableBelow(m.End, m.Claim.LeaderEpoch, t.matchedEpoch)))
	}
	return t.diskTarget
}

// enterEpochLocked forgets the failures of an earlier leadership, and the uploads that it has asked for.
func (t *tiered) enterEpochLocked(leaderEpoch int32) {
	if t.term != leaderEpoch {
		t.interruptLocked()
		t.term, t.history = leaderEpoch, history{}
	}
}

func (t *tiered) matchedLeader(leaderEpoch int32) {
	t.r.mu.Lock()
	t.matchedEpoch = leaderEpoch
	t.r.mu.Unlock()
	t.r.Check()
}

// announcementLocked is Machine.PendingQuestion for a tiered topic. It carries no limits, and is due when the tier has been
// compacted further.
func (t *tiered) announcementLocked(broker int32) (q coord.Question, due bool) {
	q, _ = t.r.mu.machine.PendingQuestion(broker)
	for _, f := range t.r.mu.machine.Followers() {
		due = due || f.Replica == broker && t.told[broker] < t.diskTargetLocked()
	}
	return coord.Question{LeaderEpoch: q.LeaderEpoch}, due
}

// tierCleanUpTo returns what a leader announces, or 0 without a tier.
func (r *Replica) tierCleanUpTo() int64 {
	t := r.tier.Load()
	if t == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return t.diskTargetLocked()
}

// announced records that a follower has accepted an announcement.
func (r *Replica) announced(broker int32, cleanUpTo int64) {
	if t := r.tier.Load(); t != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		t.told[broker] = cleanUpTo
	}
}

// handleAnnouncement is the side of a follower whose log matches the leader's. It can remove superseded values on the
// leader's word, even if it cannot reach the store. For tombstones it needs the manifest.
func (r *Replica) handleAnnouncement(cleanUpTo int64) {
	t := r.tier.Load()
	if t == nil {
		return
	}
	r.mu.Lock()
	t.diskTarget = max(t.diskTarget, cleanUpTo)
	r.mu.Unlock()
	if compactionOf(t.Current()).CleanUpTo < cleanUpTo {
		t.Refresh()
	}
	r.checkAt(time.Now())
}
