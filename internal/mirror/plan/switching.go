package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
	"github.com/kbroker/kbroker/protocol"
)

// Scope returns the names of the topics that a wait or a promotion is about, in order: the named ones, or else all that the mirror
// selects on either side. It leaves promoted topics out. Waiting cannot help against the blockers. The snapshot may be nil.
func Scope(names []string, s *Snapshot, l Local) (scope, blockers []string) {
	if len(names) == 0 {
		for _, t := range l.Image.TopicsOfMirror(l.Mirror) {
			names = append(names, t.Name)
		}
		if s != nil {
			names = append(names, lists.SortedKeys(s.Topics)...)
		}
		names = slices.DeleteFunc(names, func(name string) bool { return !l.Selects(name) })
	}
	for _, name := range slices.Compact(lists.Sorted(names)) {
		if t := l.Topic(name); t != nil && !t.Mirrored() {
			continue
		}
		if why := l.notFollowing(name, s); why != "" {
			blockers = append(blockers, l.About(name, why)...)
		} else {
			scope = append(scope, name)
		}
	}
	return scope, slices.Compact(blockers)
}

// notFollowing says why the records of a topic will not arrive, or returns "".
func (l Local) notFollowing(name string, s *Snapshot) string {
	switch t := l.Topic(name); {
	case t.Following():
	case t.Mirrored():
		return Stopped(t)
	case !l.Selects(name), s != nil && s.Topics[name] == nil:
		return *protocol.MessageOf(mirrorapi.NoSuchTopic(l.Mirror.Name, name))
	case l.clashes(name):
		return fmt.Sprintf("topic %s is not copied, because %s; add it to topics.exclude, "+
			"or delete the topic here if nobody needs its records", name, Clash)
	case l.Mirror.Paused:
		return fmt.Sprintf("topic %s is not copied while the mirror is paused; run 'kbroker mirror resume %s'", name, l.Mirror.Name)
	}
	return ""
}

// Refusal returns the error for some blockers, or nil if there is none.
func Refusal(blockers []string) error {
	switch len(blockers) {
	case 0:
		return nil
	case 1:
		return mirrorapi.Refuse("%s", blockers[0])
	}
	return mirrorapi.Refuse("several things are in the way:%s", mirrorapi.SomeLines(blockers))
}

// Stopped describes a stopped topic and its remedy.
func Stopped(t *metadata.Topic) string {
	text := fmt.Sprintf("topic %s of mirror %s has stopped (%s)", t.Name, t.Mirror.Name, t.Mirror.Reason)
	if t.Mirror.Detail != "" {
		text += ": " + t.Mirror.Detail
	}
	switch {
	case strings.Contains(t.Mirror.Detail, "kbroker audit"): // The source is at fault, so a new copy would be worse. The detail has the remedy.
		return text
	case t.Mirror.Reason == metadata.StopDiverged:
		return text + fmt.Sprintf("; it keeps its records, which the source may no longer have. To keep them for good, run "+
			"'kbroker mirror failover %s %s'. To discard them and copy it anew, run 'kbroker topic delete %[2]s'", t.Mirror.Name, t.Name)
	case t.Mirror.Reason == metadata.StopUnsupported:
		return text + fmt.Sprintf("; once the cause is removed, run 'kbroker mirror resume %s %s'", t.Mirror.Name, t.Name)
	}
	return text + fmt.Sprintf("; to go on, run 'kbroker mirror resume %s %s'", t.Mirror.Name, t.Name)
}

// NotInSource describes a mirrored topic that the source has deleted or hides, and its remedy.
func NotInSource(mirror, topic string) string {
	return fmt.Sprintf("the source does not show topic %s; check the permissions of the mirror's user there. If the topic is gone, "+
		"this may be its last copy: keep it with 'kbroker mirror failover %s %[1]s', or delete it here", topic, mirror)
}

