package compaction

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction/passes"
	"github.com/kbroker/kbroker/internal/broker/compaction/permit"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Every replica obeys the permit in the metadata. Only the leader issues one, so it tells package permit which tombstones it has. That
// package explains why, with an example.

func (r *Replica) needsPermit(img *metadata.Image) bool {
	return permit.Needed(img, r.log.Name().Topic)
}

// permitted is what the readers of a log allow, and what clients have asked for.
type permitted struct {
	// below is the offset below which the log may lose tombstones. changesAt is when time alone raises it without a permit, or zero.
	below     int64
	changesAt time.Time
	requests  coord.Requests
}

// permitted reads the permit. It takes the log's lock.
//
// A cluster under Apache Kafka's controllers has no permits. Each replica then asks coord.Keep by itself, and no group is waited for.
func (r *Replica) permitted(now time.Time) (p permitted) {
	img, log := r.c.o.Image(), r.log.Partition()
	if model.IsInternalTopic(r.log.Name().Topic) {
		return permitted{below: coord.NoHold}
	}
	record := img.Removal(r.id())
	r.locked(func() { p.requests = r.mu.requests })
	p.requests = p.requests.With(permit.Requests(record, log))
	if img.Policy().Permits {
		p.below = permit.Below(record, log)
		return p
	}
	own := r.disk().inventoried()
	own.Requests = p.requests
	facts := own.KeepFacts(log.Config(), log.LogStartOffset())
	p.below = coord.Keep(facts, now.UnixMilli()).Below
	if ms, ok := facts.NextChange(now.UnixMilli()); ok {
		p.changesAt = time.UnixMilli(ms)
	}
	return p
}

// permits returns nil unless the replica leads, and has had something to permit.
func (r *Replica) permits() *permit.Leader {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.permits
}

// offerTombstones has a leader permit the removal of what is due. It reports whether a leader cannot do that yet. Replica.mu must not be held.
func (r *Replica) offerTombstones(decided *decision, now time.Time) (notYet bool) {
	r.mu.Lock()
	leads, epoch := r.leadsLocked(), r.mu.leaderEpoch
	r.mu.Unlock()
	if !leads || !r.needsPermit(r.c.o.Image()) {
		return false
	}
	tombstones, known := r.tombstones(decided)
	if !known {
		return true
	}
	img := r.c.o.Applied()
	if p := img.Partition(r.log.Name()); p == nil || p.LeaderEpoch != epoch || !img.Policy().Permits {
		r.checkAt(now.Add(passes.MinRetry)) // The broker is still applying the election.
		return true
	}
	facts := permitOwner{r}.Facts(img, now)
	if leader := r.permitsIn(epoch, facts.NeedLeader(&tombstones)); leader != nil {
		leader.Offer(tombstones, facts)
	}
	return false
}

// permitsIn is permits for a leader epoch, which may have ended. It creates the state if that is needed.
func (r *Replica) permitsIn(epoch int32, needed bool) *permit.Leader {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.leaderEpoch != epoch {
		return nil
	}
	if r.mu.permits == nil && needed {
		r.mu.permits = r.c.permits.NewLeader(permitOwner{r}, epoch)
	}
	return r.mu.permits
}

// tombstones describes the compacted part of the log, or of its tier. It returns false until that is known.
func (r *Replica) tombstones(decided *decision) (t permit.Tombstones, known bool) {
	if tier := decided.premises.tier; tier != nil {
		t, known = tier.tombstones(decided.permitted.requests)
	} else {
		t, known = r.disk().tombstones(decided)
	}
	t.LastData, t.Requests = decided.removal.LastData, decided.permitted.requests
	return t, known
}

// inventoried returns what the last pass has found out about the tombstones on the disk.
func (d *disk) inventoried() permit.Tombstones {
	d.r.mu.Lock()
	defer d.r.mu.Unlock()
	return d.inventoriedLocked()
}

func (d *disk) inventoriedLocked() permit.Tombstones {
	t := permit.Tombstones{LastPassMs: d.lastPassMs}
	if has := &d.inventory; has.retained.Tombstones > 0 && !has.retained.LacksHorizons() {
		t.First, _ = has.retained.FirstTombstone()
		t.Horizons, t.Spans, t.LogBytes = has.runs, has.retained.Spans(), has.logBytes
	}
	return t
}

