package web

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// topicRow sums up a topic. A sum is -1 if one of its parts is unknown.
type topicRow struct {
	admin.TopicSummary
	Policy          string            `json:"cleanupPolicy,omitempty"`
	Offline         int64             `json:"offline"`
	UnderReplicated int64             `json:"underReplicated"`
	AtLeast         admin.LowerBounds `json:"atLeast,omitempty"`
	// Records is nil if a partition is not counted.
	Records *admin.RecordCount `json:"records,omitempty"`
	// Offsets counts those that are retained, and Written all that were ever assigned.
	Offsets int64 `json:"offsets"`
	Written int64 `json:"written"`
	Bytes   int64 `json:"bytes"` // of one replica of each partition
	// KnownBytes is Bytes without the partitions whose size is unknown. It is -1 only if no size is known.
	KnownBytes int64 `json:"knownBytes"`
	// TieredBytes is the size in the tier, as far as it is known. Only the list of topics has it.
	TieredBytes int64 `json:"tieredBytes,omitempty"`
	// Mirror names the mirror that copies the topic, if any.
	Mirror string `json:"mirror,omitempty"`
}

type partitionRow struct {
	admin.Partition
	Bytes int64 `json:"bytes"`
	// Silent lists the replicas that count as in sync, but whose brokers do not answer.
	Silent []int32 `json:"silent,omitempty"`
}

// measures are the offsets and sizes of partitions, as far as they are known.
type measures struct {
	starts, ends kadm.ListedOffsets
	sizes        admin.ReplicaSizes
	brokers      map[int32]*admin.Broker
}

// measure asks about topics. only limits the question for sizes; nil asks for all.
func (c *call) measure(ctx context.Context, topics []string, only kadm.TopicsSet) (m measures) {
	var err, brokersErr error
	var probing sync.WaitGroup
	probing.Go(func() { m.brokers, brokersErr = admin.BrokerStates(ctx, c.client) })
	m.starts, m.ends, err = admin.OffsetRanges(ctx, c.client.Kadm, topics)
	probing.Wait()
	c.optional("offsets", err)
	c.optional("the states of the brokers", brokersErr)
	c.client.WarnMissing("offsets", admin.FailedOffsets(m.ends))
	if !c.client.Rights.OnCluster(ctx, kadm.OpDescribe) {
		return m
	}
	dirs, err := admin.New(c.client.Kgo).PartitionLogDirs(ctx, only) // without warnings: one replica is enough for a size
	if denial(err) == nil {                                          // most users may not describe the cluster, which is no fault
		c.optional("sizes", err)
	}
	m.sizes = admin.SizesOf(dirs)
	return m
}

func (m *measures) describe(t *kadm.TopicDetail) (row topicRow, partitions []partitionRow) {
	var offsets, written, bytes, offline, underReplicated admin.Figure
	for _, detail := range t.Partitions.Sorted() {
		p := partitionRow{Partition: admin.PartitionOf(detail, m.starts, m.ends), Bytes: -1}
		if tp := (model.TopicPartition{Topic: t.Topic, Partition: detail.Partition}); len(m.sizes[tp]) > 0 {
			p.Bytes = m.sizes.Largest(tp)
		}
		if p.Leader >= 0 {
			p.Silent = admin.SilentAmong(p.InSync, func(id int32) *admin.Broker { return m.brokers[id] })
		}
		offsets.Add(admin.Lag(-1, p.Start, p.End))
		written.Add(p.End)
		bytes.Add(p.Bytes)
		offline.Add(countIf(p.Leader < 0, slices.Contains(p.Silent, p.Leader)))
		underReplicated.Add(countIf(p.Leader >= 0 && len(p.InSync) < len(p.Replicas), len(p.Silent) > 0))
		partitions = append(partitions, p)
	}
	row = topicRow{TopicSummary: admin.SummaryOf(t), Offsets: offsets.Total(), Written: written.Total(), Bytes: bytes.Total(), KnownBytes: -1}
	row.Offline, row.UnderReplicated = row.AtLeast.Put("offline", offline), row.AtLeast.Put("underReplicated", underReplicated)
	if bytes.Known > 0 {
		row.KnownBytes = bytes.Sum
	}
	return row, partitions
}

// countIf returns what one partition adds to a count of troubled ones.
func countIf(certainly, possibly bool) int64 {
	switch {
	case certainly:
		return 1
	case possibly:
		return -1
	}
	return 0
}

// countTime is short, because a page asks again and the brokers go on where they have stopped.
const countTime = 300 * time.Millisecond

