package controller

import (
	"slices"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// listPartitionReassignments answers ListPartitionReassignments (key 46). It omits partitions that are unknown or not moving.
func (v *view) listPartitionReassignments(req *kmsg.ListPartitionReassignmentsRequest) decision {
	resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	if private.HasQueueMark(&req.UnknownTags) {
		private.SetQueueMark(&resp.UnknownTags)
	}
	list := func(t *metadata.Topic, indexes []int32) {
		out := kmsg.NewListPartitionReassignmentsResponseTopic()
		out.Topic = t.Name
		for _, i := range indexes {
			p := t.Partition(i)
			if p == nil || !isMoving(p) {
				if t.QueuedMove(i) != nil {
					out.Partitions = append(out.Partitions, listQueuedMove(t, i))
				}
				continue
			}
			one := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
			one.Partition, one.Replicas = i, slices.Clone(p.Replicas)
			one.AddingReplicas, one.RemovingReplicas = slices.Clone(p.Adding), slices.Clone(p.Removing)
			out.Partitions = append(out.Partitions, one)
		}
		if len(out.Partitions) > 0 {
			resp.Topics = append(resp.Topics, out)
		}
	}
	if req.Topics == nil {
		for t := range v.img.AllTopics() {
			list(t, indexesOf(t))
		}
		return decision{response: resp}
	}
	for i := range req.Topics {
		if t := v.img.Topic(req.Topics[i].Topic); t != nil {
			list(t, req.Topics[i].Partitions)
		}
	}
	return decision{response: resp}
}

func indexesOf(t *metadata.Topic) []int32 {
	out := make([]int32, len(t.Partitions))
	for i := range out {
		out[i] = int32(i)
	}
	return out
}
