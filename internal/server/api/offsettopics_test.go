package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetCommit answers in the shape of the request, as the coordinator does. It refuses partition 1.
func (f fakeGroups) OffsetCommit(_ context.Context, c Caller, q *kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse {
	resp := f.ask(c, q).(*kmsg.OffsetCommitResponse)
	codes := map[int32]int16{1: kerr.OffsetMetadataTooLarge.Code}
	for _, t := range q.Topics {
		rt := kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: codes[p.Partition]})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

func (f fakeGroups) TxnOffsetCommit(_ context.Context, c Caller, q *kmsg.TxnOffsetCommitRequest) *kmsg.TxnOffsetCommitResponse {
	resp := f.ask(c, q).(*kmsg.TxnOffsetCommitResponse)
	for _, t := range q.Topics {
		rt := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

// OffsetFetch returns the canned topics that the request asks for, with their ids.
func (f fakeGroups) OffsetFetch(_ context.Context, c Caller, q *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	resp := f.ask(c, q).(*kmsg.OffsetFetchResponse)
	if len(resp.Groups) == 0 {
		return resp
	}
	asked, g := q.Groups[0], &resp.Groups[0]
	g.Group = asked.Group
	g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
		return asked.Topics != nil && !slices.ContainsFunc(asked.Topics, func(a kmsg.OffsetFetchRequestGroupTopic) bool { return a.Topic == t.Topic })
	})
	for i := range g.Topics {
		if t := f.w.image.Topic(g.Topics[i].Topic); t != nil {
			g.Topics[i].TopicID = t.ID
		}
	}
	return resp
}
