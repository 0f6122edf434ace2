package group

import (
	"cmp"
	"context"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/share"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/internal/metadata"
)

// ShareGroupHeartbeat handles ShareGroupHeartbeat 1. The heartbeat that finds new partitions starts their initialization.
func (c *Coordinator) ShareGroupHeartbeat(ctx context.Context, caller identity.Caller, req *kmsg.ShareGroupHeartbeatRequest) *kmsg.ShareGroupHeartbeatResponse {
	resp := &kmsg.ShareGroupHeartbeatResponse{}
	var job *share.Job
	h, err := share.NewHeartbeat(caller, req)
	err = cmp.Or(c.checkEnabled(share.Type, metadata.FeatureShareVersion), err, c.checkSubscriptionFits(req.GroupID, req.SubscribedTopicNames))
	if err == nil {
		job, err = c.beginJob(ctx, h.Group, func(s *shard, now time.Time) (coordinator.Result, *share.Job, error) {
			if _, err := s.routeHeartbeat(&h.Heartbeat, s.share, share.Type); err != nil {
				return coordinator.Result{}, nil, err
			}
			return s.share.Heartbeat(now, h, resp)
		})
	}
	if err != nil {
		code, message := c.heartbeatError(req.GroupID, err)
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: code, ErrorMessage: message}
	}
	if job != nil {
		c.initializeShareState(ctx, job)
	}
	return resp
}

// initializeShareState waits only briefly, because the job may need the controller to create the share coordinators' topic or to elect
// its leaders.
func (c *Coordinator) initializeShareState(ctx context.Context, job *share.Job) {
	run := func(ctx context.Context) bool {
		answers, err := c.runJob(ctx, job)
		if err = cmp.Or(err, firstError(answers)); err != nil && ctx.Err() == nil {
			c.opts.Logger.Warn("partitions are not assigned to a share group until their state can be created", zap.String("group", job.Group), zap.Error(err))
		}
		return err == nil
	}
	if task := c.initializations.Go("share group initialization", run); task != nil {
		task.Wait(ctx)
	} else {
		run(ctx) // The group is reserved for the job, so it cannot be dropped.
	}
}

// ShareGroupDescribe handles ShareGroupDescribe 1, except for authorized operations.
func (c *Coordinator) ShareGroupDescribe(ctx context.Context, _ identity.Caller, req *kmsg.ShareGroupDescribeRequest) *kmsg.ShareGroupDescribeResponse {
	type entry = kmsg.ShareGroupDescribeResponseGroup
	describe := func(s *shard, id string) (entry, bool) { return s.share.Describe(id) }
	failed := func(id string, code int16, message *string) entry {
		return entry{GroupID: id, ErrorCode: code, ErrorMessage: message, AuthorizedOperations: math.MinInt32}
	}
	return &kmsg.ShareGroupDescribeResponse{Groups: describeModern(ctx, c, req.GroupIDs, share.Type, metadata.FeatureShareVersion, describe, failed)}
}

type jobStart = func(*shard, time.Time) (coordinator.Result, *share.Job, error)

// beginJob runs an operation on a share group or on an unused id. It outlasts the client, because a job must be finished.
func (c *Coordinator) beginJob(ctx context.Context, id string, start jobStart) (*share.Job, error) {
	return coordinator.Write(context.WithoutCancel(ctx), c.rt, c.PartitionFor(id), func(s *shard, now time.Time) (coordinator.Result, *share.Job, error) {
		switch {
		case s.share.Find(id) != nil:
		case s.find(id) != nil:
			return coordinator.Result{}, nil, s.noShareGroup(id)
		}
		if err := s.checkRoomFor(id); err != nil {
			return coordinator.Result{}, nil, err
		}
		return start(s, now)
	})
}

func (s *shard) noShareGroup(id string) error {
	return coordinator.Refuse(kerr.GroupIDNotFound, "%s", *s.notFoundMessage(id, share.Type))
}

// runJob takes a job, which may be nil, to the share coordinators and records their answers.
func (c *Coordinator) runJob(ctx context.Context, job *share.Job) ([]sharestate.Entry, error) {
	if job == nil {
		return nil, nil
	}
	answers := c.opts.ShareStates.Do(ctx, job.Op, job.Group, job.Entries)
	return coordinator.Write(ctx, c.rt, c.PartitionFor(job.Group), func(s *shard, now time.Time) (coordinator.Result, []sharestate.Entry, error) {
		r, err := s.share.Finish(now, job, answers)
		return r, answers, err
	})
}

func firstError(answers []sharestate.Entry) (err error) {
	for i := 0; i < len(answers) && err == nil; i++ {
		err = answers[i].Err
	}
	return err
}

// changeShareState runs an administrator's job. It fails as a whole, so that clients repeat it as a whole.
func (c *Coordinator) changeShareState(ctx context.Context, id string, start jobStart) ([]sharestate.Entry, error) {
	if strings.TrimSpace(id) == "" {
		return nil, kerr.InvalidGroupID
	}
	job, err := c.beginJob(ctx, id, start)
	if err != nil {
		return nil, err
	}
	answers, err := c.runJob(ctx, job)
	return answers, cmp.Or(err, firstError(answers))
}

func (c *Coordinator) deleteShareState(ctx context.Context, id string, chosen func(topic string) bool) ([]sharestate.Entry, error) {
	return c.changeShareState(ctx, id, func(s *shard, now time.Time) (coordinator.Result, *share.Job, error) {
		if s.share.Find(id) == nil {
			return coordinator.Result{}, nil, s.noShareGroup(id)
		}
		return s.share.DeleteOffsets(now, id, chosen)
	})
}

// errShareStateLeft is how a shard refuses to delete a share group that has state. A client that sees it tries again.
var errShareStateLeft = kerr.CoordinatorLoadInProgress

// deleteShareGroup deletes a group's state and then the group. It returns the error code.
func (c *Coordinator) deleteShareGroup(ctx context.Context, id string) (code int16) {
	_, err := c.deleteShareState(ctx, id, func(string) bool { return true })
	if err == nil {
		code, err = coordinator.Write(ctx, c.rt, c.PartitionFor(id), func(s *shard, _ time.Time) (coordinator.Result, int16, error) {
			r, answers := s.deleteGroups([]string{id})
			return r, answers[0].ErrorCode, nil
		})
	}
	if err != nil {
		return coordinator.ErrorOf(err).Code
	}
	return code
}
