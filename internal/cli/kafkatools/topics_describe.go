package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

type describedTopic = kmsg.DescribeTopicPartitionsResponseTopic

func partitionFilters() []string {
	return []string{"unavailable-partitions", "under-replicated-partitions", "under-min-isr-partitions", "at-min-isr-partitions"}
}

func describeTopics(s *session, names []string) error {
	topics, err := describePartitions(s, names)
	if err != nil {
		return err
	}
	configs, err := s.admin.Configs(s.deadline(), admin.ConfigQuery{Type: kmsg.ConfigResourceTypeTopic, Names: names})
	if err != nil {
		return err
	}
	// Only the controller knows the moves. The rest is worth printing without it, and without the permission to ask it.
	ctx, cancel := context.WithTimeout(s.deadline(), dialTimeout)
	defer cancel()
	moving, err := s.reassignments(ctx)
	if err != nil && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		s.logf("WARN", "Reassignments are not shown: %v", err)
	}
	for _, name := range lists.SortedKeys(topics) {
		printTopic(s, name, topics[name], configs[name], moving)
	}
	return nil
}

// describePartitions collects all pages of DescribeTopicPartitions, the only request that has the eligible leader replicas.
func describePartitions(s *session, names []string) (map[string]describedTopic, error) {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	if s.has("partition-size-limit-per-response") {
		req.ResponsePartitionLimit = max(1, s.integer("partition-size-limit-per-response"))
	}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
	}
	topics := map[string]describedTopic{}
	for {
		resp, err := req.RequestWith(s.deadline(), s.admin.Target())
		if err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			if err := refusal(t.ErrorCode, nil); err != nil {
				return nil, err
			}
			name := valueOr(t.Topic, "")
			t.Partitions = append(topics[name].Partitions, t.Partitions...)
			topics[name] = t
		}
		if resp.NextCursor == nil {
			return topics, nil
		}
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: resp.NextCursor.Topic, Partition: resp.NextCursor.Partition}
	}
}

func printTopic(
	s *session, name string, t describedTopic, configs []admin.ConfigEntry, moving map[topicPartition]admin.Reassignment,
) {
	filters, overrides, minISR := s.among(partitionFilters()...), formatOverrides(configs), 1
	for _, c := range configs {
		if n, err := strconv.Atoi(valueOr(c.Value, "")); err == nil && c.Name == "min.insync.replicas" {
			minISR = n
		}
	}
	for i, p := range t.Partitions {
		move, isMoving := moving[partitionOf(name, p.Partition)]
		factor := len(lists.Without(p.Replicas, move.Adding))
		if i == 0 && len(filters) == 0 && (overrides != "" || !s.has("topics-with-overrides")) {
			s.printf("Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s",
				name, model.UUID(t.TopicID), len(t.Partitions), factor, overrides)
		}
		selected := len(filters) == 0 && !s.has("topics-with-overrides") ||
			s.has("unavailable-partitions") && p.LeaderID < 0 ||
			s.has("under-replicated-partitions") && len(p.ISR) < factor ||
			s.has("under-min-isr-partitions") && (p.LeaderID < 0 || len(p.ISR) < minISR) ||
			s.has("at-min-isr-partitions") && len(p.ISR) == minISR
		if !selected {
			continue
		}
		moves := ""
		if isMoving {
			moves = fmt.Sprintf("\tAdding Replicas: %s\tRemoving Replicas: %s", joined(move.Adding, ","), joined(move.Removing, ","))
		}
		s.printf("\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s%s\tElr: %s\tLastKnownElr: %s", name, p.Partition,
			numberOr(int64(p.LeaderID), "none"), joined(p.Replicas, ","), joined(p.ISR,
				","), lines(moves), joined(p.EligibleLeaderReplicas, ","), joined(p.LastKnownELR, ","))
	}
}

// formatOverrides lists the settings that are not defaults. Scripts compare the whole text, so the order is Kafka's.
func formatOverrides(configs []admin.ConfigEntry) string {
	overrides := filter(configs, func(c admin.ConfigEntry) bool { return c.Source != kmsg.ConfigSourceDefaultConfig })
	slices.SortStableFunc(overrides, func(a, b admin.ConfigEntry) int { return cmp.Compare(javaBucket(a.Name), javaBucket(b.Name)) })
	return strings.Join(mapped(overrides, func(c admin.ConfigEntry) string { return c.Name + "=" + valueOr(c.Value, "null") }), ",")
}

// javaBucket returns a key's position in a Java HashMap with 64 buckets, which is the size for a topic's settings.
func javaBucket(key string) uint32 {
	var hash uint32
	for _, c := range key {
		hash = 31*hash + uint32(c)
	}
	return (hash ^ hash>>16) % 64
}
