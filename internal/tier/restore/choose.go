package restore

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/backup"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/protocol/private"
)

// topic is a topic that can be restored.
type topic struct {
	backup.Topic
	// deleted is set if its cluster no longer had it.
	deleted bool
	// unsaved is set if it is not in the saved metadata. written is then the time of a manifest, in Unix milliseconds.
	unsaved bool
	written int64
	// existing is nil unless this cluster has the topic already.
	existing *metadata.Topic

	// newID is its id in this cluster. ends has the first new offset of each partition that is restored.
	newID model.UUID
	ends  map[int32]int64
	// reach is nil until its partitions were surveyed.
	reach []reach
}

// key is the id under which a backup has the topic's offsets.
func (t *topic) key() model.UUID { return cmp.Or(t.TierID, t.ID) }

// chooseTopics returns the topics that the user has asked for.
func (j *job) chooseTopics(ctx context.Context, src *source) (chosen []*topic, err error) {
	img := j.o.Image()
	all, err := j.withUnsaved(ctx, src, j.savedTopics(img, src))
	if err != nil {
		return nil, err
	}
	j.known, j.metadataOffset = all, src.series.Newest.MetadataOffset
	live := map[model.UUID]*metadata.Topic{}
	for t := range img.AllTopics() {
		live[t.ID], live[cmp.Or(t.TierID, t.ID)] = t, t
	}
	byName := map[string][]*topic{}
	for _, t := range all {
		t.newID = j.newID(t)
		if t.existing = live[cmp.Or(t.TierID, t.newID)]; j.from == j.owner {
			t.deleted = t.existing == nil
		}
		byName[t.Name], byName[t.key().String()] = append(byName[t.Name], t), []*topic{t}
		switch {
		case !j.args.All:
		case !t.deleted:
			chosen = append(chosen, t)
		case !t.TierID.IsZero() && t.existing == nil:
			j.warn("topic %s had been deleted and is left out; it can be restored by its tier id, %s", t.Name, t.TierID)
		}
	}
	for _, name := range j.args.Topics {
		t, err := j.chooseOne(name, byName)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(chosen, t) {
			chosen = append(chosen, t)
		}
	}
	return chosen, nil
}

// chooseOne prefers a deleted topic of this cluster, and one that another cluster still had.
func (j *job) chooseOne(name string, byName map[string][]*topic) (*topic, error) {
	own := j.from == j.owner
	found := slices.DeleteFunc(slices.Clone(byName[name]), func(t *topic) bool { return t.deleted != own })
	if len(found) == 0 && own { // An interrupted restore may have given it its new name.
		found = slices.DeleteFunc(slices.Clone(byName[j.args.As]), func(t *topic) bool { return t.deleted })
	}
	if len(found) == 0 {
		found = byName[name]
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) == 0 && own:
		return nil, refuse("this cluster keeps no deleted topic %.250q: only a tiered topic is kept, for remote.log.delete.delay.ms; "+
			"for a topic of another cluster, add --from with an id that kbroker tier backups shows", name)
	case len(found) == 0:
		return nil, refuse("the backup %s has no topic %.250q; --all --dry-run shows those that it has", j.from, name)
	}
	var ids []string
	for _, t := range found {
		ids = append(ids, t.key().String())
	}
	return nil, refuse("%d topics had the name %s; name one by its tier id: %s", len(found), name, strings.Join(ids, ", "))
}

// savedTopics returns the topics of the saved metadata. Of its own topics, this cluster knows more than that.
func (j *job) savedTopics(img *metadata.Image, src *source) (topics []*topic) {
	if j.from != j.owner {
		for _, t := range src.Topics {
			topics = append(topics, &topic{Topic: t, deleted: src.deleted[t.TierID]})
		}
		return topics
	}
	saved := map[model.UUID]backup.Topic{}
	for _, t := range slices.Concat(src.Topics, j.o.DeletedTopics()) {
		saved[t.ID] = t
	}
	for _, t := range src.Topics { // Metadata that were put back know a restored topic by its former id.
		if d := img.TierDeletion(t.TierID); d != nil && t.Undoes(j.owner, d) {
			saved[d.TopicID] = t
		}
	}
	clear(src.deleted)
	for d := range img.TierDeletions() {
		if src.deleted[d.ID] = true; backup.Restorable(img, d) {
			t, known := saved[d.TopicID]
			t.Name, t.ID, t.TierID, t.Partitions = d.Topic, d.TopicID, d.ID, d.Partitions
			topics = append(topics, &topic{Topic: t, unsaved: !known})
		}
	}
	for t := range img.AllTopics() {
		if t.Tiered() {
			topics = append(topics, &topic{Topic: backup.Topic{Name: t.Name, ID: t.ID, TierID: t.TierID}})
		}
	}
	return topics
}

// withUnsaved adds the topics that only their manifests show. They were created or tiered after the metadata were saved.
func (j *job) withUnsaved(ctx context.Context, src *source, topics []*topic) ([]*topic, error) {
	tiers, err := children(ctx, j.store, manifest.TopicsPrefix, model.ParseUUID)
	if err != nil {
		return nil, err
	}
	known, byName := map[model.UUID]bool{}, map[string]*topic{}
	for _, t := range topics {
		if known[t.TierID] = true; !t.deleted {
			byName[t.Name] = t
		}
	}
	var found []*topic
	for _, id := range tiers {
		if !known[id] && !src.deleted[id] {
			found = append(found, &topic{Topic: backup.Topic{ID: id, TierID: id}, unsaved: true})
		}
	}
	if err := inParallel(ctx, found, j.identify); err != nil {
		return nil, err
	}
	for _, t := range found {
		switch other := byName[t.Name]; {
		case t.Name == "":
			continue
		case other == nil:
			byName[t.Name] = t
		case other.key() == t.TierID:
			other.TierID = t.TierID
			continue
		case t.written > max(other.written, src.series.Newest.Written):
			byName[t.Name], other.deleted = t, true
		default:
			t.deleted = true
		}
		topics = append(topics, t)
	}
	return topics, nil
}

// identify gives a topic the name in its manifests, if they belong to the backup's cluster.
func (j *job) identify(ctx context.Context, t *topic) error {
	switch m, err := firstManifest(ctx, j.store, t.TierID); {
	case err != nil:
		return err
	case m != nil:
		if !m.Deleted && (m.Owner == j.from || m.Restored.From == j.from) {
			t.Name, t.written = m.Topic, m.Written
		}
		return nil
	}
	used, err := hasObjects(ctx, j.store, manifest.TopicPrefix(t.TierID))
	if used && slices.Contains(j.args.Topics, t.TierID.String()) {
		t.Name = t.TierID.String()
	} else if used {
		j.warn("the tier %s has objects, but neither the saved metadata nor a manifest says whose they are; "+
			"unless another cluster uses them, restore them by that id with --as NAME", t.TierID)
	}
	return err
}

func parsePartition(name string) (int32, error) {
	index, err := strconv.ParseUint(name, 10, 31)
	if err == nil && index >= private.MaxRestoredPartitions {
		err = strconv.ErrRange
	}
	return int32(index), err
}
