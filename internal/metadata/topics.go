package metadata

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// The part of Builder that deals with topics and partitions.

// edit returns the topic with that id for writing: the first touch in a batch copies its list of partition pointers.
func (b *Builder) edit(id model.UUID) (*topicEdit, error) {
	if e := b.topics[id]; e != nil {
		if e.topic == nil {
			return nil, mismatch("topic %s was deleted in the same batch", id)
		}
		return e, nil
	}
	old := b.next.TopicByID(id)
	if old == nil {
		return nil, mismatch("topic %s does not exist", id)
	}
	c := *old
	c.Partitions = slices.Clone(old.Partitions)
	return b.begin(old, &c), nil
}

// begin enters a topic that this batch owns into both trees.
func (b *Builder) begin(old, t *Topic) *topicEdit {
	e := &topicEdit{old: old, topic: t}
	if b.topics == nil {
		b.topics = map[model.UUID]*topicEdit{}
	}
	b.topics[t.ID] = e
	b.order = append(b.order, e)
	b.next.byName = mapPut(b.next.byName, b.token, t.Name, t)
	b.next.byID = mapPut(b.next.byID, b.token, t.ID, t)
	return e
}

func (b *Builder) topic(r *TopicRecord) error {
	if r.Name == "" || r.ID.IsZero() {
		return mismatch("topic %q with id %s", r.Name, r.ID)
	}
	if t := b.next.Topic(r.Name); t != nil {
		return mismatch("topic %s with id %s: the name belongs to %s", r.Name, r.ID, t.ID)
	}
	if b.next.TopicByID(r.ID) != nil || b.topics[r.ID] != nil {
		return mismatch("topic %s with id %s: the id is taken", r.Name, r.ID)
	}
	b.begin(nil, &Topic{Name: r.Name, ID: r.ID})
	return nil
}

// renameTopic moves a topic to a free name. All its partitions count as changed, because their folders bear the name.
func (b *Builder) renameTopic(id model.UUID, name string) error {
	if t := b.next.Topic(name); t != nil {
		return mismatch("topic %s becomes %s: the name belongs to %s", id, name, t.ID)
	}
	e, err := b.edit(id)
	if err != nil {
		return err
	}
	b.next.byName = mapPut(mapRemove(b.next.byName, b.token, e.topic.Name), b.token, name, e.topic)
	e.topic.Name, e.changed = name, changedPartitions(nil, e.topic)
	return nil
}

func (b *Builder) removeTopic(r *RemoveTopicRecord) error {
	e, err := b.edit(r.ID)
	if err != nil {
		return err
	}
	t := e.topic
	e.topic = nil
	b.next.partitions -= len(t.Partitions)
	for _, list := range t.erased {
		b.next.erasedBytes -= list.Bytes()
	}
	if !b.next.underKRaft && b.next.Feature(FeatureKbrokerVersion) >= firstLevelWithDeletedTopics {
		b.rememberDeletion(&DeletedTopicRecord{Name: t.Name, ID: t.ID, LastIncarnation: b.next.lastIncarnation})
	}
	b.dropRemovals(t.ID)
	b.dropReaderNotes(t.ID)
	b.next.byName = mapRemove(b.next.byName, b.token, t.Name) // mutant: undead-topic
	b.next.byID = mapRemove(b.next.byID, b.token, t.ID)
	res := ConfigResource{ResourceTopic, t.Name}
	if b.next.Config(res.Type, res.Name) != nil {
		if b.configs == nil {
			b.configs = map[ConfigResource]bool{}
		}
		b.configs[res] = false
		b.next.configs = mapRemove(b.next.configs, b.token, res)
	}
	return nil
}

