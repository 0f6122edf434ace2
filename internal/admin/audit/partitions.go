package audit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Partitions returns the partitions of the named topics. Without names it returns those of all compacted topics, internal
// ones included.
func Partitions(ctx context.Context, adm *kadm.Client, names ...string) ([]Partition, error) {
	topics, err := adm.ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 { // the client's cache also lists missing topics that it was asked about
		maps.DeleteFunc(topics, func(_ string, t kadm.TopicDetail) bool { return errors.Is(t.Err, kerr.UnknownTopicOrPartition) })
	}
	all := topics.Names()
	var errs []error
	for _, t := range topics.Sorted() {
		if t.Err != nil {
			errs = append(errs, fmt.Errorf("topic %s: %w", t.Topic, t.Err))
		}
	}
	if len(errs) > 0 || len(all) == 0 {
		return nil, errors.Join(errs...)
	}
	configs, err := configsOf(ctx, adm, all)
	if err != nil {
		return nil, err
	}
	compacted := func(name string) bool { return strings.Contains(configs[name]["cleanup.policy"], "compact") }
	var chosen []string
	for _, name := range all {
		if compacted(name) || len(names) > 0 {
			chosen = append(chosen, name)
		}
	}
	if len(chosen) == 0 {
		return nil, nil
	}
	starts, err := reachableOffsets(adm.ListStartOffsets(ctx, chosen...))
	if err != nil {
		return nil, err
	}
	ends, err := reachableOffsets(adm.ListCommittedOffsets(ctx, chosen...))
	if err != nil {
		return nil, err
	}
	var out []Partition
	for _, name := range chosen {
		for _, d := range topics[name].Partitions.Sorted() {
			start, _ := starts.Lookup(name, d.Partition)
			end, _ := ends.Lookup(name, d.Partition)
			out = append(out, Partition{Topic: name, TopicID: topics[name].ID, ID: d.Partition, Replicas: d.Replicas, Offline: d.OfflineReplicas,
				Start: max(start.Offset, 0), End: max(end.Offset, 0), Compacted: compacted(name), Siblings: len(topics[name].Partitions) - 1,
				Tiered: strings.EqualFold(configs[name]["remote.storage.enable"], "true"), Keeps: keepsFor(configs[name])})
		}
	}
	return out, nil
}

// reachableOffsets ignores the failures of single leaders. The audit reports their replicas as unread and goes on.
func reachableOffsets(listed kadm.ListedOffsets, err error) (kadm.ListedOffsets, error) {
	if errors.As(err, new(*kadm.ShardErrors)) {
		return listed, nil
	}
	return listed, err
}

// configsOf returns the configs of each topic.
func configsOf(ctx context.Context, adm *kadm.Client, names []string) (map[string]map[string]string, error) {
	described, err := adm.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, err
	}
	configs := map[string]map[string]string{}
	var errs []error
	for _, c := range described {
		if c.Err != nil {
			errs = append(errs, fmt.Errorf("configuration of topic %s: %w", c.Name, c.Err))
		}
		configs[c.Name] = map[string]string{}
		for _, kv := range c.Configs {
			configs[c.Name][kv.Key] = kv.MaybeValue()
		}
	}
	return configs, errors.Join(errs...)
}
