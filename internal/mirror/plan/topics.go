package plan

import (
	"maps"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

// Clash is the reason for skipping a topic whose name is taken.
const Clash = "this cluster has another topic of that name"

// Late is the reason for skipping a topic whose name is left to this cluster's producers.
const Late = "it is new since the switch; append its name to the list in topics.exclude to ignore it, " +
	"or to that in topics to copy it unless the name is taken here"

// Topics returns the topics that have to be created or changed, and the reason for each that cannot be. It judges only the topics
// whose configs are in the snapshot. It needs no logs.
func Topics(s *Snapshot, l Local, configs *Configs) (changes []mirrorapi.CopiedTopic, skipped map[string]string) {
	skipped = map[string]string{}
	for _, name := range lists.SortedKeys(s.Topics) {
		source, t := s.Topics[name], l.Topic(name)
		switch {
		case l.IsLate(name):
			skipped[name] = Late
		case !l.Selects(name), t != nil && !t.Following(), t == nil && l.Mirror.Paused:
		case l.clashes(name):
			skipped[name] = Clash
		case source.Err != nil:
			skipped[name] = source.Err.Error()
		case t != nil && (recreated(t, source) || len(source.Ends) < len(t.Partitions)):
			skipped[name] = "the source has created it anew"
		case source.Configs != nil:
			overrides, _, err := configs.Overrides(source.Configs)
			if err != nil {
				skipped[name] = err.Error()
			} else if t == nil || len(t.Partitions) < len(source.Ends) || !maps.Equal(copiedOverrides(l.Image, name), overrides) {
				changes = append(changes, mirrorapi.CopiedTopic{Name: name, SourceID: source.ID, Partitions: int32(len(source.Ends)), Configs: overrides})
			}
		}
	}
	return changes, skipped
}

// SwitchIsDue reports whether a mirror has become switched without a promotion, as when its last mirrored topic was excluded, or deleted
// on both sides. The snapshot must have all selected topics of the source.
func SwitchIsDue(s *Snapshot, l Local) bool {
	if l.Mirror.IsPastSwitch() {
		return false
	}
	for name := range s.Topics {
		if l.Topic(name) == nil && l.Selects(name) { // It is still to be copied.
			return false
		}
	}
	return l.Image.MirrorHasPromotedAll(l.Mirror)
}

// MayBeRecreated is for a source without topic ids, where only the leaders can tell that a topic is still the same. The configs of
// a new topic of that name could compact the records that the mirror has to keep. A leader that waits for something in this cluster
// counts as a witness, because it may be waiting for those very configs.
func MayBeRecreated(t *metadata.Topic, logs Logs) bool {
	for i := range t.Partitions {
		log := logs.Of(t.Name, i)
		if log != nil && (log.Checked || (log.Waiting != nil && log.Waiting.Cause == "local")) {
			return false
		}
	}
	return true
}

func copiedOverrides(img *metadata.Image, topic string) map[string]string {
	overrides := maps.Clone(img.Config(metadata.ResourceTopic, topic))
	maps.DeleteFunc(overrides, func(key, _ string) bool { return !metadata.MirrorCopiesConfig(key) })
	return overrides
}