func (b *Builder) partition(r *PartitionRecord) error {
	e, err := b.edit(r.TopicID)
	if err != nil {
		return err
	}
	if int(r.Index) != len(e.topic.Partitions) {
		return mismatch("partition %s-%d: the next one is %d", e.topic.Name, r.Index, len(e.topic.Partitions))
	}
	p := r.State
	if before := e.topic.Partition(r.Index - 1); before != nil {
		share(&p.Directories, before.Directories)
		share(&p.Incarnations, before.Incarnations)
	}
	if err := b.finish(e, r.Index, &p); err != nil {
		return err
	}
	e.topic.Partitions = append(e.topic.Partitions, b.recent.intern(&p))
	b.next.partitions++
	return nil
}

func (b *Builder) changePartition(r *PartitionChangeRecord) error {
	return b.editPartition(r.TopicID, r.Index, func(p *Partition) {
		r.changeLists(p)
		p.PartitionEpoch++
		if r.Leader != NoLeaderChange {
			p.Leader = r.Leader
			p.LeaderEpoch++
		}
		if r.Recovering != nil {
			p.Recovering = *r.Recovering
		}
		if r.Integrity != nil {
			p.setIntegrity(r.Integrity)
		}
	})
}

// editPartition replaces a partition by a changed copy.
func (b *Builder) editPartition(topic model.UUID, index int32, change func(*Partition)) error {
	e, err := b.edit(topic)
	if err != nil {
		return err
	}
	old := e.topic.Partition(index)
	if old == nil {
		return mismatch("partition %s-%d does not exist", e.topic.Name, index)
	}
	p := &b.edited
	*p = *old
	change(p)
	if err := b.finish(e, index, p); err != nil {
		return err
	}
	e.topic.Partitions[index] = b.recent.intern(p)
	return nil
}

func (r *PartitionChangeRecord) changeLists(p *Partition) {
	replaceList(&p.Replicas, r.Replicas)
	replaceList(&p.ISR, r.ISR)
	replaceList(&p.Adding, r.Adding)
	replaceList(&p.Removing, r.Removing)
	replaceList(&p.ELR, r.ELR)
	replaceList(&p.LastKnownELR, r.LastKnownELR)
	replaceList(&p.Directories, r.Directories)
	replaceList(&p.Incarnations, r.Incarnations)
	if len(r.FormerISR.Members()) > 0 {
		p.FormerISR = r.FormerISR
	} else if r.FormerISR != nil {
		p.FormerISR = nil
	}
}

// replaceList takes nil for "unchanged".
func replaceList[T any](list *[]T, with []T) {
	if with != nil {
		*list = with
	}
}

// finish checks metadata.M3 and what every reader relies on, shares equal lists to save memory, and raises the counter of metadata.M5.
func (b *Builder) finish(e *topicEdit, index int32, p *Partition) error {
	n := len(p.Replicas)
	if n == 0 || len(p.Directories) != n || len(p.Incarnations) != n {
		return mismatch("partition %s-%d has %d replicas, %d directories and %d incarnations",
			e.topic.Name, index, n, len(p.Directories), len(p.Incarnations))
	}
	for i, r := range p.Replicas {
		if r < 0 || slices.Contains(p.Replicas[:i], r) {
			return mismatch("partition %s-%d has replicas %v", e.topic.Name, index, p.Replicas)
		}
	}
	for _, s := range [][]int32{p.ISR, p.Adding, p.Removing, p.ELR, p.LastKnownELR} {
		for _, r := range s {
			if !slices.Contains(p.Replicas, r) {
				return mismatch("partition %s-%d: %v is not among its replicas %v", e.topic.Name, index, s, p.Replicas)
			}
		}
	}
	if p.Leader != model.NoLeader && !slices.Contains(p.ISR, p.Leader) {
		return mismatch("partition %s-%d: leader %d is not in its ISR %v", e.topic.Name, index, p.Leader, p.ISR)
	}
	share(&p.ISR, p.Replicas)
	for _, i := range p.Incarnations {
		if i < 1 {
			return mismatch("partition %s-%d has incarnation %d", e.topic.Name, index, i)
		}
		b.next.lastIncarnation = max(b.next.lastIncarnation, i)
	}
	e.changed = append(e.changed, index)
	return nil
}
