package streams

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

type (
	// topology has its subtopologies in the order of their ids.
	topology         kmsg.StreamsGroupHeartbeatRequestTopology
	subtopology      = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// maxTopologyEntries bounds the work and the memory for one topology, part of which falls on the coordinator's shard. A topology
// must fit into one record batch, which one with real topic names exceeds long before.
const maxTopologyEntries = 40_000

// entries counts the elements of all lists in a topology.
func (t *topology) entries() int {
	n := len(t.Subtopologies)
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		n += len(s.SourceTopics) + len(s.SourceTopicRegex) + len(s.RepartitionSinkTopics)
		for _, topics := range [][]kmsg.TopicInfo{s.StateChangelogTopics, s.RepartitionSourceTopics} {
			for _, topic := range topics {
				n += 1 + len(topic.Configs)
			}
		}
		for _, g := range s.CopartitionGroups {
			n += 1 + len(g.SourceTopics) + len(g.SourceTopicRegex) + len(g.RepartitionSourceTopics)
		}
	}
	return n
}

func (t *topology) sort() {
	lists.SortStableFunc(t.Subtopologies, func(a, b subtopology) int { return strings.Compare(a.SubtopologyID, b.SubtopologyID) })
}

// Topics returns every topic that a topology names, once and in order. The topology may be nil.
func Topics(t *kmsg.StreamsGroupHeartbeatRequestTopology) (names []string) {
	if t == nil {
		return nil
	}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		names = append(names, slices.Concat(inputTopics(s), s.RepartitionSinkTopics, TopicNames(s.StateChangelogTopics))...)
	}
	lists.Sort(names)
	return slices.Compact(names)
}

// TopicNames returns the names of internal topics.
func TopicNames(topics []kmsg.TopicInfo) (names []string) {
	for _, t := range topics {
		names = append(names, t.Topic)
	}
	return names
}

func (t *topology) topics() []string { return Topics((*kmsg.StreamsGroupHeartbeatRequestTopology)(t)) }

// inputTopics returns the topics that a subtopology's tasks read.
func inputTopics(s *subtopology) []string {
	return slices.Concat(s.SourceTopics, TopicNames(s.RepartitionSourceTopics))
}

func invalidTopology(format string, args ...any) error {
	return coordinator.Refuse(kerr.StreamsInvalidTopology, format, args...)
}

// validate finds the faults that do not depend on the cluster's topics.
func (t *topology) validate() error {
	if t.Epoch < 0 {
		return coordinator.Refuse(kerr.InvalidRequest, "The topology epoch can't be negative.")
	}
	for _, name := range t.topics() {
		if model.IsInternalTopic(name) {
			return invalidTopology("Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", name)
		}
		if model.CheckTopicName(name) != nil {
			return invalidTopology("Topic names %.300s are not valid topic names.", name)
		}
	}
	written := map[string]bool{}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		if i > 0 && s.SubtopologyID == t.Subtopologies[i-1].SubtopologyID {
			return coordinator.Refuse(kerr.InvalidRequest, "Subtopology %.300s appears twice.", s.SubtopologyID)
		}
		if err := validateSubtopology(s); err != nil {
			return err
		}
		for _, sink := range s.RepartitionSinkTopics {
			written[sink] = true
		}
	}
	trial := indexTopology(t)
	trial.sizeInputs(func(string) int32 { return 1 })
	for _, name := range lists.SortedKeys(trial.readers) {
		const prefix = "Failed to compute number of partitions for all repartition topics"
		switch {
		case trial.partitions[name] > 0:
		case written[name]:
			return invalidTopology(prefix + ". There may be loops in the topology that cannot be resolved.")
		default:
			return invalidTopology(prefix + ", because a repartition source topic is never used as a sink topic.")
		}
	}
	return nil
}

func validateSubtopology(s *subtopology) error {
	switch {
	case len(s.SourceTopicRegex) > 0:
		return coordinator.Refuse(kerr.InvalidRequest, "Regular expressions for source topics are not supported yet.")
	case len(inputTopics(s)) == 0:
		return invalidTopology("No source topics found for subtopology %.300s", s.SubtopologyID)
	}
	for _, t := range s.StateChangelogTopics {
		if t.NumPartitions != 0 {
			return invalidTopology("Changelog topic %s must have an undefined partition count, but it is set to %d.", t.Topic, t.NumPartitions)
		}
	}
	for _, g := range s.CopartitionGroups {
		if len(copartitioned(s, g)) != len(g.SourceTopics)+len(g.SourceTopicRegex)+len(g.RepartitionSourceTopics) {
			return invalidTopology("A copartition group of subtopology %.300s refers to a topic that the subtopology does not read.", s.SubtopologyID)
		}
	}
	return nil
}

// copartitioned returns the topics of a copartition group. It skips indexes that are out of range.
func copartitioned(s *subtopology, g copartitionGroup) (names []string) {
	for _, i := range g.SourceTopics {
		if i >= 0 && int(i) < len(s.SourceTopics) {
			names = append(names, s.SourceTopics[i])
		}
	}
	for _, i := range g.RepartitionSourceTopics {
		if i >= 0 && int(i) < len(s.RepartitionSourceTopics) {
			names = append(names, s.RepartitionSourceTopics[i].Topic)
		}
	}
	return names
}
