package streams

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// equal compares two topologies. All their lists are sets, and the instances of one application need not send them in the same order.
func (t *topology) equal(other *topology) bool {
	return bytes.Equal(coordinator.EncodeValue(t.canonical().layout), coordinator.EncodeValue(other.canonical().layout))
}

// canonical returns a copy in which every list is sorted.
func (t *topology) canonical() *topology {
	sorted := &topology{Epoch: t.Epoch, Subtopologies: make([]subtopology, len(t.Subtopologies))}
	for i := range t.Subtopologies {
		sorted.Subtopologies[i] = canonicalSubtopology(&t.Subtopologies[i])
	}
	return sorted
}

func canonicalSubtopology(s *subtopology) subtopology {
	out := subtopology{
		SubtopologyID: s.SubtopologyID, SourceTopics: lists.Sorted(s.SourceTopics), SourceTopicRegex: lists.Sorted(s.SourceTopicRegex),
		RepartitionSinkTopics: lists.Sorted(s.RepartitionSinkTopics),
		StateChangelogTopics:  canonicalTopics(s.StateChangelogTopics), RepartitionSourceTopics: canonicalTopics(s.RepartitionSourceTopics),
	}
	repartition, sortedRepartition := TopicNames(s.RepartitionSourceTopics), TopicNames(out.RepartitionSourceTopics)
	for _, g := range s.CopartitionGroups {
		out.CopartitionGroups = append(out.CopartitionGroups, copartitionGroup{
			SourceTopics:            canonicalIndexes(g.SourceTopics, s.SourceTopics, out.SourceTopics),
			SourceTopicRegex:        canonicalIndexes(g.SourceTopicRegex, s.SourceTopicRegex, out.SourceTopicRegex),
			RepartitionSourceTopics: canonicalIndexes(g.RepartitionSourceTopics, repartition, sortedRepartition),
		})
	}
	lists.SortFunc(out.CopartitionGroups, func(a, b copartitionGroup) int {
		return cmp.Or(slices.Compare(a.SourceTopics, b.SourceTopics), slices.Compare(a.SourceTopicRegex, b.SourceTopicRegex),
			slices.Compare(a.RepartitionSourceTopics, b.RepartitionSourceTopics))
	})
	return out
}

func canonicalTopics(topics []kmsg.TopicInfo) []kmsg.TopicInfo {
	topics = slices.Clone(topics)
	for i := range topics {
		topics[i].Configs = slices.Clone(topics[i].Configs)
		sortPairs(topics[i].Configs)
	}
	lists.SortStableFunc(topics, func(a, b kmsg.TopicInfo) int { return strings.Compare(a.Topic, b.Topic) })
	return topics
}

// canonicalIndexes turns positions in names into positions in sortedNames. One that is out of range stays as it is.
func canonicalIndexes(indexes []int16, names, sortedNames []string) []int16 {
	indexes = slices.Clone(indexes)
	for i, index := range indexes {
		if index >= 0 && int(index) < len(names) {
			at, _ := slices.BinarySearch(sortedNames, names[index])
			indexes[i] = int16(at) // This may wrap, but maxTopologyEntries keeps the positions apart.
		}
	}
	lists.Sort(indexes)
	return indexes
}
