package backup

import (
	"fmt"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Metadata is the part of a cluster's metadata that does not depend on its nodes.
type Metadata struct {
	// Topics has all but the topics of the coordinators.
	Topics []Topic
	// Defaults is the result of TopicDefaults.
	Defaults map[string]string
	// DeletedTiers are the tiers that the cluster has given up, including those that it still keeps.
	DeletedTiers   []model.UUID
	NextProducerID int64
	// Records has ACLs, quotas, schema ids, and the configs of everything but topics and single brokers. Before level 9,
	// it has the SCRAM credentials too.
	Records     []metadata.Record
	Credentials Credentials
}

// Topic is a topic without its replicas.
type Topic struct {
	Name string
	// TierID is zero unless the topic is tiered.
	ID, TierID        model.UUID
	Partitions        int32
	ReplicationFactor int16
	Configs           map[string]string
	// Uploaded says of each partition whether it has had an object. It is empty in a backup of release 0.3.0.
	Uploaded []bool
}

// TopicDefaults returns the defaults that decide which records a topic keeps. They may come from the brokers' files, which
// are lost with the brokers. A restored topic that inherited a shorter retention would delete its tier.
func TopicDefaults(cfg *config.Config) map[string]string {
	defaults := map[string]string{}
	for _, e := range cfg.DescribeNewTopic(nil) {
		switch e.Name {
		case "cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "min.insync.replicas", "retention.bytes",
			"retention.ms", metadata.HeldGroupsKey, metadata.HoldTimeoutKey:
			if e.Value != nil {
				defaults[e.Name] = *e.Value
			}
		}
	}
	return defaults
}

// metadataOf returns what is saved of an image, except for the credentials. earlier are topics as they were before, the most recent first.
func metadataOf(img *metadata.Image, cfg *config.Config, earlier []Topic) *Metadata {
	m := &Metadata{Defaults: TopicDefaults(cfg), NextProducerID: img.NextProducerID()}
	for t := range img.AllTopics() {
		if !model.IsInternalTopic(t.Name) {
			m.Topics = append(m.Topics, topicOf(img, t))
		}
	}
	byID := make(map[model.UUID]*Topic, len(earlier))
	undoneBy := map[model.UUID]*Topic{}
	for i := range earlier {
		t := &earlier[i]
		if byID[t.ID] == nil {
			byID[t.ID] = t
		}
		if d := img.TierDeletion(t.TierID); d != nil && t.Undoes(img.TierStore().Owner, d) {
			undoneBy[d.ID] = t
		}
	}
	for d := range img.TierDeletions() {
		m.DeletedTiers = append(m.DeletedTiers, d.ID)
		if t := undoneBy[d.ID]; t != nil { // It is what stops that deletion (erase.E5).
			m.Topics = append(m.Topics, *t)
		} else if t := byID[d.TopicID]; t != nil && Restorable(img, d) { // backup.BK4
			t.TierID, t.Partitions = d.ID, d.Partitions
			m.Topics = append(m.Topics, *t)
		}
	}
	if img.HasSchemaRegistry() { // It may give out its first id before the next backup.
		m.Records = append(m.Records, &metadata.SchemaIDsRecord{Context: metadata.AllSchemaContexts})
	}
	for r := range img.Records() {
		if isSaved(r) {
			m.Records = append(m.Records, r)
		}
	}
	return m
}

func topicOf(img *metadata.Image, t *metadata.Topic) Topic {
	saved := Topic{Name: t.Name, ID: t.ID, TierID: t.TierID, Partitions: int32(len(t.Partitions))}
	for _, p := range t.Partitions {
		saved.ReplicationFactor = max(saved.ReplicationFactor, int16(len(p.Replicas)-len(p.Removing)))
	}
	saved.Configs = maps.Clone(img.Config(metadata.ResourceTopic, t.Name))
	maps.DeleteFunc(saved.Configs, func(key, _ string) bool { return strings.HasSuffix(key, ".replication.throttled.replicas") })
	return saved
}

func isSaved(record metadata.Record) bool {
	switch r := record.(type) {
	case *metadata.ACLRecord, *metadata.ClientQuotaRecord, *metadata.SchemaIDsRecord:
		return true
	case *metadata.ConfigRecord:
		if r.Resource.Type == metadata.ResourceBroker {
			return r.Resource.Name == "" && !config.IsSecret(kmsg.ConfigResourceTypeBroker, r.Key)
		}
		return r.Resource.Type == metadata.ResourceGroup || r.Resource.Type == metadata.ResourceClientMetrics
	}
	return false
}

// ParseMetadata reads the content of a copy. An empty content has no metadata.
func ParseMetadata(content []byte) (*Metadata, error) {
	m := &Metadata{}
	if len(content) == 0 {
		return m, nil
	}
	if err := flex.Read(content, m.layout); err != nil {
		return nil, fmt.Errorf("the backup of the metadata: %w", err)
	}
	return m, nil
}

func (m *Metadata) layout(c *flex.Codec) {
	flex.Array(c, &m.Topics, func(c *flex.Codec, t *Topic) {
		c.String(&t.Name)
		c.UUID(&t.ID)
		c.UUID(&t.TierID)
		c.Int32(&t.Partitions)
		c.Int16(&t.ReplicationFactor)
		configsLayout(c, &t.Configs)
		c.End(flex.Tag{Present: len(t.Uploaded) > 0, Layout: func(c *flex.Codec) { flex.Array(c, &t.Uploaded, (*flex.Codec).Bool) }})
	})
	configsLayout(c, &m.Defaults)
	flex.Array(c, &m.DeletedTiers, (*flex.Codec).UUID)
	c.Int64(&m.NextProducerID)
	batch := metadata.AppendBatch(nil, m.Records)
	if c.Bytes(&batch); c.Reading() && c.OK() {
		var err error
		m.Records, err = metadata.DecodeBatch(batch)
		c.Fail(err)
	}
	c.End(flex.Tag{Present: len(m.Credentials.Users) > 0, Layout: m.Credentials.layout})
}

func configsLayout(c *flex.Codec, configs *map[string]string) {
	if c.Reading() {
		*configs = map[string]string{}
	}
	keys := lists.SortedKeys(*configs)
	flex.Array(c, &keys, func(c *flex.Codec, key *string) {
		c.String(key)
		value := (*configs)[*key]
		if c.String(&value); c.Reading() {
			(*configs)[*key] = value
		}
	})
}
