package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
)

// ReleaseTombstonesRequest asks the controller to record which tombstones may be removed, and which are due next. The
// leader of the partitions sends it.
type ReleaseTombstonesRequest struct {
	version
	BrokerID    int32
	BrokerEpoch int64
	Partitions  []TombstoneRelease
}

// TombstoneRelease is the new state of one partition.
type TombstoneRelease struct {
	TopicID     [16]byte
	Partition   int32
	LeaderEpoch int32
	// Basis is a hash of the configs and coordinators that the leader knew when it decided.
	Basis uint64
	// Below is the offset after the last released tombstone, and ReleasedMs the time of its release. Groups that began
	// to read after ExposedMs are not affected by it.
	Below, ReleasedMs, ExposedMs int64
	Upcoming                     []model.TombstoneRun
	// RemoveBelow and ErasedBelow are the offsets below which clients have asked for a removal. They travel in tag 0.
	RemoveBelow, ErasedBelow int64
}

// ReleaseTombstonesResponse has one error code for each partition of the request, unless ErrorCode is set.
type ReleaseTombstonesResponse struct {
	version
	ErrorCode  int16
	ErrorCodes []int16
}

const (
	smallestRelease  = 16 + 4 + 4 + 4*8 + 1 + 1
	tombstoneRunSize = 8 + 8
)

// Key implements kmsg.Request.
func (*ReleaseTombstonesRequest) Key() int16 { return KeyReleaseTombstones }

// Key implements kmsg.Response.
func (*ReleaseTombstonesResponse) Key() int16 { return KeyReleaseTombstones }

// ResponseKind implements kmsg.Request.
func (*ReleaseTombstonesRequest) ResponseKind() kmsg.Response { return &ReleaseTombstonesResponse{} }

// RequestKind implements kmsg.Response.
func (*ReleaseTombstonesResponse) RequestKind() kmsg.Request { return &ReleaseTombstonesRequest{} }

func (m *ReleaseTombstonesRequest) layout(c *flex.Codec) {
	c.Int32(&m.BrokerID)
	c.Int64(&m.BrokerEpoch)
	arrayOrNil(c, &m.Partitions, smallestRelease, func(c *flex.Codec, p *TombstoneRelease) {
		rawUUID(c, &p.TopicID)
		c.Int32(&p.Partition)
		c.Int32(&p.LeaderEpoch)
		c.Uint64(&p.Basis)
		c.Int64(&p.Below)
		c.Int64(&p.ReleasedMs)
		c.Int64(&p.ExposedMs)
		arrayOrNil(c, &p.Upcoming, tombstoneRunSize, func(c *flex.Codec, run *model.TombstoneRun) {
			c.Int64(&run.End)
			c.Int64(&run.DueMs)
		})
		c.End(flex.Tag{Present: p.RemoveBelow != 0 || p.ErasedBelow != 0, Layout: func(c *flex.Codec) {
			c.Int64(&p.RemoveBelow)
			c.Int64(&p.ErasedBelow)
		}})
	})
	c.End()
}

// AppendTo implements kmsg.Request.
func (m *ReleaseTombstonesRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *ReleaseTombstonesRequest) ReadFrom(src []byte) error {
	return readWhole("ReleaseTombstones request", src, m.layout)
}

func (m *ReleaseTombstonesResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	arrayOrNil(c, &m.ErrorCodes, 2, (*flex.Codec).Int16)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *ReleaseTombstonesResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *ReleaseTombstonesResponse) ReadFrom(src []byte) error {
	return readWhole("ReleaseTombstones response", src, m.layout)
}
