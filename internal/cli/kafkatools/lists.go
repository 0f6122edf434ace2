package kafkatools

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

type topicPartition = model.TopicPartition

func partitionOf(topic string, partition int32) topicPartition {
	return topicPartition{Topic: topic, Partition: partition}
}

func sortedPartitions[V any](m map[topicPartition]V) []topicPartition {
	return lists.SortedFunc(maps.Keys(m), topicPartition.Compare)
}

// flatten returns the sorted partitions of lists by topic.
func flatten(byTopic map[string][]int32) (partitions []topicPartition) {
	for topic, numbers := range byTopic {
		for _, n := range numbers {
			partitions = append(partitions, partitionOf(topic, n))
		}
	}
	lists.SortFunc(partitions, topicPartition.Compare)
	return partitions
}

func sortedSet[T cmp.Ordered](list []T) []T {
	return slices.Compact(lists.Sorted(list))
}

//go:noinline
func mapped[T, U any](list []T, f func(T) U) []U {
	out := make([]U, len(list))
	for i, v := range list {
		out[i] = f(v)
	}
	return out
}

//go:noinline
func filter[T any](list []T, keep func(T) bool) (kept []T) {
	for _, v := range list {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}

// duplicates returns each value that occurs more than once.
func duplicates[T comparable](list []T) []T {
	seen := map[T]int{}
	return filter(list, func(v T) bool { seen[v]++; return seen[v] == 2 })
}

func joined[T any](list []T, separator string) string {
	return strings.Join(mapped(list, func(v T) string { return fmt.Sprint(v) }), separator)
}

func valueOr(s *string, fallback string) string { return *cmp.Or(s, &fallback) }