func (d *disk) tombstones(decided *decision) (t permit.Tombstones, known bool) {
	r := d.r
	firstBase := r.log.Partition().FirstSegmentBase()
	r.mu.Lock()
	defer r.mu.Unlock()
	has := &d.inventory
	if has.listed {
		t = d.inventoriedLocked()
	}
	t.CleanUpTo = r.mu.machine.Progress().CleanUpTo
	// A truncation may have lowered the limit since the decision.
	t.CompactedBelow = min(decided.removal.Copies.TombstonesBelow, r.mu.machine.Limits().TombstonesBelow)
	switch {
	case has.retained.LacksHorizons(): // The pass that sets them is due.
		return t, false
	case has.surveyed && has.listed:
		t.Runs = decided.facts.Readers.Postpone(t.Horizons, t.First, t.CompactedBelow) // They are due when the readers' time ends.
		return t, true
	}
	hasNone := has.surveyed && has.retained.Tombstones == 0
	hasNoCleanPart := t.CleanUpTo <= firstBase
	return t, hasNone || hasNoCleanPart
}

// needsListing reports whether a leader has to read its log to find the tombstones that it is to permit.
//
// A follower never does. It may keep a tombstone that the leader never permits, because the leader has compacted further and has
// dropped it for a newer value. That key is alive, so the tombstone can wait for the follower's next pass, as in Kafka.
func (r *Replica) needsListing(has *inventory) bool {
	if !has.surveyed || has.retained.Tombstones == 0 || has.retained.LacksHorizons() || !r.needsPermit(r.c.o.Image()) {
		return false
	}
	_, wantsSearch := r.permits().WantedSearch()
	return r.leads() && (!has.listed || wantsSearch)
}

// listTombstones reads what a permit needs and no pass has told: all runs after a truncation, or else a part of one.
func (d *disk) listTombstones(ctx context.Context) error {
	r := d.r
	r.mu.Lock()
	from, _ := d.inventory.retained.FirstTombstone()
	to := r.mu.machine.Progress().CleanUpTo
	found := func(runs []coord.Run) { d.inventory.runs, d.inventory.listed = runs, true }
	if search, wanted := r.mu.permits.WantedSearch(); wanted && d.inventory.listed {
		from, to, found = search.From, search.To, search.Found
	}
	r.mu.Unlock()

	runs, err := cleaner.TombstoneRuns(ctx, r.log.Partition(), from, to, r.c.pacer.Throttle())
	if err != nil {
		return err
	}
	return d.driver.store(ctx, func() { found(runs) })
}

// GroupsMoved reports partitions in which a group that held tombstones has moved or is gone.
func (c *Compactor) GroupsMoved(ids []model.PartitionID) {
	for _, id := range ids {
		if r, err := c.o.Lookup(id.Topic, id.Partition); err == nil {
			r.permits().GroupMoved()
		}
	}
}

// applyToPermits has the logs checked that have got a permit, and the leaders ask again whose answers are outdated.
func (c *Compactor) applyToPermits(d *metadata.Delta) {
	for _, id := range d.Removals {
		if r, err := c.o.Lookup(id.Topic, id.Partition); err == nil {
			r.checkAt(time.Now())
		}
	}
	topics, all := permit.OutdatedBy(d)
	for _, topic := range topics {
		for i := range topic.Partitions {
			if r, err := c.o.Lookup(topic.ID, int32(i)); err == nil {
				r.permits().AskAgainNow()
			}
		}
	}
	if all {
		for r := range c.compactedReplicas {
			r.permits().AskAgainNow()
		}
	}
}

// reportUnusableDefault covers groups that are named in the broker's own file, which Apache Kafka's controllers cannot wait for.
func (c *Compactor) reportUnusableDefault(img *metadata.Image) {
	refusal := img.Policy().RequireOwnControllers("Topics with " + metadata.HeldGroupsKey)
	if refusal == nil {
		return
	}
	if cfg, err := c.o.Config().StoredTopic(nil); err == nil && len(cfg.HeldGroups) > 0 {
		c.o.Logger.Error("this broker's default for "+metadata.HeldGroupsKey+" has no effect yet", zap.Error(refusal))
	}
}

// permitOwner is a replica as package permit sees it.
type permitOwner struct{ r *Replica }

func (o permitOwner) Name() model.TopicPartition { return o.r.log.Name() }
func (o permitOwner) ID() model.PartitionID      { return o.r.id() }
func (o permitOwner) Has(l *permit.Leader) bool  { return !o.r.removed.Load() && o.r.permits() == l }
func (o permitOwner) CheckAt(at time.Time)       { o.r.checkAt(at) }

func (o permitOwner) Facts(img *metadata.Image, now time.Time) *permit.Facts {
	return permit.Gather(img, o.r.id(), o.r.log.Partition(), o.r.interval(), now)
}
