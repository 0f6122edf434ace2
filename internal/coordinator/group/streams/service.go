package streams

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// Service is what a shard uses of Groups, where the methods are documented. A package that could reach Groups itself would compile
// the generic code of package modern again.
type Service interface {
	kind.Groups
	TopicsChanged()
	Measured(now time.Time, m *Measurement) coordinator.Result
	Describe(id string, withDescription bool) (kmsg.StreamsGroupDescribeResponseGroup, bool)
	Heartbeat(now time.Time, h *Heartbeat, replacesClassic bool) (coordinator.Result, Answer, error)
}
