package salvage

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
)

// family is the topics that were created under one name.
type family struct {
	name    string
	members []*metadata.Topic
	// evidence holds the ids of the topics that show the damage. Commit records them (salvage.V4).
	evidence []string
}

// markedPrefix is how much of a topic's name survives in every name of a folder and in a recovered name.
const markedPrefix = 200

func prefixOf(name string) string { return name[:min(len(name), markedPrefix)] }

// damagedFamilies returns the families that a change of the image shows as damaged.
func damagedFamilies(d *metadata.Delta) []*family {
	var families []*family
	add := func(name, id string) {
		i := slices.IndexFunc(families, func(f *family) bool { return prefixOf(f.name) == prefixOf(name) })
		if i < 0 {
			i, families = len(families), append(families, newFamily(d.New, name))
		}
		families[i].evidence = append(families[i].evidence, id)
	}
	for _, res := range d.Configs {
		if res.Type == metadata.ResourceMergedTopic {
			for id := range d.New.Config(res.Type, res.Name) {
				add(res.Name, id)
			}
		}
	}
	for i := range d.Topics {
		if t := &d.Topics[i]; t.Old == nil || t.Renamed() {
			if name, ok := t.New.RecoveredFrom(); ok {
				add(name, t.New.ID.String())
			}
		}
	}
	return families
}

func newFamily(img *metadata.Image, name string) *family {
	f := &family{name: name}
	for t := range img.TopicsFrom(prefixOf(name)) {
		if !strings.HasPrefix(t.Name, prefixOf(name)) {
			break
		}
		if first, recovered := t.RecoveredFrom(); f.bears(t.Name) || recovered && f.bears(first) {
			f.members = append(f.members, t)
		}
	}
	return f
}

func (f *family) bears(name string) bool { return prefixOf(name) == prefixOf(f.name) }

func (f *family) member(id model.UUID) *metadata.Topic {
	if i := slices.IndexFunc(f.members, func(t *metadata.Topic) bool { return t.ID == id }); i >= 0 {
		return f.members[i]
	}
	return nil
}

// isInOrder reports whether the broker has nothing of the family, or has never had two topics under the name. A snapshot that
// lists one topic twice does no harm to its logs, and their checkpoints are worth keeping.
func (f *family) isInOrder(folders, all []*folder) bool {
	renamed := func(t *metadata.Topic) bool { _, ok := t.RecoveredFrom(); return ok }
	foreign := func(o *folder) bool {
		return f.bears(o.Topic) && (o.State == logdir.Stray || f.member(o.TopicID) == nil)
	}
	return len(folders) == 0 || !slices.ContainsFunc(f.members, renamed) && !slices.ContainsFunc(all, foreign)
}

// plan is what becomes of a family's folders. Those that it does not name become strays.
type plan struct {
	homes []home
	// orphans are in the order in which they must be marked: the newest folder of a partition comes last (salvage.V3).
	orphans []orphanFolder
}

// home is where a replica gets its log from.
type home struct {
	topic     *metadata.Topic
	partition int32
	// folder is nil when the replica has no log here.
	folder *folder
	// emptyBeside is set instead when the log had no records: a namesake has taken such a folder over, not set it aside.
	emptyBeside *folder
}

type orphanFolder struct {
	*folder
	id model.UUID
}

// plan decides about the folders of the family on one broker.
func (f *family) plan(broker int32, folders []*folder) plan {
	folders = slices.Clone(folders)
	lists.SortStableFunc(folders, func(a, b *folder) int { return cmp.Or(cmp.Compare(a.epoch, b.epoch), cmp.Compare(a.bytes, b.bytes)) })
	type key struct {
		id        model.UUID
		partition int32
	}
	newest, namesakes := map[key]*folder{}, map[int32]*folder{}
	for _, o := range folders {
		newest[key{o.TopicID, o.Partition}], namesakes[o.Partition] = o, o
	}
	var p plan
	for _, t := range f.members {
		for i := range int32(len(t.Partitions)) {
			if h, ok := homeOf(t, i, broker, newest[key{t.ID, i}], namesakes[i]); ok {
				p.homes = append(p.homes, h)
			}
		}
	}
	for _, o := range folders {
		var state *metadata.Partition
		if t := f.member(o.TopicID); t != nil {
			state = t.Partition(o.Partition)
		}
		switch isNewest := newest[key{o.TopicID, o.Partition}] == o; {
		case o.bytes == 0, state != nil && (isNewest || !isComplete(state, broker)):
		case isNewest:
			p.orphans = append(p.orphans, orphanFolder{o, deriveID(o.TopicID, broker)})
		default:
			p.orphans = append(p.orphans, orphanFolder{o, deriveID(o.TopicID, broker, o.Partition, o.epoch, o.bytes)})
		}
	}
	return p
}

// homeOf decides about one replica. ok is false when the broker's ordinary rules are right for it.
func homeOf(t *metadata.Topic, partition, broker int32, own, namesake *folder) (h home, ok bool) {
	h = home{topic: t, partition: partition}
	state := t.Partitions[partition]
	_, renamed := t.RecoveredFrom()
	switch {
	case !state.HasReplica(broker):
		return h, false
	case namesake == nil:
		return h, renamed // the checkpoints know the replica by its first name only, and would let it begin empty
	case !isComplete(state, broker):
	case own != nil:
		h.folder = own
	default:
		h.emptyBeside = namesake
	}
	return h, true
}

// isComplete reports whether the cluster relies on a replica for every committed record (salvage.V2).
func isComplete(p *metadata.Partition, broker int32) bool {
	awaited := p.Leader == model.NoLeader && slices.Contains(p.LastKnownELR, broker)
	return awaited || slices.Contains(slices.Concat(p.ISR, p.ELR), broker) || p.Directory(broker) == model.MissingDirectory
}

// deriveID returns a topic id that depends on its arguments alone (salvage.V3).
func deriveID(from ...any) (id model.UUID) {
	sum := sha256.Sum256(fmt.Appendln(nil, from...))
	copy(id[:], sum[:])
	id[0] &= 0x7f // the text of an id must not begin with a dash
	return id
}
