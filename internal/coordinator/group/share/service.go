package share

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

// Service is what a shard uses of Groups, where the methods are documented. A package that could reach Groups itself would compile
// the generic code of package modern again.
type Service interface {
	kind.Groups
	TopicsChanged()
	Describe(id string) (kmsg.ShareGroupDescribeResponseGroup, bool)
	Heartbeat(now time.Time, h *Heartbeat, resp *kmsg.ShareGroupHeartbeatResponse) (r coordinator.Result, job *Job, err error)
	AlterOffsets(now time.Time, id string, entries []sharestate.Entry) (coordinator.Result, *Job, error)
	DeleteOffsets(now time.Time, id string, chosen func(topic string) bool) (coordinator.Result, *Job, error)
	Finish(now time.Time, job *Job, answers []sharestate.Entry) (coordinator.Result, error)
	HasState(id string) bool
	Initialized(id string) map[string][]int32
}
