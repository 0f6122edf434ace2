package kafkatools

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
)

func getOffsetsTool() tool {
	return tool{
		command: command{"kafka-get-offsets", "Print TOPIC:PARTITION:OFFSET for the end, the start or a time.", []option{
			bootstrapServer.alias("broker-list"), commandConfig,
			{"topic", text, "a regular expression for the topics (default all)"},
			{"partitions", text, "partition numbers separated by commas"},
			{"topic-partitions", text, "patterns with partitions, as in a:0,b.*:2-5; a range excludes its end"},
			{"time", text, "Unix milliseconds, or one of " + strings.Join(offsetNames, ", ")},
			{"exclude-internal-topics", flag, "leave out internal topics"},
		}, runGetOffsets},
		reportSyntax: func(s *session, e *exception) { s.errorf("Error occurred: %s", e.message) },
		report: func(s *session, e *exception) int {
			s.errorf("Error occurred: %s", e.awaited().messageAndTrace())
			return 1
		},
	}
}

// offsetNames are the words for the timestamps -1, -2 and so on.
var offsetNames = []string{"latest", "earliest", "max-timestamp", "earliest-local", "latest-tiered", "earliest-pending-upload"}

func parseOffsetTime(value string) (int64, error) {
	var choices []string
	for i, name := range offsetNames {
		if name == value {
			return int64(-1 - i), nil
		}
		choices = append(choices, fmt.Sprintf("%d or %s", -1-i, name))
	}
	timestamp, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		return 0, tersef("Malformed time argument %s. Please use %s, or a specified long format timestamp", value,
			strings.Join(choices, " / "))
	}
	return timestamp, nil
}

// partitionRule selects the partitions from first to last of the topics that match.
type partitionRule struct {
	topics      string
	first, last int32
}

func parsePartitionRules(s *session) (rules []partitionRule, err error) {
	if !s.has("topic-partitions") {
		topics := s.valueOr("topic", ".*")
		numbers, err := parseIDs(s.value("partitions"), ",")
		if err != nil {
			return nil, tersef("--partitions expects a comma separated list of numeric partition ids, but received: %s",
				s.value("partitions"))
		}
		if len(numbers) == 0 {
			return []partitionRule{{topics, 0, math.MaxInt32}}, nil
		}
		return mapped(numbers, func(n int32) partitionRule { return partitionRule{topics, n, n} }), nil
	}
	if s.has("topic") || s.has("partitions") {
		return nil, tersef("--topic-partitions cannot be used with --topic or --partitions")
	}
	for _, item := range splitList(s.value("topic-partitions"), ",") {
		topics, span, _ := strings.Cut(item, ":")
		from, to, isRange := strings.Cut(cmp.Or(span, "-"), "-")
		bounds, err := parseIDs(cmp.Or(from, "0")+","+cmp.Or(to, strconv.Itoa(math.MaxInt32)), ",")
		if err != nil || len(bounds) != 2 {
			return nil, tersef("Invalid rule specification: %s", item)
		}
		last := bounds[0]
		if isRange {
			last = bounds[1] - 1
		}
		rules = append(rules, partitionRule{cmp.Or(topics, ".*"), bounds[0], last})
	}
	return rules, nil
}

func runGetOffsets(s *session) error {
	timestamp, badTime := parseOffsetTime(cmp.Or(s.value("time"), "latest"))
	rules, badRules := parsePartitionRules(s)
	if err := cmp.Or(badTime, badRules); err != nil {
		return err
	}
	if err := s.connect("listTopics"); err != nil {
		return err
	}
	all, err := s.admin.TopicDetails(s.deadline(), !s.has("exclude-internal-topics"))
	if err != nil {
		return err
	}
	byName := map[string]topicPartition{} // Kafka sorts by this text, so partition 10 precedes partition 2
	for _, rule := range rules {
		topics, err := matchTopics(rule.topics, all.Names())
		if err != nil {
			return err
		}
		for _, topic := range topics {
			for n := range all[topic].Partitions {
				if tp := partitionOf(topic, n); rule.first <= n && n <= rule.last {
					byName[tp.String()] = tp
				}
			}
		}
	}
	if len(byName) == 0 {
		return tersef("Could not match any topic-partitions with the specified filters")
	}
	partitions := mapped(lists.SortedKeys(byName), func(name string) topicPartition { return byName[name] })
	offsets, failed := s.listOffsets(partitions, timestamp, false)
	for _, tp := range partitions {
		if failed[tp] != nil {
			s.errorf("Skip getting offsets for topic-partition %s due to error: %v", tp, asException(failed[tp]))
		} else if offsets[tp] >= 0 {
			s.printf("%s:%d:%d", tp.Topic, tp.Partition, offsets[tp])
		}
	}
	return nil
}
