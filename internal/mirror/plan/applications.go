package plan

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

// This file tells what a promotion means for the applications that use its topics.

// MovingGroups returns the source's groups that have offsets in the topics of a sorted scope.
func MovingGroups(s *Snapshot, scope []string) []mirrorapi.MovingGroup {
	groups, active := []mirrorapi.MovingGroup{}, Within(lists.Sorted(s.ActiveGroups))
	for _, name := range lists.SortedKeys(s.Groups) {
		if topics := s.Groups[name].Topics(Within(scope)); len(topics) > 0 {
			groups = append(groups, mirrorapi.MovingGroup{Name: name, Active: active(name), Topics: topics})
		}
	}
	return groups
}

// Topics returns the selected topics that have an offset, in order.
func (o Offsets) Topics(selects func(topic string) bool) (topics []string) {
	for tp := range o {
		if selects(tp.Topic) {
			topics = append(topics, tp.Topic)
		}
	}
	return slices.Compact(lists.Sorted(topics))
}

// KnownOutput returns the following topics outside a sorted scope that its groups are known to write. Kafka does not record where a
// group writes, but Kafka Streams names its internal topics after the group.
func KnownOutput(s *Snapshot, l Local, scope []string) (topics []string) {
	moves := Within(s.Reading(lists.SortedKeys(s.Groups), Within(scope)))
	for _, name := range lists.SortedKeys(s.Topics) {
		if !Within(scope)(name) && l.Topic(name).Following() && moves(s.streamsGroupOf(name)) {
			topics = append(topics, name)
		}
	}
	return topics
}

// streamsGroupOf takes the longest name, because shop-v2-counts-changelog belongs to the group shop-v2 and not to shop.
func (s *Snapshot) streamsGroupOf(topic string) string {
	if !strings.HasSuffix(topic, "-changelog") && !strings.HasSuffix(topic, "-repartition") {
		return ""
	}
	for end := len(topic) - 1; end > 0; end-- {
		if topic[end] == '-' && s.Groups[topic[:end]] != nil {
			return topic[:end]
		}
	}
	return ""
}

// SplitApplications describes the groups that use both topics of a sorted scope and topics that stay mirrored.
func SplitApplications(s *Snapshot, l Local, scope []string) (notes []string) {
	stays := func(topic string) bool { return !Within(scope)(topic) && l.Topic(topic).Mirrored() }
	var split []string
	for _, g := range MovingGroups(s, scope) {
		if others := s.Groups[g.Name].Topics(stays); len(others) > 0 {
			split = append(split, fmt.Sprintf("%.250s (%s)", g.Name, mirrorapi.Some(others)))
		}
	}
	if len(split) > 0 {
		notes = append(notes, "these groups also read topics that stay mirrored, where their copied offsets may be older: "+mirrorapi.Some(split))
	}
	if output := KnownOutput(s, l, scope); len(output) > 0 {
		notes = append(notes, "Kafka Streams cannot run here until these internal topics are promoted too: "+strings.Join(output, ", "))
	}
	if retries := retryTopics(s, scope, stays); len(retries) > 0 {
		notes = append(notes, "applications cannot write to these retry and dead-letter topics here until they are promoted too: "+
			strings.Join(retries, ", "))
	}
	return notes
}

// retrySuffix matches what Spring Kafka appends to the name of a topic by default, as in orders-retry-1000 and orders-dlt.
var retrySuffix = regexp.MustCompile(`(-retry(-\d+)*|-dlt|\.DLT)$`)

// retryTopics returns the selected retry and dead-letter topics of a sorted scope. Spring reads each of them with a group of its own,
// so only their names show that they belong to the same application.
func retryTopics(s *Snapshot, scope []string, selects func(topic string) bool) (topics []string) {
	for _, name := range lists.SortedKeys(s.Topics) {
		if selects(name) && Within(scope)(retrySuffix.ReplaceAllLiteralString(name, "")) {
			topics = append(topics, name)
		}
	}
	return topics
}

// ClientSettings are the broker settings that decide whether a client's requests succeed, or what the topics that it creates keep.
var ClientSettings = []string{
	"auto.create.topics.enable", "compression.type", "default.replication.factor", "delete.topic.enable", "fetch.max.bytes",
	"group.max.session.timeout.ms", "group.max.size", "group.min.session.timeout.ms", "log.cleanup.policy", "log.message.timestamp.type",
	"log.retention.bytes", "log.retention.hours", "log.retention.minutes", "log.retention.ms", "message.max.bytes", "min.insync.replicas",
	"num.partitions", "offset.metadata.max.bytes", "offsets.retention.minutes", "producer.id.expiration.ms", "socket.request.max.bytes",
	"transaction.max.timeout.ms", "transactional.id.expiration.ms",
}

// CompareSettings returns the ClientSettings that differ, and those that the source has not shown. A setting without a value is "".
func CompareSettings(source map[string]string, cfg *config.Config) (different []mirrorapi.Setting, unknown []string) {
	here := map[string]string{}
	for _, e := range cfg.DescribeBroker() {
		here[e.Name] = *cmp.Or(e.Value, new(""))
	}
	different = []mirrorapi.Setting{}
	for _, name := range ClientSettings {
		if value, shown := source[name]; !shown {
			unknown = append(unknown, name)
		} else if !strings.EqualFold(value, here[name]) {
			different = append(different, mirrorapi.Setting{Name: name, Source: value, Here: here[name]})
		}
	}
	return different, unknown
}
