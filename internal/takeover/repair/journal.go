package repair

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

// JournalGroup is the group whose committed offsets hold the unfinished repairs, as JSON in their metadata (repair.N3). That is the one place
// where both kinds of cluster store a client's note about a partition. So a repair can be seen and resumed from any machine, for
// offsets.retention.minutes after its last step.
const JournalGroup = "kbroker-takeover-mend"

func journalError(err error) error {
	if err == nil || errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return fmt.Errorf("the journal of repairs in group %s: %w", JournalGroup, err)
}

func (rp *Repairer) readJournal(ctx context.Context) ([]Repair, error) {
	repairs := []Repair{}
	topics, err := rp.Client.Kadm.ListTopicsWithInternal(ctx, model.GroupMetadataTopic)
	if err == nil && errors.Is(topics[model.GroupMetadataTopic].Err, kerr.UnknownTopicOrPartition) {
		return repairs, nil // a question to the coordinator would create the topic
	}
	offsets, err := rp.Client.Kadm.FetchOffsets(ctx, JournalGroup)
	if err != nil {
		return repairs, journalError(err)
	}
	for _, o := range offsets.Sorted() {
		r := Repair{Topic: o.Topic, Partition: o.Partition, resumed: true}
		if o.Err != nil {
			return nil, journalError(o.Err)
		}
		if json.Unmarshal([]byte(o.Metadata), &r.Steps) != nil || !r.valid() {
			return nil, journalError(fmt.Errorf("the entry of %s is not a repair; kbroker group delete removes the group", r.Key()))
		}
		r.Reasons = []string{fmt.Sprintf("an earlier repair has not ended; it ends with the replicas %v", r.Replicas)}
		repairs = append(repairs, r)
	}
	return repairs, nil
}

// valid reports whether a plan can have made these steps. Any client with permissions on the group can write to the journal.
func (s *Steps) valid() bool {
	all := lists.Sorted(slices.Concat(s.Replicas, s.Spare))
	return len(s.Replicas) >= 2 && len(s.Spare) <= 1 &&
		slices.Equal(all, lists.Sorted(s.working())) && len(slices.Compact(all)) == len(all)
}

// writeJournal stores the state of a repair. It retries, because the repair may just have moved the journal's coordinator.
func (rp *Repairer) writeJournal(ctx context.Context, r *Repair) error {
	text, err := json.Marshal(r.Steps)
	if err != nil {
		return err
	}
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: r.Topic, Partition: r.Partition, LeaderEpoch: model.NoEpoch, Metadata: string(text)})
	return rp.await(ctx, func(ctx context.Context) error {
		if err := rp.Client.Kadm.CommitAllOffsets(ctx, JournalGroup, offsets); err != nil {
			return fmt.Errorf("the repair cannot be noted in group %s: %w", JournalGroup, err)
		}
		return nil
	})
}

// removeFromJournal removes a repair from the journal, and the group with the last one.
func (rp *Repairer) removeFromJournal(ctx context.Context, r *Repair) error {
	return rp.await(ctx, func(ctx context.Context) error {
		deleted, err := rp.Client.Kadm.DeleteOffsets(ctx, JournalGroup, r.set())
		if err = cmp.Or(err, deleted.Error()); err != nil {
			return journalError(err)
		}
		if left, err := rp.readJournal(ctx); err != nil || len(left) > 0 {
			return err
		}
		_, err = rp.Client.Kadm.DeleteGroup(ctx, JournalGroup)
		return journalError(err)
	})
}

func (r *Repair) set() kadm.TopicsSet { return kadm.TopicsSet{r.Topic: {r.Partition: {}}} }
