package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// This file decides when the disks may come from a backup, so that the leaders of tiered partitions must look at the bucket before they
// take writes. docs/internals/tier-ownership.md has the rules.

// runEvidence is what shows the active controller that the run in the metadata is still going on.
type runEvidence struct {
	// heartbeat is set once a registered broker has sent one, and begun is the last run that this controller has begun.
	heartbeat bool
	begun     model.UUID
}

// tierRunsAtStart adds to the records of a new broker process what it means for the tiers. clean is false after a crash, and for a
// disk that has gone back.
func (v *view) tierRunsAtStart(broker *metadata.RegisterBrokerRecord, clean bool, records []metadata.Record) ([]metadata.Record, error) {
	runs, evidence := v.img.TierRuns(), &v.sessions.run
	if !runs.Tracked() {
		return records, nil
	}
	if !evidence.heartbeat && evidence.begun != runs.Current() {
		evidence.begun = v.newID()
		runs = runs.With(metadata.TierRun{ID: evidence.begun, FirstBrokerEpoch: broker.Epoch})
		records = append(records, &metadata.TierRunsRecord{Runs: runs})
	}
	if clean {
		return records, nil
	}
	after, err := v.with(records...)
	if err != nil {
		return nil, err
	}
	// A snapshot of a running broker looks like a crash, and the stamps do not show what that process uploaded afterwards. A partition
	// that has kept a leader is not concerned, because the broker fetches from it.
	return append(records, after.markUnchecked(func(p *metadata.Partition) bool {
		return p.HasReplica(broker.ID) && (p.Leader == model.NoLeader || p.Recovering)
	})...), nil
}

// tierRunsAtHeartbeat returns the records that follow from a broker that is running.
func (v *view) tierRunsAtHeartbeat(brokerEpoch int64) []metadata.Record {
	v.sessions.run.heartbeat = true
	runs, store := v.img.TierRuns(), v.img.TierStore()
	ownsStore := !store.Owner.IsZero() && store.Access == metadata.TierOwned
	switch {
	case runs.SurvivedBy(brokerEpoch):
		return []metadata.Record{&metadata.TierRunsRecord{Runs: runs.AllDecided()}}
	case runs.Tracked() || !ownsStore:
		return nil
	}
	// Nothing is known about the time before the first run. Leaders that have compared their logs already clear these marks at once.
	first := metadata.TierRuns{{ID: v.newID(), FirstBrokerEpoch: v.img.NextBrokerEpoch(), Decided: true}}
	return append(v.markUnchecked(everyPartition), &metadata.TierRunsRecord{Runs: first})
}

func everyPartition(*metadata.Partition) bool { return true }

// markUnchecked returns the records that mark some of the tiered partitions.
func (v *view) markUnchecked(concerned func(*metadata.Partition) bool) (records []metadata.Record) {
	for t := range v.img.AllTopics() {
		if !t.Tiered() {
			continue
		}
		var marks []metadata.TierMark
		for i, p := range t.Partitions {
			if concerned(p) && !t.TierUnchecked(int32(i)) {
				marks = append(marks, metadata.TierMark{ID: model.PartitionID{Topic: t.ID, Partition: int32(i)}})
			}
		}
		if marks != nil {
			records = append(records, &metadata.TierMarksRecord{Unchecked: true, Partitions: marks})
		}
	}
	return records
}

// takeTierVerdict takes what a broker has found in the stamps.
func (v *view) takeTierVerdict(r *metadata.TierVerdictRecord) ([]metadata.Record, error) {
	switch runs := v.img.TierRuns(); {
	case !runs.Tracked() || r.Run != runs.Current():
		return nil, refuse(kerr.InvalidRequest, "The broker has compared the bucket with outdated metadata.")
	case runs.NeedsComparison(r.Verdict):
		return append(v.markUnchecked(everyPartition), r), nil
	case runs.Undecided():
		return []metadata.Record{r}, nil
	}
	return nil, nil
}

// takeCheckedTiers takes the report of leaders whose logs continue their tiers. It ignores those that no longer lead.
func (v *view) takeCheckedTiers(report *metadata.TierMarksRecord) (records []metadata.Record, _ error) {
	if report.Unchecked || !v.img.TierRuns().Tracked() {
		return nil, refuse(kerr.InvalidRequest, "The cluster expects no such report about its tiers.")
	}
	var cleared []metadata.TierMark
	for _, m := range report.Partitions {
		t := v.img.TopicByID(m.ID.Topic)
		if t == nil || !t.AwaitsTierCheck(m.ID.Partition) || t.Partitions[m.ID.Partition].LeaderEpoch != m.LeaderEpoch {
			continue
		}
		cleared = append(cleared, m)
		if c := v.newPartitionChange(t, m.ID.Partition); c.old.RecoversAlone() {
			c.recovering = false
			records = append(records, c.record())
		}
	}
	if cleared != nil {
		records = append(records, &metadata.TierMarksRecord{Partitions: cleared})
	}
	return records, nil
}
