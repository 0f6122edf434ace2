package metadata

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Disks that were put back from a backup look like a restart, but the bucket may have later records. The records of this file let the
// cluster decide once which of the two has happened. docs/internals/tier-ownership.md explains the design.

const (
	kindTierRuns    recordKind = 80
	kindTierVerdict recordKind = 81
	kindTierMarks   recordKind = 82
)

// maxTierRuns bounds the list of runs. A cluster that restarts more often without reaching its bucket forgets the run of its last stamp,
// and then compares every partition as it does after a restore.
const maxTierRuns = 16

// TierRun is a period in which some node of the cluster was always running, so that the metadata cannot have gone back.
type TierRun struct {
	// ID is random, so that a restored cluster does not repeat the runs that followed its backup.
	ID model.UUID
	// FirstBrokerEpoch is the first one that was given out in the run.
	FirstBrokerEpoch int64
	// Decided is set once a restore at the start of the run is ruled out, or the partitions that it concerns are marked.
	Decided bool
}

// TierRuns is what a cluster knows about its own restarts, with the oldest run first. It is immutable. It is empty
// unless the cluster owns a bucket.
type TierRuns []TierRun

// Tracked reports whether the cluster keeps track of its runs.
func (r TierRuns) Tracked() bool { return len(r) > 0 }

// Undecided reports whether the whole cluster has stopped, and no broker has read the stamps in the bucket since.
func (r TierRuns) Undecided() bool { return r.Tracked() && !r[len(r)-1].Decided }

// Current returns the ID of the present run, or zero.
func (r TierRuns) Current() model.UUID {
	if !r.Tracked() {
		return model.UUID{}
	}
	return r[len(r)-1].ID
}

// With adds a run.
func (r TierRuns) With(run TierRun) TierRuns {
	return append(slices.Clone(r[max(0, len(r)+1-maxTierRuns):]), run)
}

// AllDecided returns the runs after a verdict.
func (r TierRuns) AllDecided() TierRuns {
	r = slices.Clone(r)
	for i := range r {
		r[i].Decided = true
	}
	return r
}

// SurvivedBy reports whether a running broker rules the restore out. For example, a new controller begins a run with broker epoch 12,
// and then gets a heartbeat with epoch 9. That process has been running all the time, so the cluster has not stopped after all.
func (r TierRuns) SurvivedBy(brokerEpoch int64) bool {
	oldest := slices.IndexFunc(r, func(run TierRun) bool { return !run.Decided })
	return oldest >= 0 && brokerEpoch < r[oldest].FirstBrokerEpoch
}

// Knows reports whether these metadata have seen a broker start, and what it has found in the bucket. If run A was followed by a run
// that began with broker epoch 12, they know epoch 11 of A. Epoch 12 of A was given out after the backup that they come from. If A is
// still undecided they know none of its starts, because the verdict may have come after the backup too.
func (r TierRuns) Knows(run model.UUID, brokerEpoch int64) bool {
	switch i := slices.IndexFunc(r, func(known TierRun) bool { return known.ID == run }); {
	case i < 0:
		return false
	case i == len(r)-1:
		return true
	default:
		return r[i].Decided && brokerEpoch < r[i+1].FirstBrokerEpoch
	}
}

// TierVerdict is what the stamps in the bucket show.
type TierVerdict uint8

const (
	// TierStampsKnown means that the metadata know every broker that has changed the bucket.
	TierStampsKnown TierVerdict = iota
	// TierStampsUnknown means that the bucket was changed by a broker that the metadata do not know, or by another cluster.
	TierStampsUnknown
	// TierStampsMissing means that the bucket has no stamp of an earlier run.
	TierStampsMissing
)

// NeedsComparison reports whether a verdict leaves every tiered partition to be compared with its tier. Missing stamps are normal once
// the question is decided, because the brokers then delete those of earlier runs.
func (r TierRuns) NeedsComparison(v TierVerdict) bool {
	return v == TierStampsUnknown || (v == TierStampsMissing && r.Undecided())
}

// TierRunsRecord replaces the list of runs.
type TierRunsRecord struct {
	Runs TierRuns
}

// TierVerdictRecord ends TierRuns.Undecided. The marks that it calls for are in the same batch.
type TierVerdictRecord struct {
	Run     model.UUID
	Verdict TierVerdict
}

// TierMark names a partition. In a leader's report, LeaderEpoch is the one in which it has compared its log.
type TierMark struct {
	ID          model.PartitionID
	LeaderEpoch int32
}

// TierMarksRecord adds partitions to Topic.TierUnchecked, or removes them.
type TierMarksRecord struct {
	Unchecked  bool
	Partitions []TierMark
}

