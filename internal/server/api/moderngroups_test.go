package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator/group/streams"
)

func (f fakeGroups) ConsumerGroupHeartbeat(_ context.Context, c Caller, q *kmsg.ConsumerGroupHeartbeatRequest,
	mayDescribe func(string) bool) *kmsg.ConsumerGroupHeartbeatResponse {
	if q.SubscribedTopicRegex != nil {
		f.w.note("may match a: %v, b: %v\n", mayDescribe("a"), mayDescribe("b"))
	}
	return f.ask(c, q).(*kmsg.ConsumerGroupHeartbeatResponse)
}

func (f fakeGroups) ConsumerGroupDescribe(_ context.Context, c Caller, q *kmsg.ConsumerGroupDescribeRequest) *kmsg.ConsumerGroupDescribeResponse {
	return f.ask(c, q).(*kmsg.ConsumerGroupDescribeResponse)
}

func (f fakeGroups) StreamsGroupHeartbeat(_ context.Context, c Caller, q *kmsg.StreamsGroupHeartbeatRequest) streams.Answer {
	return streams.Answer{Response: f.ask(c, q).(*kmsg.StreamsGroupHeartbeatResponse), Create: []kmsg.CreateTopicsRequestTopic{{Topic: "log"}}}
}

func (f fakeGroups) StreamsGroupDescribe(_ context.Context, c Caller, q *kmsg.StreamsGroupDescribeRequest) *kmsg.StreamsGroupDescribeResponse {
	return f.ask(c, q).(*kmsg.StreamsGroupDescribeResponse)
}
