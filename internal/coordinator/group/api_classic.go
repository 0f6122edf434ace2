package group

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

const (
	// leaveBatchedVersion is the first version of LeaveGroup with a list of members.
	leaveBatchedVersion = 3
	// syncProtocolVersion is the first version of SyncGroup that must name the group's protocol.
	syncProtocolVersion = 5
)

// awaitReply runs an operation that may park its request, and waits for the reply. The first outcome counts, because an
// operation can fail after it has replied.
func awaitReply[T any](ctx context.Context, c *Coordinator, group string, op func(*shard, time.Time, func(*T)) coordinator.Result) (*T, error) {
	partition := c.PartitionFor(group)
	if err := c.rt.ConfirmLeader(ctx, partition); err != nil {
		return nil, err
	}
	var (
		once    sync.Once
		resp    *T
		failure error
	)
	done := make(chan struct{})
	finish := func(r *T, err error) {
		once.Do(func() {
			resp, failure = r, err
			close(done)
		})
	}
	c.rt.Submit(partition, func(s *shard, now time.Time) coordinator.Result {
		return op(s, now, func(r *T) { finish(r, nil) })
	}, func(err error) {
		if err != nil {
			finish(nil, err)
		}
	})
	if err := c.loops.Await(ctx, done); err != nil {
		return nil, err
	}
	return resp, failure
}

// Join handles JoinGroup 0-9. It returns at the end of the join phase. If ctx ends first, the member stays in the group.
func (c *Coordinator) Join(ctx context.Context, client identity.Caller, req *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	r := c.join(ctx, client, req)
	r.Version = req.Version
	return r
}

func (c *Coordinator) join(ctx context.Context, client identity.Caller, req *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	session := time.Duration(req.SessionTimeoutMillis) * time.Millisecond
	switch cfg := c.opts.Config(); {
	case req.Group == "":
		return kind.JoinError(kerr.InvalidGroupID, req.MemberID)
	case session < cfg.Groups.MinSessionTimeout || session > cfg.Groups.MaxSessionTimeout:
		return kind.JoinError(kerr.InvalidSessionTimeout, req.MemberID)
	}
	if req.Version == 0 {
		req.RebalanceTimeoutMillis = req.SessionTimeoutMillis
	}
	r, err := awaitReply(ctx, c, req.Group, func(s *shard, now time.Time, reply func(*kmsg.JoinGroupResponse)) coordinator.Result {
		return s.join(now, client, req, reply)
	})
	if err != nil {
		return kind.JoinError(coordinator.ErrorOf(err), "")
	}
	return r
}

// join routes a JoinGroup. An empty group of another kind is deleted first. Its offsets stay.
func (s *shard) join(now time.Time, client identity.Caller, req *kmsg.JoinGroupRequest, reply func(*kmsg.JoinGroupResponse)) coordinator.Result {
	refuse := func(err *kerr.Error) coordinator.Result {
		reply(kind.JoinError(err, req.MemberID))
		return coordinator.ReadOnly()
	}
	joinClassic := func(now time.Time, err error) coordinator.Result {
		switch {
		case err != nil:
			return refuse(coordinator.ErrorOf(err))
		case s.find(req.Group) != s.classic.Find(req.Group):
			return refuse(kerr.CoordinatorNotAvailable) // The client tries again.
		case s.checkRoomFor(req.Group) != nil:
			return refuse(kerr.GroupMaxSizeReached)
		}
		return s.classic.Join(now, client, req, reply)
	}
	switch g := s.find(req.Group); {
	case g == s.classic.Find(req.Group):
		return joinClassic(now, nil)
	case g == s.share.Find(req.Group): // It never converts, because it would lose its progress.
	case g.IsEmpty() && req.MemberID != "":
		return refuse(kerr.UnknownMemberID)
	case g.IsEmpty():
		return coordinator.Result{Records: g.Tombstones(), Then: joinClassic}
	case g == s.consumer.Find(req.Group):
		return s.consumer.Join(now, client, req, reply)
	}
	return refuse(kerr.InconsistentGroupProtocol)
}

