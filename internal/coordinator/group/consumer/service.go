package consumer

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// Service is what a shard uses of Groups, where the methods are documented. A package that could reach Groups itself would compile
// the generic code of package modern again.
type Service interface {
	kind.Groups
	TopicsChanged()
	Join(now time.Time, c identity.Caller, req *kmsg.JoinGroupRequest, reply func(*kmsg.JoinGroupResponse)) coordinator.Result
	Sync(now time.Time, req *kmsg.SyncGroupRequest, reply func(*kmsg.SyncGroupResponse)) coordinator.Result
	Heartbeat(now time.Time, req *kmsg.HeartbeatRequest) (r coordinator.Result, answer *kerr.Error)
	Leave(now time.Time, req *kmsg.LeaveGroupRequest) (coordinator.Result, *kmsg.LeaveGroupResponse)
	Describe(id string) (kmsg.ConsumerGroupDescribeResponseGroup, bool)
	ConsumerGroupHeartbeat(now time.Time, h *Heartbeat, previous *kind.ClassicGroup) (coordinator.Result, Answer, error)
	Resolved(now time.Time, job *Resolution) coordinator.Result
}