// InSource returns the topics of a scope that a snapshot has. missing describes the others, with their remedies.
func InSource(s *Snapshot, l Local, scope []string) (present, missing []string) {
	var deleted []string
	for _, name := range scope {
		switch {
		case s.Topics[name] != nil:
			present = append(present, name)
		case s.Deleted[name] && l.MayName(name):
			deleted = append(deleted, name)
		case l.Topic(name) != nil:
			missing = append(missing, l.About(name, NotInSource(l.Mirror.Name, name))...)
		}
	}
	if len(deleted) > 0 {
		missing = slices.Insert(missing, 0, fmt.Sprintf("the source has deleted %s; remove such copies with 'kbroker mirror prune %s', "+
			"or keep one with 'kbroker mirror failover %[2]s %s'", mirrorapi.Some(deleted), l.Mirror.Name, deleted[0]))
	}
	return present, slices.Compact(missing)
}

// Behind says for each partition of some topics why it does not have the records that the source had in a snapshot with log starts.
// With exactly, it must also have no more than that, and the source must still have every topic.
func Behind(goal *Snapshot, l Local, scope []string, exactly bool) (obstacles []string) {
	for _, name := range scope {
		obstacles = append(obstacles, l.About(name, topicBehind(name, goal.Topics[name], l, exactly)...)...)
	}
	return slices.Compact(obstacles)
}

func topicBehind(name string, source *Topic, l Local, exactly bool) (obstacles []string) {
	switch t := l.Topic(name); {
	case source == nil && exactly:
		return []string{NotInSource(l.Mirror.Name, name)}
	case source == nil:
		return nil
	case t == nil || len(t.Partitions) < len(source.Ends):
		return []string{fmt.Sprintf("topic %s or some of its partitions have not been created yet", name)}
	case len(source.Ends) == 0, exactly && len(t.Partitions) > len(source.Ends):
		return []string{"the source does not show all partitions of topic " + name}
	}
	for i, end := range source.Ends {
		if why := partitionBehind(l.Logs.Of(name, i), source.Starts[i], end, exactly); why != "" {
			obstacles = append(obstacles, fmt.Sprintf("%s-%d %s", name, i, why))
		}
	}
	return obstacles
}

// StartsBehind describes the partitions of a sorted scope whose log start is below the source's. That is no part of Behind, because a
// log start may wait for group offsets, which wait for the records.
func StartsBehind(goal *Snapshot, l Local, scope []string) (obstacles []string) {
	for _, name := range scope {
		for i, start := range cmp.Or(goal.Topics[name], &Topic{}).Starts {
			if log := l.Logs.Of(name, i); log != nil && log.Start < start {
				obstacles = append(obstacles, l.About(name, fmt.Sprintf("%s-%d starts at offset %d here and at %d in the source", name, i, log.Start, start))...)
			}
		}
	}
	return obstacles
}

func partitionBehind(log *mirrorapi.Partition, start, end int64, exactly bool) (why string) {
	switch {
	case start == mirrorapi.Unknown || end == mirrorapi.Unknown:
		return "has no leader in the source that answers"
	case log == nil:
		return "has no leader in this cluster that answers"
	case log.End < end, exactly && log.End > end:
		why = fmt.Sprintf("ends at offset %d here and at %d in the source", log.End, end)
	case !log.Checked:
		why = "has not been checked against the source yet"
	case log.Incomplete, exactly && log.Unsettled:
		why = "is still being copied"
	default:
		return ""
	}
	if log.Waiting != nil {
		why += ": " + log.Waiting.Detail
	}
	return why
}

// HeldByTransactions names the partitions of a sorted scope whose copy waits for an open transaction in the source.
func HeldByTransactions(l Local, scope []string) (partitions []string) {
	for tp, log := range l.Logs {
		if log.Waiting != nil && log.Waiting.Cause == mirrorapi.CauseTransaction && inScope(scope, tp) && l.MayName(tp.Topic) {
			partitions = append(partitions, tp.String())
		}
	}
	return lists.Sorted(partitions)
}