// classicHost is a kind of group that can have members of the classic protocol.
type classicHost interface {
	Sync(now time.Time, req *kmsg.SyncGroupRequest, reply func(*kmsg.SyncGroupResponse)) coordinator.Result
	Heartbeat(now time.Time, req *kmsg.HeartbeatRequest) (coordinator.Result, *kerr.Error)
	Leave(now time.Time, req *kmsg.LeaveGroupRequest) (coordinator.Result, *kmsg.LeaveGroupResponse)
}

// hostOf returns the kind that answers the classic requests for a group id.
func (s *shard) hostOf(id string) classicHost {
	if s.consumer.Find(id) != nil {
		return s.consumer
	}
	return s.classic
}

// Sync handles SyncGroup 0-5. It returns when the assignment is committed or has failed, or when ctx ends.
func (c *Coordinator) Sync(ctx context.Context, _ identity.Caller, req *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	r := c.sync(ctx, req)
	r.Version = req.Version
	if r.ErrorCode == kerr.CoordinatorLoadInProgress.Code { // Java gives up at that code, and the load forgets the rebalance anyway.
		r.ErrorCode = kerr.RebalanceInProgress.Code
	}
	return r
}

func (c *Coordinator) sync(ctx context.Context, req *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	switch {
	case req.Version >= syncProtocolVersion && (req.ProtocolType == nil || req.Protocol == nil):
		return kind.SyncError(kerr.InconsistentGroupProtocol)
	case req.Group == "":
		return kind.SyncError(kerr.InvalidGroupID)
	}
	r, err := awaitReply(ctx, c, req.Group, func(s *shard, now time.Time, reply func(*kmsg.SyncGroupResponse)) coordinator.Result {
		return s.hostOf(req.Group).Sync(now, req, reply)
	})
	if err != nil {
		return kind.SyncError(coordinator.ErrorOf(err))
	}
	return r
}

// Heartbeat handles Heartbeat 0-4. Every heartbeat succeeds while the partition loads, because the load renews all sessions.
func (c *Coordinator) Heartbeat(ctx context.Context, _ identity.Caller, req *kmsg.HeartbeatRequest) *kmsg.HeartbeatResponse {
	r := kmsg.NewPtrHeartbeatResponse()
	r.Version = req.Version
	if req.Group == "" {
		r.ErrorCode = kerr.InvalidGroupID.Code
		return r
	}
	answer, err := coordinator.Write(ctx, c.rt, c.PartitionFor(req.Group), func(s *shard, now time.Time) (coordinator.Result, *kerr.Error, error) {
		res, answer := s.hostOf(req.Group).Heartbeat(now, req)
		res.SkipLeaderCheck = res.SkipCommitWait && answer == nil
		return res, answer, nil
	})
	if e := cmp.Or(coordinator.ErrorOf(err), answer); e != nil && e != kerr.CoordinatorLoadInProgress {
		r.ErrorCode = e.Code
	}
	return r
}

// Leave handles LeaveGroup 0-5.
func (c *Coordinator) Leave(ctx context.Context, _ identity.Caller, req *kmsg.LeaveGroupRequest) *kmsg.LeaveGroupResponse {
	if req.Version < leaveBatchedVersion {
		req.Members = []kmsg.LeaveGroupRequestMember{{MemberID: req.MemberID}}
	}
	r := c.leave(ctx, req)
	r.Version = req.Version
	if req.Version < leaveBatchedVersion && r.ErrorCode == 0 && len(r.Members) > 0 {
		r.ErrorCode = r.Members[0].ErrorCode
	}
	return r
}

func (c *Coordinator) leave(ctx context.Context, req *kmsg.LeaveGroupRequest) *kmsg.LeaveGroupResponse {
	failed := kmsg.NewPtrLeaveGroupResponse()
	if req.Group == "" {
		failed.ErrorCode = kerr.InvalidGroupID.Code
		return failed
	}
	r, err := coordinator.Write(ctx, c.rt, c.PartitionFor(req.Group), func(s *shard, now time.Time) (coordinator.Result, *kmsg.LeaveGroupResponse, error) {
		res, r := s.hostOf(req.Group).Leave(now, req)
		return res, r, nil
	})
	if err != nil {
		failed.ErrorCode = coordinator.ErrorOf(err).Code
		return failed
	}
	return r
}
