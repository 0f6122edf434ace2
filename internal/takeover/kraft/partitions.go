package kraft

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// UnassignedDirectory is KRaft's directory of a replica that its broker has not placed yet. The image has zero for it.
var UnassignedDirectory = model.UUID{15: 1}

// Incarnation is the number of every replica under KRaft. A snapshot does not tell when a replica was added, so no other number
// would be the same for all readers (kraft.K4).
const Incarnation int64 = 1

func incarnations(replicas []int32) []int64 {
	return convert(replicas, func(int32) int64 { return Incarnation })
}

func (t *translator) addPartition(r *Partition) error {
	t.noteEligible(eligible{r.TopicID, r.PartitionID, r.ELR, r.LastKnownELR}, r.Replicas)
	if topic := t.current().TopicByID(r.TopicID); topic != nil && int(r.PartitionID) > len(topic.Partitions) {
		if t.early == nil {
			t.early = map[model.PartitionID]*Partition{}
		}
		t.early[model.PartitionID{Topic: r.TopicID, Partition: r.PartitionID}] = r
		return nil
	}
	for r != nil {
		if err := t.emit(&metadata.PartitionRecord{TopicID: r.TopicID, Index: r.PartitionID, State: r.state()}); err != nil {
			return err
		}
		next := model.PartitionID{Topic: r.TopicID, Partition: r.PartitionID + 1}
		r = t.early[next]
		delete(t.early, next)
	}
	return nil
}

func (r *Partition) state() metadata.Partition {
	p := metadata.Partition{
		Replicas: r.Replicas, ISR: r.ISR, Adding: r.Adding, Removing: r.Removing,
		ELR: among(r.Replicas, r.ELR), LastKnownELR: among(r.Replicas, r.LastKnownELR),
		Directories: convert(r.Directories, imageDirectory), Incarnations: incarnations(r.Replicas),
		Leader: r.Leader, LeaderEpoch: r.LeaderEpoch, PartitionEpoch: r.PartitionEpoch, Recovering: r.LeaderRecoveryState > 0,
	}
	if len(p.Directories) == 0 {
		p.Directories = make([]model.UUID, len(p.Replicas))
	}
	return p
}

func imageDirectory(id model.UUID) model.UUID {
	if id == UnassignedDirectory {
		return model.UUID{}
	}
	return id
}

// among returns the brokers that are replicas. Kafka can leave a removed replica in the ELR, which an image does not allow.
func among(replicas, brokers []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return !slices.Contains(replicas, id) })
}

// changed returns a list after a change, in which nil means unchanged.
func changed(change, old []int32) []int32 {
	if change == nil {
		return old
	}
	return change
}

func (t *translator) changePartition(r *PartitionChange) error {
	id := model.PartitionID{Topic: r.TopicID, Partition: r.PartitionID}
	old := partitionIn(t.current(), id)
	if old == nil {
		return fmt.Errorf("partition %d of topic %s does not exist: %w", r.PartitionID, r.TopicID, metadata.ErrMismatch)
	}
	replicas := changed(r.Replicas, old.Replicas)
	elr := t.eligibleOf(id, old)
	elr.ELR, elr.LastKnownELR = changed(r.ELR, elr.ELR), changed(r.LastKnownELR, elr.LastKnownELR)
	t.noteEligible(elr, replicas)
	out := &metadata.PartitionChangeRecord{
		TopicID: r.TopicID, Index: r.PartitionID, Leader: r.Leader, Replicas: r.Replicas, ISR: r.ISR, Adding: r.Adding, Removing: r.Removing,
		ELR: among(replicas, elr.ELR), LastKnownELR: among(replicas, elr.LastKnownELR), Directories: convert(r.Directories, imageDirectory),
	}
	if r.LeaderRecoveryState >= 0 {
		out.Recovering = new(r.LeaderRecoveryState > 0)
	}
	if len(out.Directories) == 0 {
		out.Directories = convert(r.Replicas, old.Directory)
	}
	out.Incarnations = incarnations(r.Replicas)
	return t.emit(out)
}

func partitionIn(img *metadata.Image, id model.PartitionID) *metadata.Partition {
	if topic := img.TopicByID(id.Topic); topic != nil {
		return topic.Partition(id.Partition)
	}
	return nil
}

// eligible has a partition's two lists as KRaft has them.
type eligible struct {
	TopicID           model.UUID
	Index             int32
	ELR, LastKnownELR []int32
}

func (s *State) eligibleOf(id model.PartitionID, p *metadata.Partition) eligible {
	if e, ok := s.unfiltered[id]; ok {
		return e
	}
	return eligible{id.Topic, id.Partition, p.ELR, p.LastKnownELR}
}

// noteEligible remembers lists that the image holds only in part. They decide whether ClearELR raises the partition epoch, and
// the controller refuses the ISR changes of a leader that has the wrong epoch.
func (s *State) noteEligible(e eligible, replicas []int32) {
	id, all := model.PartitionID{Topic: e.TopicID, Partition: e.Index}, slices.Concat(e.ELR, e.LastKnownELR)
	if len(among(replicas, all)) < len(all) {
		s.unfiltered[id] = e
	} else {
		delete(s.unfiltered, id)
	}
}

// clearELR changes only the partitions that have something to clear, as Kafka does. Their partition epochs rise.
func (t *translator) clearELR(name string) error {
	var changes []*PartitionChange
	for topic := range t.current().TopicsFrom(name) {
		if name != "" && topic.Name != name {
			break
		}
		for i, p := range topic.Partitions {
			if e := t.eligibleOf(model.PartitionID{Topic: topic.ID, Partition: int32(i)}, p); len(e.ELR)+len(e.LastKnownELR) > 0 {
				changes = append(changes, &PartitionChange{
					TopicID: topic.ID, PartitionID: int32(i), Leader: metadata.NoLeaderChange, LeaderRecoveryState: -1, ELR: []int32{}, LastKnownELR: []int32{},
				})
			}
		}
	}
	for _, change := range changes {
		if err := t.changePartition(change); err != nil {
			return err
		}
	}
	return nil
}

func (t *translator) removeTopic(topic model.UUID) error {
	maps.DeleteFunc(t.unfiltered, func(id model.PartitionID, _ eligible) bool { return id.Topic == topic })
	return t.emit(&metadata.RemoveTopicRecord{ID: topic})
}
