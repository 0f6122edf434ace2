package auditlog

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
)

// This file describes the requests about topics, partitions, configs and groups.

type partitionKey struct {
	topic string
	index int32
}

func (c *changes) createTopics(q *kmsg.CreateTopicsRequest, r *kmsg.CreateTopicsResponse) {
	if q.ValidateOnly {
		return
	}
	found, created := results[string]{}, map[string]*kmsg.CreateTopicsResponseTopic{}
	for i, t := range r.Topics {
		found.put(t.Topic, t.ErrorCode, t.ErrorMessage)
		if t.ErrorCode == 0 && t.NumPartitions > 0 {
			created[t.Topic] = &r.Topics[i]
		}
	}
	for _, t := range q.Topics {
		configs := Details{}
		for _, entry := range t.Configs {
			configs[entry.Name] = configValue(kmsg.ConfigResourceTypeTopic, entry.Name, entry.Value)
		}
		d := Details{"partitions": t.NumPartitions, "replication_factor": t.ReplicationFactor, "configs": configs}
		if made := created[t.Topic]; made != nil {
			d["partitions"], d["replication_factor"], d["id"] = made.NumPartitions, made.ReplicationFactor, model.UUID(made.TopicID).String()
		}
		if len(t.ReplicaAssignment) > 0 {
			replicas := map[int32][]int32{}
			for _, a := range t.ReplicaAssignment {
				replicas[a.Partition] = a.Replicas
			}
			d["replicas"] = replicas
		}
		c.add("topic", t.Topic, d, found.take(t.Topic))
	}
}

func (c *changes) deleteTopics(_ *kmsg.DeleteTopicsRequest, r *kmsg.DeleteTopicsResponse) {
	for _, t := range r.Topics {
		d := Details{}
		if id := model.UUID(t.TopicID); !id.IsZero() {
			d["id"] = id.String()
		}
		c.add("topic", orEmpty(t.Topic), d, result{t.ErrorCode, t.ErrorMessage})
	}
}

func (c *changes) deleteRecords(q *kmsg.DeleteRecordsRequest, r *kmsg.DeleteRecordsResponse) {
	found, starts := results[partitionKey]{}, map[partitionKey]int64{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			key := partitionKey{t.Topic, p.Partition}
			found.put(key, p.ErrorCode, nil)
			starts[key] = max(starts[key], p.LowWatermark)
		}
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			key := partitionKey{t.Topic, p.Partition}
			d, res := Details{"partition": p.Partition, "before_offset": p.Offset}, found.take(key)
			if res.code == 0 {
				d["log_start_offset"] = starts[key]
			}
			c.add("topic", t.Topic, d, res)
		}
	}
}

func (c *changes) createPartitions(q *kmsg.CreatePartitionsRequest, r *kmsg.CreatePartitionsResponse) {
	if q.ValidateOnly {
		return
	}
	found := results[string]{}
	for _, t := range r.Topics {
		found.put(t.Topic, t.ErrorCode, t.ErrorMessage)
	}
	for _, t := range q.Topics {
		replicas := [][]int32{}
		for _, a := range t.Assignment {
			replicas = append(replicas, a.Replicas)
		}
		c.add("topic", t.Topic, Details{"partitions": t.Count, "replicas": replicas}, found.take(t.Topic))
	}
}

func (c *changes) reassign(q *kmsg.AlterPartitionAssignmentsRequest, r *kmsg.AlterPartitionAssignmentsResponse) {
	found := results[partitionKey]{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			found.put(partitionKey{t.Topic, p.Partition}, p.ErrorCode, p.ErrorMessage)
		}
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			d := Details{"partition": p.Partition, "replicas": p.Replicas, "cancel": p.Replicas == nil}
			c.add("topic", t.Topic, d, result{r.ErrorCode, r.ErrorMessage}.or(found.take(partitionKey{t.Topic, p.Partition})))
		}
	}
}

func (c *changes) moveReplicas(q *kmsg.AlterReplicaLogDirsRequest, r *kmsg.AlterReplicaLogDirsResponse) {
	found := results[partitionKey]{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			found.put(partitionKey{t.Topic, p.Partition}, p.ErrorCode, nil)
		}
	}
	for _, dir := range q.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				c.add("topic", t.Topic, Details{"partition": p, "directory": dir.Dir}, found.take(partitionKey{t.Topic, p}))
			}
		}
	}
}