func (*TierRunsRecord) kind() recordKind    { return kindTierRuns }
func (*TierVerdictRecord) kind() recordKind { return kindTierVerdict }
func (*TierMarksRecord) kind() recordKind   { return kindTierMarks }

func (r *TierRunsRecord) code(c *coder) {
	list(c, (*[]TierRun)(&r.Runs), 18, func(run *TierRun) {
		c.uuid(&run.ID)
		c.i64(&run.FirstBrokerEpoch)
		c.boolean(&run.Decided)
	})
}

func (r *TierVerdictRecord) code(c *coder) {
	c.uuid(&r.Run)
	c.u8((*uint8)(&r.Verdict))
}

func (r *TierMarksRecord) code(c *coder) {
	c.boolean(&r.Unchecked)
	list(c, &r.Partitions, 18, func(m *TierMark) {
		c.uuid(&m.ID.Topic)
		c.i32(&m.ID.Partition)
		c.i32(&m.LeaderEpoch)
	})
}

func (r *TierRunsRecord) applyTier(b *Builder) error {
	if !r.Runs.Tracked() || b.next.tierStore.Owner.IsZero() {
		return mismatch("%d runs with the store of %s", len(r.Runs), b.next.tierStore.Owner)
	}
	b.next.tierRuns = r.Runs
	return nil
}

func (r *TierVerdictRecord) applyTier(b *Builder) error {
	if r.Run != b.next.tierRuns.Current() || r.Verdict > TierStampsMissing {
		return mismatch("verdict %d on the run %s", r.Verdict, r.Run)
	}
	b.next.tierRuns = b.next.tierRuns.AllDecided()
	return nil
}

func (r *TierMarksRecord) applyTier(b *Builder) error {
	copied := map[model.UUID]*Topic{}
	for _, m := range r.Partitions {
		e, err := b.edit(m.ID.Topic)
		if err != nil {
			return err
		}
		t := e.topic
		if !t.Tiered() || t.Partition(m.ID.Partition) == nil {
			return mismatch("partition %d of topic %s has no tier to compare", m.ID.Partition, t.Name)
		}
		if copied[t.ID] == nil { // Earlier images share the list.
			marks := make([]bool, len(t.Partitions))
			copy(marks, t.tierUnchecked)
			t.tierUnchecked, copied[t.ID] = marks, t
		}
		t.tierUnchecked[m.ID.Partition] = r.Unchecked
	}
	for _, t := range copied {
		if !slices.Contains(t.tierUnchecked, true) {
			t.tierUnchecked = nil
		}
	}
	return nil
}

// TierUnchecked reports whether a partition's leader has to compare its log with the tier before it takes writes.
func (t *Topic) TierUnchecked(index int32) bool {
	return index >= 0 && int(index) < len(t.tierUnchecked) && t.tierUnchecked[index]
}

// AwaitsTierCheck reports whether the leader of a partition should tell the controller that its log continues the tier.
func (t *Topic) AwaitsTierCheck(index int32) bool {
	p := t.Partition(index)
	return t.Tiered() && p != nil && (t.TierUnchecked(index) || p.RecoversAlone())
}

// RecoversAlone reports whether the only replica was elected after a crash. No follower joins its ISR to end that state, so without
// a report it would claim its tier again after every restart.
func (p *Partition) RecoversAlone() bool {
	return p.Recovering && len(p.Replicas) == 1 && p.Leader != model.NoLeader
}

// HasUncheckedTiers reports whether TierUnchecked holds for any partition.
func (t *Topic) HasUncheckedTiers() bool { return t.tierUnchecked != nil }

// TierRuns returns what the cluster knows about its restarts. A Delta does not list its changes.
func (img *Image) TierRuns() TierRuns { return img.tierRuns }

// RestoreRuledOut reports whether the in-sync replicas of a partition are known to have all that its tier has. The topic need not exist.
func (img *Image) RestoreRuledOut(tp model.TopicPartition) bool {
	t := img.Topic(tp.Topic)
	return img.tierRuns.Tracked() && !img.tierRuns.Undecided() && (t == nil || !t.TierUnchecked(tp.Partition))
}

func (img *Image) yieldTierRuns(yield func(Record) bool) bool {
	if img.tierRuns.Tracked() && !yield(&TierRunsRecord{Runs: img.tierRuns}) {
		return false
	}
	for t := range img.AllTopics() {
		var marks []TierMark
		for i, unchecked := range t.tierUnchecked {
			if unchecked {
				marks = append(marks, TierMark{ID: model.PartitionID{Topic: t.ID, Partition: int32(i)}})
			}
		}
		if marks != nil && !yield(&TierMarksRecord{Unchecked: true, Partitions: marks}) {
			return false
		}
	}
	return true
}
