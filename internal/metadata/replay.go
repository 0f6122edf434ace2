package metadata

import (
	"cmp"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

// Replayer makes the next image from records that are committed. It is as strict as a Builder, except in a cluster that
// has run the first release: there it makes the repairs of RepairKind (metadata.M9). It is for one goroutine and one use.
type Replayer struct {
	b        *Builder
	snapshot bool
	// namesakes are the topics of the name that a snapshot is listing; current takes the partitions that follow.
	namesakes []*listedTopic
	current   *listedTopic
}

// listedTopic is a topic as a snapshot lists it.
type listedTopic struct {
	*TopicRecord
	partitions []*PartitionRecord
}

// ReplayEntry begins the replay of one log entry on top of img.
func ReplayEntry(img *Image) *Replayer { return &Replayer{b: NewBuilder(img)} }

// ReplaySnapshot begins the replay of a snapshot.
func ReplaySnapshot() *Replayer { return &Replayer{b: NewBuilder(Empty()), snapshot: true} }

// Apply replays one record. Its error wraps ErrMismatch.
func (p *Replayer) Apply(r Record) error {
	switch {
	case !p.b.next.ranAtLevelZero():
		return p.b.Apply(r)
	case p.snapshot:
		return p.applyFromSnapshot(r)
	}
	return p.applyFromLog(r)
}

// Finish returns the image at that position of the log, and what changed.
func (p *Replayer) Finish(offset int64, epoch int32) (*Image, *Delta, error) {
	if p.snapshot {
		if err := p.finishSnapshot(); err != nil {
			return nil, nil, err
		}
	}
	p.b.SetPosition(offset, epoch)
	img, d := p.b.Build()
	return img, d, nil
}

func (p *Replayer) applyFromLog(r Record) error {
	switch r := r.(type) {
	case *TopicRecord:
		return p.createTopic(r)
	case *PartitionRecord:
		return p.changeTopic(r.TopicID, r)
	case *PartitionChangeRecord:
		return p.changeTopic(r.TopicID, r)
	case *RemoveTopicRecord:
		return p.changeTopic(r.ID, r)
	}
	return p.b.Apply(r)
}

// createTopic moves a topic that has the name out of the way first.
func (p *Replayer) createTopic(r *TopicRecord) error {
	if older := p.b.next.Topic(r.Name); older != nil && older.ID != r.ID {
		repair := Repair{Kind: RenamedTopic, Topic: r.Name, ID: older.ID}
		p.b.noteRepair(repair)
		if err := p.b.renameTopic(older.ID, RecoveredName(r.Name, older.ID)); err != nil {
			return err
		}
		if err := p.inheritConfig(repair); err != nil {
			return err
		}
	}
	return p.b.Apply(r)
}

// inheritConfig gives a renamed topic the configuration of its first name, without the retention.
func (p *Replayer) inheritConfig(r Repair) error {
	to := ConfigResource{ResourceTopic, RecoveredName(r.Topic, r.ID)}
	for key, value := range p.b.next.Config(ResourceTopic, r.Topic) {
		p.b.config(&ConfigRecord{Resource: to, Key: key, Value: &value})
	}
	return p.b.applyAll(UnlimitedRetention(to.Name))
}

// changeTopic skips a change that does not fit when a damaged snapshot explains it: two topics of one name displaced each
// other in the index, so the snapshot lacks one of them or holds an outdated state. A refused change leaves the topic as it was.
func (p *Replayer) changeTopic(id model.UUID, r Record) error {
	err := p.b.Apply(r)
	if err == nil {
		return nil
	}
	skipped := Repair{Kind: SkippedChange, ID: id}
	if t := p.b.next.TopicByID(id); t != nil {
		i := slices.IndexFunc(p.b.next.repairs, func(r Repair) bool { return r.Kind == RenamedTopic && (r.ID == id || r.Topic == t.Name) })
		if i < 0 {
			return err
		}
		skipped.Topic = p.b.next.repairs[i].Topic
	}
	p.b.noteRepair(skipped)
	return nil
}

// applyFromSnapshot holds topics back until their name ends. A snapshot is sorted by name, so namesakes are neighbours.
func (p *Replayer) applyFromSnapshot(r Record) error {
	switch r := r.(type) {
	case *TopicRecord:
		return p.listTopic(r)
	case *PartitionRecord:
		if p.current != nil && p.current.ID == r.TopicID {
			p.current.listPartition(r)
			return nil
		}
	}
	if err := p.flushNamesakes(); err != nil {
		return err
	}
	if c, ok := r.(*ConfigRecord); ok && p.isOutdated(c) {
		return nil
	}
	return p.b.Apply(r)
}

func (p *Replayer) listTopic(r *TopicRecord) error {
	if p.current != nil && p.current.Name != r.Name {
		if err := p.flushNamesakes(); err != nil {
			return err
		}
	}
	if i := slices.IndexFunc(p.namesakes, func(t *listedTopic) bool { return t.ID == r.ID }); i >= 0 {
		p.b.noteRepair(Repair{Kind: MergedTopic, Topic: r.Name, ID: r.ID})
		p.b.config(&ConfigRecord{Resource: ConfigResource{ResourceMergedTopic, r.Name}, Key: r.ID.String(), Value: new(string)})
		p.current = p.namesakes[i]
		return nil
	}
	p.current = &listedTopic{TopicRecord: r}
	p.namesakes = append(p.namesakes, p.current)
	return nil
}

// listPartition keeps the newer of two states of a partition (metadata.M4).
func (t *listedTopic) listPartition(r *PartitionRecord) {
	switch {
	case r.Index < 0 || int(r.Index) >= len(t.partitions):
		t.partitions = append(t.partitions, r) // the Builder refuses a wrong index
	case r.State.PartitionEpoch > t.partitions[r.Index].State.PartitionEpoch:
		t.partitions[r.Index] = r
	}
}

// firstIncarnation orders topics by age (metadata.M5).
func (t *listedTopic) firstIncarnation() int64 {
	first := int64(math.MaxInt64)
	for _, r := range t.partitions {
		for _, n := range r.State.Incarnations {
			first = min(first, n)
		}
	}
	return first
}

// flushNamesakes creates the topics of one name, oldest first, as the log has done.
func (p *Replayer) flushNamesakes() error {
	lists.SortStableFunc(p.namesakes, func(a, b *listedTopic) int { return cmp.Compare(a.firstIncarnation(), b.firstIncarnation()) })
	for _, t := range p.namesakes {
		if err := p.createTopic(t.TopicRecord); err != nil {
			return err
		}
		for _, r := range t.partitions {
			if err := p.b.Apply(r); err != nil {
				return err
			}
		}
	}
	p.namesakes, p.current = p.namesakes[:0], nil
	return nil
}

// isOutdated reports whether a snapshot's setting belongs to a deleted topic, or has been listed with a newer value.
func (p *Replayer) isOutdated(r *ConfigRecord) bool {
	if r.Resource.Type == ResourceTopic && p.b.next.Topic(r.Resource.Name) == nil {
		return true
	}
	value, listed := p.b.next.Config(r.Resource.Type, r.Resource.Name)[r.Key]
	if listed && r.Value != nil && *r.Value != value {
		p.b.noteRepair(Repair{Kind: ConflictingConfig, Topic: r.Resource.Name, Key: r.Key})
	}
	return listed
}

// finishSnapshot passes configurations on to renamed topics, because a snapshot lists them after all topics.
func (p *Replayer) finishSnapshot() error {
	if err := p.flushNamesakes(); err != nil {
		return err
	}
	for _, r := range p.b.next.repairs {
		if r.Kind != RenamedTopic {
			continue
		}
		if err := p.inheritConfig(r); err != nil {
			return err
		}
	}
	return nil
}