func (c *changes) electLeaders(q *kmsg.ElectLeadersRequest, r *kmsg.ElectLeadersResponse) {
	unclean := q.ElectionType == 1
	if r.ErrorCode != 0 && len(r.Topics) == 0 {
		c.add("cluster", "", Details{"unclean": unclean}, result{code: r.ErrorCode})
	}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != kerr.ElectionNotNeeded.Code {
				c.add("topic", t.Topic, Details{"partition": p.Partition, "unclean": unclean}, result{p.ErrorCode, p.ErrorMessage})
			}
		}
	}
}

type configKey struct {
	kind kmsg.ConfigResourceType
	name string
}

func (k configKey) typeName() string {
	return strings.TrimSuffix(strings.ToLower(k.kind.String()), "_config")
}

// configValue returns what may be logged of a value.
func configValue(kind kmsg.ConfigResourceType, name string, value *string) *string {
	if value != nil && config.IsSecret(kind, name) {
		return new("[hidden]")
	}
	return value
}

func (c *changes) alterConfigs(q *kmsg.AlterConfigsRequest, r *kmsg.AlterConfigsResponse) {
	if q.ValidateOnly {
		return
	}
	found := results[configKey]{}
	for _, res := range r.Resources {
		found.put(configKey{res.ResourceType, res.ResourceName}, res.ErrorCode, res.ErrorMessage)
	}
	for _, res := range q.Resources {
		key, configs := configKey{res.ResourceType, res.ResourceName}, Details{}
		for _, entry := range res.Configs {
			configs[entry.Name] = configValue(key.kind, entry.Name, entry.Value)
		}
		c.add(key.typeName(), key.name, Details{"replace": configs}, found.take(key))
	}
}

func (c *changes) incrementalAlterConfigs(q *kmsg.IncrementalAlterConfigsRequest, r *kmsg.IncrementalAlterConfigsResponse) {
	if q.ValidateOnly {
		return
	}
	found := results[configKey]{}
	for _, res := range r.Resources {
		found.put(configKey{res.ResourceType, res.ResourceName}, res.ErrorCode, res.ErrorMessage)
	}
	for _, res := range q.Resources {
		key, byOperation := configKey{res.ResourceType, res.ResourceName}, Details{}
		for _, entry := range res.Configs {
			operation := strings.ToLower(entry.Op.String())
			if byOperation[operation] == nil {
				byOperation[operation] = Details{}
			}
			byOperation[operation].(Details)[entry.Name] = configValue(key.kind, entry.Name, entry.Value)
		}
		c.add(key.typeName(), key.name, byOperation, found.take(key))
	}
}

func (c *changes) deleteGroups(_ *kmsg.DeleteGroupsRequest, r *kmsg.DeleteGroupsResponse) {
	for _, g := range r.Groups {
		c.add("group", g.Group, nil, result{g.ErrorCode, g.ErrorMessage})
	}
}

func (c *changes) deleteOffsets(q *kmsg.OffsetDeleteRequest, r *kmsg.OffsetDeleteResponse) {
	found := results[partitionKey]{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			found.put(partitionKey{t.Topic, p.Partition}, p.ErrorCode, nil)
		}
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			res := result{code: r.ErrorCode}.or(found.take(partitionKey{t.Topic, p.Partition}))
			c.add("group", q.Group, Details{"topic": t.Topic, "partition": p.Partition}, res)
		}
	}
}

func (c *changes) alterShareOffsets(q *kmsg.AlterShareGroupOffsetsRequest, r *kmsg.AlterShareGroupOffsetsResponse) {
	found := results[partitionKey]{}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			found.put(partitionKey{t.Topic, p.Partition}, p.ErrorCode, p.ErrorMessage)
		}
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			res := result{r.ErrorCode, r.ErrorMessage}.or(found.take(partitionKey{t.Topic, p.Partition}))
			c.add("group", q.GroupID, Details{"topic": t.Topic, "partition": p.Partition, "offset": p.StartOffset}, res)
		}
	}
}

func (c *changes) deleteShareOffsets(q *kmsg.DeleteShareGroupOffsetsRequest, r *kmsg.DeleteShareGroupOffsetsResponse) {
	found := results[string]{}
	for _, t := range r.Topics {
		found.put(t.Topic, t.ErrorCode, t.ErrorMessage)
	}
	for _, t := range q.Topics {
		c.add("group", q.GroupID, Details{"topic": t.Topic}, result{r.ErrorCode, r.ErrorMessage}.or(found.take(t.Topic)))
	}
}

func orEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}
