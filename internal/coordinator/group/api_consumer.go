package group

import (
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/consumer"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/metadata"
)

// ConsumerGroupHeartbeat handles ConsumerGroupHeartbeat 0-1. mayDescribe limits the topics that regular expressions match.
// It is called only during this call.
func (c *Coordinator) ConsumerGroupHeartbeat(ctx context.Context, caller identity.Caller, req *kmsg.ConsumerGroupHeartbeatRequest,
	mayDescribe func(topic string) bool) *kmsg.ConsumerGroupHeartbeatResponse {
	a, err := c.consumerHeartbeat(ctx, caller, req)
	if err != nil {
		code, message := c.heartbeatError(req.Group, err)
		return &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: code, ErrorMessage: message}
	}
	if job := a.Resolution; job != nil {
		job.Match(time.Now, mayDescribe)
		// The outcome does not concern this heartbeat. If the job is lost, a later heartbeat starts another.
		c.rt.Submit(c.PartitionFor(req.Group), func(s *shard, now time.Time) coordinator.Result { return s.consumer.Resolved(now, job) }, func(error) {})
	}
	return a.Response
}

func (c *Coordinator) consumerHeartbeat(ctx context.Context, caller identity.Caller, req *kmsg.ConsumerGroupHeartbeatRequest) (consumer.Answer, error) {
	if err := c.checkEnabled(consumer.Type, metadata.FeatureGroupVersion); err != nil {
		return consumer.Answer{}, err
	}
	if req.Version == 0 && req.MemberEpoch == modern.JoinEpoch && req.MemberID == "" {
		req.MemberID = c.opts.NewMemberID(caller.ClientID) // From version 1 on the client makes its id (KIP-1082).
	}
	if err := c.checkSubscriptionFits(req.Group, req.SubscribedTopicNames); err != nil {
		return consumer.Answer{}, err
	}
	h, err := consumer.NewHeartbeat(c.opts.Config(), caller, req)
	if err != nil {
		return consumer.Answer{}, err
	}
	return coordinator.Write(ctx, c.rt, c.PartitionFor(h.Group), func(s *shard, now time.Time) (coordinator.Result, consumer.Answer, error) {
		return s.consumerHeartbeat(now, h)
	})
}

func (s *shard) consumerHeartbeat(now time.Time, h *consumer.Heartbeat) (coordinator.Result, consumer.Answer, error) {
	previous, err := s.routeHeartbeat(&h.Heartbeat, s.consumer, consumer.Type)
	if err != nil {
		return coordinator.Result{}, consumer.Answer{}, err
	}
	return s.consumer.ConsumerGroupHeartbeat(now, h, previous)
}

// ConsumerGroupDescribe handles ConsumerGroupDescribe 0-1, except for authorized operations.
func (c *Coordinator) ConsumerGroupDescribe(ctx context.Context, _ identity.Caller, req *kmsg.ConsumerGroupDescribeRequest) *kmsg.ConsumerGroupDescribeResponse {
	type entry = kmsg.ConsumerGroupDescribeResponseGroup
	describe := func(s *shard, id string) (entry, bool) { return s.consumer.Describe(id) }
	failed := func(id string, code int16, message *string) entry {
		return entry{Group: id, ErrorCode: code, ErrorMessage: message, AuthorizedOperations: math.MinInt32}
	}
	return &kmsg.ConsumerGroupDescribeResponse{Groups: describeModern(ctx, c, req.Groups, consumer.Type, metadata.FeatureGroupVersion, describe, failed)}
}
