package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
)

// TopicSummary is a topic in a list.
type TopicSummary struct {
	Topic      string `json:"topic"`
	ID         string `json:"id"`
	Internal   bool   `json:"internal"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicationFactor"`
}

// Topics lists the topics. It omits the cluster's own unless internal is set.
func (c *Client) Topics(ctx context.Context, internal bool) ([]TopicSummary, error) {
	topics, err := c.TopicDetails(ctx, internal)
	if err != nil {
		return nil, err
	}
	out := []TopicSummary{}
	for _, t := range topics.Sorted() {
		out = append(out, SummaryOf(&t))
	}
	return out, nil
}

// TopicDetails returns the metadata of the named topics, or of all: then with the cluster's own only if internal is set.
func (c *Client) TopicDetails(ctx context.Context, internal bool, names ...string) (kadm.TopicDetails, error) {
	if internal {
		return c.Kadm.ListTopicsWithInternal(ctx, names...)
	}
	return c.Kadm.ListTopics(ctx, names...)
}

// SummaryOf converts a topic's metadata.
func SummaryOf(t *kadm.TopicDetail) TopicSummary {
	return TopicSummary{
		Topic: t.Topic, ID: model.UUID(t.ID).String(), Internal: t.IsInternal, Partitions: len(t.Partitions),
		Replicas: t.Partitions.NumReplicas(),
	}
}

// visible omits internal topics unless internal is set.
func visible(topics []kadm.TopicDetail, internal bool) []kadm.TopicDetail {
	return slices.DeleteFunc(topics, func(t kadm.TopicDetail) bool { return t.IsInternal && !internal })
}

// MustExist returns the details of topics, or an error that names those that are missing.
func MustExist(ctx context.Context, adm *kadm.Client, names ...string) ([]kadm.TopicDetail, error) {
	topics, err := adm.ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, t := range topics.Sorted() {
		if len(names) == 0 && errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			delete(topics, t.Topic) // the client's cache of all topics includes the names that it has just looked up in vain
		} else if t.Err != nil {
			errs = append(errs, Refused("topic "+t.Topic, t.Err, ""))
		}
	}
	return topics.Sorted(), errors.Join(errs...)
}

// Topic is a topic with its partitions.
type Topic struct {
	Topic      string            `json:"topic"`
	ID         string            `json:"id"`
	Internal   bool              `json:"internal"`
	Configs    map[string]string `json:"configs"` // only what the topic sets itself
	Partitions []Partition       `json:"partitions"`
}

// Partition is the placement and the offset range of a partition.
type Partition struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas"`
	InSync      []int32 `json:"inSync"`
	Offline     []int32 `json:"offline"`
	Start       int64   `json:"startOffset"` // -1 when the leader does not answer
	End         int64   `json:"endOffset"`
	Error       string  `json:"error,omitempty"`
	// Records is nil unless CountRecords has set it.
	Records *RecordCount `json:"records,omitempty"`
	// Erased is the number of records on the partition's list of erased records. CountErased sets it.
	Erased int64 `json:"erasedRecords,omitempty"`
	// Tier is nil unless the topic is tiered and the user may describe the cluster.
	Tier *TierSize `json:"tier,omitempty"`
}

// DescribeTopics returns the existing topics, and an error that names the others. Without names it describes all
// but the internal topics.
func (c *Client) DescribeTopics(ctx context.Context, names ...string) ([]Topic, error) {
	topics, missing := MustExist(ctx, c.Kadm, names...)
	topics = slices.DeleteFunc(visible(topics, len(names) > 0), func(t kadm.TopicDetail) bool { return t.Err != nil })
	if len(topics) == 0 {
		return []Topic{}, missing
	}
	found := make([]string, len(topics))
	for i, t := range topics {
		found[i] = t.Topic
	}
	configs, err := ownConfigs(ctx, c.Kadm, found)
	if err != nil {
		return nil, err
	}
	starts, ends, err := OffsetRanges(ctx, c.Kadm, found)
	if err != nil {
		return nil, err
	}
	c.WarnMissing("offsets", FailedOffsets(ends))
	sizes := c.TierSizes(ctx, slices.DeleteFunc(found, func(topic string) bool { return !config.AsksForTier(configs[topic]) }))
	out := make([]Topic, 0, len(topics))
	for _, t := range topics {
		d := Topic{Topic: t.Topic, ID: model.UUID(t.ID).String(), Internal: t.IsInternal, Configs: configs[t.Topic],
			Partitions: []Partition{}}
		for _, p := range t.Partitions.Sorted() {
			described := PartitionOf(p, starts, ends)
			described.Tier = sizes[model.TopicPartition{Topic: t.Topic, Partition: p.Partition}]
			d.Partitions = append(d.Partitions, described)
		}
		out = append(out, d)
	}
	return out, missing
}

// PartitionOf combines a partition's metadata with the results of OffsetRanges.
func PartitionOf(p kadm.PartitionDetail, starts, ends kadm.ListedOffsets) Partition {
	d := Partition{
		Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: NotNil(p.Replicas), InSync: NotNil(p.ISR),
		Offline: NotNil(p.OfflineReplicas), Start: OffsetOf(starts, p.Topic, p.Partition), End: OffsetOf(ends, p.Topic, p.Partition),
	}
	if p.Err != nil {
		d.Error = p.Err.Error()
	}
	return d
}

// ownConfigs returns the overrides of each topic. It sends one request, so an unreachable broker costs one retry at most.
func ownConfigs(ctx context.Context, adm *kadm.Client, topics []string) (map[string]map[string]string, error) {
	described, err := adm.DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return nil, err
	}
	own := map[string]map[string]string{}
	for _, t := range described {
		if t.Err != nil {
			return nil, Refused("topic "+t.Name, t.Err, t.ErrMessage)
		}
		own[t.Name] = map[string]string{}
		for _, c := range t.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig && c.Value != nil {
				own[t.Name][c.Key] = *c.Value
			}
		}
	}
	return own, nil
}

// OffsetOf returns the listed offset of a partition, or -1.
func OffsetOf(listed kadm.ListedOffsets, topic string, partition int32) int64 {
	if o, ok := listed.Lookup(topic, partition); ok && o.Err == nil {
		return o.Offset
	}
	return -1
}

// DescribedTopic is a topic as DescribeTopicPartitions gives it, the only request that has the eligible leader replicas.
type DescribedTopic = kmsg.DescribeTopicPartitionsResponseTopic

// DescribePartitions collects all pages of DescribeTopicPartitions. A pageSize of 0 is the protocol's default. The time
// that the pages take grows with the cluster, so each has its own timeout.
func (c *Client) DescribePartitions(
	ctx context.Context, names []string, pageSize int32, pageTimeout time.Duration,
) (map[string]DescribedTopic, error) {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit = cmp.Or(pageSize, req.ResponsePartitionLimit)
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
	}
	topics := map[string]DescribedTopic{}
	for {
		page, cancel := context.WithTimeout(ctx, pageTimeout)
		resp, err := req.RequestWith(page, c.Target())
		cancel()
		if err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			name := OrEmpty(t.Topic)
			if err := RefusedCode("topic "+name, t.ErrorCode, nil); err != nil {
				return nil, err
			}
			t.Partitions = append(topics[name].Partitions, t.Partitions...)
			topics[name] = t
		}
		next := resp.NextCursor
		if next == nil {
			return topics, nil
		}
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: next.Topic, Partition: next.Partition}
	}
}
