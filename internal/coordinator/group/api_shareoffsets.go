package group

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/share"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
)

// DescribeShareGroupOffsets answers for one group of a DescribeShareGroupOffsets request.
func (c *Coordinator) DescribeShareGroupOffsets(ctx context.Context, req kmsg.DescribeShareGroupOffsetsRequestGroup) kmsg.DescribeShareGroupOffsetsResponseGroup {
	type result = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
	resp := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: req.GroupID}
	known, err := coordinator.Peek(ctx, c.rt, c.PartitionFor(req.GroupID), func(s *shard, _ time.Time) map[string][]int32 { return s.share.Initialized(req.GroupID) })
	if err = cmp.Or(c.checkEnabled(share.Type, metadata.FeatureShareVersion), err); err != nil {
		resp.ErrorCode, resp.ErrorMessage = coordinator.ErrorOf(err).Code, protocol.MessageOf(err)
		return resp
	}
	wanted := known
	if req.Topics != nil {
		wanted = map[string][]int32{}
		for _, t := range req.Topics {
			wanted[t.Topic] = append(wanted[t.Topic], t.Partitions...)
		}
	}
	var entries []sharestate.Entry
	var names []model.TopicPartition
	var results []*result
	for _, name := range lists.SortedKeys(wanted) {
		indexes := slices.Compact(lists.Sorted(wanted[name]))
		t := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: name, TopicID: c.topicID(name), Partitions: make([]result, len(indexes))}
		for i, index := range indexes {
			t.Partitions[i] = result{Partition: index, StartOffset: model.NoOffset, Lag: -1}
			if _, ok := slices.BinarySearch(known[name], index); ok {
				entries, results = append(entries, share.NewEntry(t.TopicID, index, 0)), append(results, &t.Partitions[i])
				names = append(names, model.TopicPartition{Topic: name, Partition: index})
			}
		}
		resp.Topics = append(resp.Topics, t)
	}
	answers := c.opts.ShareStates.Do(ctx, sharestate.Summarize, req.GroupID, entries)
	ends := c.opts.EndOffsets(ctx, names)
	for i, a := range answers {
		r := results[i]
		if r.ErrorCode, r.ErrorMessage = protocol.CodeOf(a.Err), protocol.MessageOf(a.Err); a.Err == nil {
			r.StartOffset, r.LeaderEpoch = a.StartOffset, max(a.LeaderEpoch, 0)
		}
		if end, ok := ends[names[i]]; ok && r.StartOffset >= 0 && a.DeliveryCompleteCount >= 0 { // Apache Kafka's coordinator may not know it
			r.Lag = max(end-r.StartOffset-int64(a.DeliveryCompleteCount), 0)
		}
	}
	return resp
}

// topicID returns the id of a topic, or zero.
func (c *Coordinator) topicID(name string) model.UUID {
	if t := c.opts.Image().Topic(name); t != nil {
		return t.ID
	}
	return model.UUID{}
}

// AlterShareGroupOffsets handles AlterShareGroupOffsets 0.
func (c *Coordinator) AlterShareGroupOffsets(ctx context.Context, _ identity.Caller, req *kmsg.AlterShareGroupOffsetsRequest) *kmsg.AlterShareGroupOffsetsResponse {
	resp, seen := &kmsg.AlterShareGroupOffsetsResponse{}, map[model.TopicPartition]bool{}
	var entries []sharestate.Entry
	for _, t := range req.Topics {
		rt := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: c.topicID(t.Topic)}
		for _, p := range t.Partitions {
			var err error
			switch tp := (model.TopicPartition{Topic: t.Topic, Partition: p.Partition}); {
			case c.opts.Image().Partition(tp) == nil:
				err = kerr.UnknownTopicOrPartition
			case p.StartOffset < 0 || p.StartOffset > sharestate.MaxOffset:
				err = coordinator.Refuse(kerr.InvalidRequest, "The start offset %d is out of range.", p.StartOffset)
			case seen[tp]:
				err = coordinator.Refuse(kerr.InvalidRequest, "The partition is named twice.")
			default:
				seen[tp], entries = true, append(entries, share.NewEntry(rt.TopicID, p.Partition, p.StartOffset))
			}
			rt.Partitions = append(rt.Partitions,
				kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: protocol.CodeOf(err), ErrorMessage: protocol.MessageOf(err)})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	err := c.checkEnabled(share.Type, metadata.FeatureShareVersion)
	if err == nil {
		_, err = c.changeShareState(ctx, req.GroupID, func(s *shard, now time.Time) (coordinator.Result, *share.Job, error) {
			return s.share.AlterOffsets(now, req.GroupID, entries)
		})
	}
	if err != nil {
		return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: coordinator.ErrorOf(err).Code, ErrorMessage: protocol.MessageOf(err)}
	}
	return resp
}

// DeleteShareGroupOffsets handles DeleteShareGroupOffsets 0.
func (c *Coordinator) DeleteShareGroupOffsets(ctx context.Context, _ identity.Caller, req *kmsg.DeleteShareGroupOffsetsRequest) *kmsg.DeleteShareGroupOffsetsResponse {
	resp, chosen, deleted := &kmsg.DeleteShareGroupOffsetsResponse{}, map[string]bool{}, map[model.UUID]bool{}
	for _, t := range req.Topics {
		chosen[t.Topic] = true
	}
	var answers []sharestate.Entry
	err := c.checkEnabled(share.Type, metadata.FeatureShareVersion)
	if err == nil {
		answers, err = c.deleteShareState(ctx, req.GroupID, func(topic string) bool { return chosen[topic] })
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = coordinator.ErrorOf(err).Code, protocol.MessageOf(err)
		return resp
	}
	for _, a := range answers {
		deleted[a.Topic] = true
	}
	for _, name := range lists.SortedKeys(chosen) {
		t := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: name, TopicID: c.topicID(name)}
		if !deleted[t.TopicID] {
			t.TopicID, t.ErrorCode, t.ErrorMessage = model.UUID{}, kerr.UnknownTopicOrPartition.Code, new("There is no offset information to delete.")
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
