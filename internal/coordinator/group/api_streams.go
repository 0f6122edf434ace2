package group

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/streams"
	"github.com/kbroker/kbroker/internal/metadata"
)

// StreamsGroupHeartbeat handles StreamsGroupHeartbeat 0-1. The caller creates the topics in the answer with the member's rights.
func (c *Coordinator) StreamsGroupHeartbeat(ctx context.Context, caller identity.Caller, req *kmsg.StreamsGroupHeartbeatRequest) streams.Answer {
	var a streams.Answer
	h, err := streams.NewHeartbeat(caller, req)
	if err = cmp.Or(c.checkEnabled(streams.Type, metadata.FeatureStreamsVersion), err); err == nil {
		a, err = coordinator.Write(ctx, c.rt, c.PartitionFor(h.Group), func(s *shard, now time.Time) (coordinator.Result, streams.Answer, error) {
			return s.streamsHeartbeat(now, h)
		})
	}
	if err != nil {
		a = streams.Answer{Response: streams.NewResponse()}
		a.Response.ErrorCode, a.Response.ErrorMessage = c.heartbeatError(req.Group, err)
	}
	if a.Measurement != nil {
		c.measureChangelogs(ctx, req.Group, a.Measurement)
	}
	return a
}

// measureChangelogs runs a measurement and hands it to the group. If it is lost, a later heartbeat starts another.
func (c *Coordinator) measureChangelogs(ctx context.Context, group string, m *streams.Measurement) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), streams.MeasurementTimeout)
	defer cancel()
	m.Run(func(partitions []model.TopicPartition) map[model.TopicPartition]int64 {
		return c.opts.EndOffsets(ctx, partitions)
	})
	c.rt.Submit(c.PartitionFor(group), func(s *shard, now time.Time) coordinator.Result { return s.streams.Measured(now, m) }, func(error) {})
}

// streamsHeartbeat converts a classic group only if it is empty.
func (s *shard) streamsHeartbeat(now time.Time, h *streams.Heartbeat) (coordinator.Result, streams.Answer, error) {
	previous, err := s.routeHeartbeat(&h.Heartbeat, s.streams, streams.Type)
	if previous != nil && len(previous.Members) > 0 {
		err = coordinator.Refuse(kerr.GroupIDNotFound, "%s", *s.notFoundMessage(h.Group, streams.Type))
	}
	if err != nil {
		return coordinator.Result{}, streams.Answer{}, err
	}
	return s.streams.Heartbeat(now, h, previous != nil)
}

// StreamsGroupDescribe handles StreamsGroupDescribe 0-1, except for authorized operations.
func (c *Coordinator) StreamsGroupDescribe(ctx context.Context, _ identity.Caller, req *kmsg.StreamsGroupDescribeRequest) *kmsg.StreamsGroupDescribeResponse {
	type entry = kmsg.StreamsGroupDescribeResponseGroup
	describe := func(s *shard, id string) (entry, bool) { return s.streams.Describe(id, req.IncludeTopologyDescription) }
	failed := func(id string, code int16, message *string) entry {
		return entry{Group: id, ErrorCode: code, ErrorMessage: message, AuthorizedOperations: math.MinInt32}
	}
	return &kmsg.StreamsGroupDescribeResponse{Groups: describeModern(ctx, c, req.Groups, streams.Type, metadata.FeatureStreamsVersion, describe, failed)}
}
