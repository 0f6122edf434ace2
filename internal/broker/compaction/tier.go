package compaction

import (
	"slices"
	"time"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction/permit"
	"github.com/kbroker/kbroker/internal/broker/compaction/status"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rules"
	"github.com/kbroker/kbroker/internal/tier/sift"
)

// With a tier no replica is waited for, because one that may have missed a tombstone can drop its log and use the objects instead.
//
// Say that k=old is at offset 40, that broker 3 stops at 500, and that k is deleted at 600:
//
//  1. The leader compacts the tier up to 9,000, and the manifest records that offset and the time (tier_pass.go).
//  2. It announces 9,000 to its followers, and each replica compacts its disk equally far (tier_disk.go).
//  3. After a grace period and delete.retention.ms, the limits rise to 9,000 (addFactsLocked). Each disk then stores a fetch floor above
//     the tombstone, and removes that.
//  4. Broker 3 returns and asks for offset 500. That is below the floor, so it has to drop its log, and k=old with it.
//
// docs/internals/tier-compaction.md has the rules whose numbers begin with T.

// Tier is the tier of a replica. Its methods must be safe for concurrent use, and only those with a context may block.
// Each call of SetTier needs a new, comparable value.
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
	r      *Replica
	store  Tier
	driver driver

	// Replica.mu guards the following fields.

	// leaderEpoch is the one to which the driver's state belongs.
	leaderEpoch int32
	// matchedEpoch is the last leader epoch in which a follower's log was a prefix of the leader's.
	matchedEpoch int32
	// diskTarget is how far the tier is known to be compacted with the records that this log has.
	diskTarget int64
	// wantedFloor is the offset below which tombstones and markers have expired.
	wantedFloor int64
	// told is the diskTarget that each follower has acknowledged.
	told map[int32]int64
}

// SetTier gives the replica a tier, or takes it away if store is nil.
func (r *Replica) SetTier(store Tier) {
	var t *tiered
	if store != nil {
		t = &tiered{r: r, store: store, matchedEpoch: model.NoEpoch, told: map[int32]int64{}}
		t.driver = driver{r: r, target: t, queue: r.c.workers.tiers}
	}
	r.tier.Store(t)
	r.Check()
}

// compactionOf returns the zero value, which allows nothing, while no manifest is loaded.
func compactionOf(m *manifest.Manifest) rules.Compaction {
	if m == nil {
		return rules.Compaction{}
	}
	return m.Compaction
}

// enterEpochLocked forgets the failures of an earlier leadership, and the uploads that it has asked for.
func (t *tiered) enterEpochLocked(leaderEpoch int32) {
	if t.leaderEpoch != leaderEpoch {
		t.leaderEpoch = leaderEpoch
		t.driver.interruptLocked()
		t.driver.state = driverState{}
	}
}

// addFactsLocked takes the limits of a decision from the manifest.
func (t *tiered) addFactsLocked(d *decision, now time.Time) {
	d.manifest = t.store.Current()
	cleanUpTo := t.diskTargetLocked()
	expiredBelow, nextExpiry := compactionOf(d.manifest).Expired(d.premises.delays, now)
	t.wantedFloor = min(cleanUpTo, expiredBelow)
	d.tierExpiry = nextExpiry
	d.facts.Tier = &coord.TierFacts{CleanUpTo: cleanUpTo, ExpiredBelow: min(expiredBelow, t.recordedFloor())}
}

// recordedFloor returns how far the metadata let a tiered partition remove tombstones and markers. If the topic leaves its tier later,
// the manifest is gone, and only this record shows that broker 3 has missed a tombstone (T20).
func (t *tiered) recordedFloor() int64 {
	if p := t.r.c.o.Image().Partition(t.r.log.Name()); p != nil {
		return p.Integrity.Value().TierFloor
	}
	return 0
}

// PendingFloor returns the offset that a tiered replica needs to have in the metadata, or 0.
func (r *Replica) PendingFloor() int64 {
	t := r.tier.Load()
	if t == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if wanted := max(t.wantedFloor, r.log.Partition().FetchFloor()); wanted > t.recordedFloor() {
		return wanted
	}
	return 0
}

// requestFloor must not be called with Replica.mu held.
func (r *Replica) requestFloor() {
	if r.PendingFloor() > 0 {
		r.c.o.Record(r.id())
	}
}

// tombstones takes the runs for a permit from the manifest, which knows only the first and the last tombstone of each span. The store
// is not searched for a group that stands between them, so the others stay until it has passed the last. The offset of a request does
// divide a span, or it would never be met.
func (t *tiered) tombstones(requests coord.Requests) (found permit.Tombstones, known bool) {
	m := t.store.Writable()
	if m == nil {
		return found, false
	}
	c, delays := &m.Compaction, t.r.premises().delays
	found.CleanUpTo, found.CompactedBelow, found.InTier = c.CleanUpTo, c.CleanUpTo, true
	if len(c.Tombstones) == 0 {
		return found, true
	}
	found.First, found.LogBytes, found.LastPassMs = c.Tombstones[0].First, m.DataBytes(), c.Sifts[len(c.Sifts)-1].First
	for _, span := range c.Tombstones {
		found.Spans = append(found.Spans, coord.Span{First: span.First, End: span.Last + 1, Bytes: span.Bytes})
		within := func(end int64) int64 { return min(max(end-1, span.First), span.Last) }
		a, b := within(requests.RemoveBelow), within(requests.ErasedBelow)
		for _, offset := range slices.Compact([]int64{span.First, min(a, b), max(a, b), span.Last}) {
			if at, ok := c.ExpiresAt(offset, delays); ok {
				found.Runs = append(found.Runs, coord.Run{End: offset + 1, DueMs: at.UnixMilli()})
			}
		}
	}
	found.Horizons = found.Runs
	return found, true
}

// redirect adapts a client's request to a tiered topic. A disk is never compacted further than the tier, so the leader turns to that first.
func (t *tiered) redirect(req request) request {
	o := t.r.log.Partition().Offsets()
	// A disk purges the records below the log start only when it follows the tier beyond them.
	if onlyDeleted := 0 < req.upTo && req.upTo <= o.LogStart; onlyDeleted && o.LogStart < o.HighWatermark {
		req.upTo = o.LogStart + 1
	}
	if t.r.leads() {
		if inTier := max(compactionOf(t.store.Writable()).CleanUpTo, o.LogStart); inTier < req.upTo {
			req.driver = &t.driver
			req.cleanUpTo = min(req.cleanUpTo, inTier)
		}
	}
	req.cleanUpTo = max(req.cleanUpTo, o.LogStart) // Nothing makes a disk follow the tier into records that are deleted.
	return req
}

// addToSummaryLocked lets the tier stand for the partition on its leader. Of the two copies' failures, it shows the longer series.
func (t *tiered) addToSummaryLocked(s *status.Summary) {
	state := &t.driver.state
	s.Load = s.Load.Worst(state.load())
	if !t.r.leadsLocked() {
		return
	}
	c := compactionOf(t.store.Current())
	tombstones, tombstoneBytes := c.Tombstones.Total()
	markers, markerBytes := c.Markers.Total()
	s.Retained = cleaner.Retained{Tombstones: tombstones, Markers: markers, Bytes: tombstoneBytes + markerBytes}
	s.Surveyed = c.CleanUpTo > 0
	s.LastPass = state.history.LastPass
	if state.failures > s.Failures {
		s.Failures, s.Failure = state.failures, state.failure
	}
}