// Movement describes what has changed in some topics between two snapshots. It is empty if their ends and group offsets have
// stood still. The scope is sorted.
func Movement(before, after *Snapshot, scope []string) (changes []string) {
	var written, committing []string
	for _, name := range scope {
		was, is := before.Topics[name], after.Topics[name]
		if is != nil && (was == nil || was.ID != is.ID || !slices.Equal(was.Ends, is.Ends)) {
			written = append(written, name)
		}
	}
	for _, group := range lists.SortedKeys(after.Groups) {
		if moved(before.Groups[group], after.Groups[group], Within(scope)) {
			committing = append(committing, group)
		}
	}
	if len(written) > 0 {
		changes = append(changes, "the source still gets writes to "+mirrorapi.Some(written)+"; stop the producers")
	}
	if len(committing) > 0 {
		changes = append(changes, "the source still gets commits from "+mirrorapi.Some(committing)+"; stop the consumers")
	}
	return changes
}

// moved reports whether a group has committed a new offset in the selected topics.
func moved(before, after Offsets, selects func(topic string) bool) bool {
	for tp, is := range after {
		if was, had := before[tp]; selects(tp.Topic) && (!had || was.Offset != is.Offset) {
			return true
		}
	}
	return false
}

// Within selects the names of a sorted list.
func Within(sorted []string) func(name string) bool {
	return func(name string) bool {
		_, found := slices.BinarySearch(sorted, name)
		return found
	}
}

// AllTopics selects every topic.
func AllTopics(string) bool { return true }

func inScope(scope []string, tp model.TopicPartition) bool { return Within(scope)(tp.Topic) }

// Reading returns those of some groups that have an offset in the selected topics.
func (s *Snapshot) Reading(groups []string, selects func(topic string) bool) (reading []string) {
	for _, group := range groups {
		for tp := range s.Groups[group] {
			if selects(tp.Topic) {
				reading = append(reading, group)
				break
			}
		}
	}
	return reading
}

// EndsOf returns the ends of a topic. The logs must have all its partitions.
func EndsOf(t *metadata.Topic, logs Logs) mirrorapi.TopicEnds {
	e := mirrorapi.TopicEnds{ID: t.ID}
	for i := range t.Partitions {
		log := logs.Of(t.Name, i)
		e.Ends, e.LeaderEpochs = append(e.Ends, log.End), append(e.LeaderEpochs, log.LeaderEpoch)
	}
	return e
}

// AgainstAdoption says why a topic of this cluster cannot continue as the copy of its namesake in the source. there is zero
// unless that was promoted from this cluster.
//
// If the other side was promoted at offset 100 and this log ends at 103, both have different records at 100 to 102.
func AgainstAdoption(t *metadata.Topic, logs Logs, there mirrorapi.Promotion) (obstacles []string) {
	switch {
	case t.Mirrored():
		return []string{fmt.Sprintf("topic %s belongs to mirror %s", t.Name, t.Mirror.Name)}
	case there.SourceID != t.ID:
		return []string{fmt.Sprintf("topic %s in the source was not promoted from this cluster's topic of that name", t.Name)}
	case there.Doubt != "":
		return []string{fmt.Sprintf("topic %s: %s", t.Name, there.Doubt)}
	case len(there.Ends) < len(t.Partitions):
		return []string{fmt.Sprintf("topic %s has %d partitions here and %d in the source", t.Name, len(t.Partitions), len(there.Ends))}
	}
	for i := range t.Partitions {
		var why string
		switch log := logs.Of(t.Name, i); {
		case log == nil || there.Ends[i] == mirrorapi.Unknown:
			why = "needs a leader that answers in both clusters; try again"
		case log.End != there.Ends[i]:
			why = fmt.Sprintf("ends at offset %d here, but the source has copied it up to offset %d", log.End, there.Ends[i])
		case log.Unsettled:
			why = "has an open transaction or uncommitted records here"
		default:
			continue
		}
		obstacles = append(obstacles, fmt.Sprintf("%s-%d %s", t.Name, i, why))
	}
	return obstacles
}