// countRecords fills in the records of topics and of their partitions. Large logs are read only for a single topic.
func (c *call) countRecords(ctx context.Context, topics []topicRow, partitions [][]partitionRow) {
	byID := map[string][]*admin.Partition{}
	for i, t := range topics {
		for j := range partitions[i] {
			byID[t.ID] = append(byID[t.ID], &partitions[i][j].Partition)
		}
	}
	c.client.CountRecords(ctx, c.session.brokers, byID, admin.CountEffort{Time: countTime, Thorough: len(topics) == 1})
	for i := range topics {
		topics[i].Records = &admin.RecordCount{Exact: true}
		for _, p := range partitions[i] {
			topics[i].Records = topics[i].Records.Plus(p.Records)
		}
	}
}

func (c *call) topics(ctx context.Context) (object, error) {
	topics, err := c.client.AllTopics(ctx)
	rows := make([]topicRow, 0, len(topics))
	if err != nil || len(topics) == 0 {
		return object{"topics": rows}, err
	}
	m, policies := c.measure(ctx, topics.Names(), nil), c.cleanupPolicies(ctx, topics)
	tiered := c.tieredBytes(ctx)
	var partitions [][]partitionRow
	for _, t := range topics.Sorted() {
		row, ofTopic := m.describe(&t)
		row.Policy, row.TieredBytes, row.Mirror = policies[t.Topic], tiered[t.Topic], c.mirrorOf(t.Topic)
		rows, partitions = append(rows, row), append(partitions, ofTopic)
	}
	c.countRecords(ctx, rows, partitions)
	return object{"topics": rows}, nil
}

// cleanupPolicies omits the topics whose settings the user may not see.
func (c *call) cleanupPolicies(ctx context.Context, topics kadm.TopicDetails) map[string]string {
	names := namesAllowing(topics, kadm.OpDescribeConfigs)
	if len(names) == 0 {
		return nil
	}
	query := admin.ConfigQuery{Type: kmsg.ConfigResourceTypeTopic, Names: names, Keys: []string{"cleanup.policy"}}
	resp, err := c.client.SeedConfigs(ctx, query)
	if c.optional("cleanup policies", err); err != nil {
		return nil
	}
	policies := map[string]string{}
	for _, r := range resp.Resources {
		if len(r.Configs) == 1 && r.Configs[0].Value != nil {
			policies[r.ResourceName] = *r.Configs[0].Value
		}
	}
	return policies
}

// namesAllowing returns the topics on which the user may perform an operation.
func namesAllowing(topics kadm.TopicDetails, op kadm.ACLOperation) []string {
	return slices.DeleteFunc(topics.Names(), func(name string) bool { return !slices.Contains(topics[name].AuthorizedOperations, op) })
}

var errNoName = errors.New("the parameter name is missing")

// findTopic returns the named topic with the user's rights on it.
func (c *call) findTopic(ctx context.Context) (*kadm.TopicDetail, error) {
	if c.name == "" {
		return nil, errNoName
	}
	return c.topicWithRights(ctx, c.name)
}

func (c *call) topicWithRights(ctx context.Context, name string) (*kadm.TopicDetail, error) {
	found, err := admin.MustExist(kadm.WithAuthorizedOps(ctx), c.client.Kadm, name)
	if denial(err) != nil {
		return nil, deniedOnTopic(name, kadm.OpDescribe)
	}
	if err != nil {
		return nil, err
	}
	return &found[0], nil
}

func (c *call) topic(ctx context.Context) (object, error) {
	t, err := c.findTopic(ctx)
	if err != nil {
		return nil, err
	}
	m := c.measure(ctx, []string{t.Topic}, kadm.TopicDetails{t.Topic: *t}.TopicsSet())
	row, partitions := m.describe(t)
	row.Mirror = c.mirrorOf(t.Topic)
	rows := []topicRow{row}
	c.countRecords(ctx, rows, [][]partitionRow{partitions})
	answer, rights := object{"topic": rows[0], "partitions": partitions}, []string{}
	for _, op := range t.AuthorizedOperations {
		if rights = append(rights, op.String()); op == kadm.OpDescribeConfigs {
			settings, err := c.settings(ctx)
			c.optional("settings", err)
			c.addTierSizes(ctx, settings, partitions)
			answer["settings"] = settings
		}
	}
	answer["rights"] = rights
	return answer, nil
}

func (c *call) settings(ctx context.Context) (settings []object, err error) {
	query := admin.ConfigQuery{Type: kmsg.ConfigResourceTypeTopic, Names: []string{c.name}, Docs: true}
	resp, err := c.client.SeedConfigs(ctx, query)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		err = kerr.ErrorForCode(r.ErrorCode)
		for _, s := range r.Configs {
			setting := object{"key": s.Name, "value": s.Value, "source": s.Source.String(), "documentation": s.Documentation}
			if c.mirrorOf(c.name) != "" && metadata.MirrorCopiesConfig(s.Name) {
				setting["mirrored"] = true
			}
			settings = append(settings, setting)
		}
	}
	return settings, err
}
