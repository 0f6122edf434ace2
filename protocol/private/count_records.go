package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
)

// MaxCountPartitions bounds the partitions of one CountRecordsRequest.
const MaxCountPartitions = 10_000

// CountRecordsRequest asks a leader how many records a read_committed consumer would get from each partition.
type CountRecordsRequest struct {
	version
	// MaxWaitMillis bounds the time in which the broker reads logs.
	MaxWaitMillis int32
	// Thorough lets it read large logs too.
	Thorough   bool
	Partitions []model.PartitionID
}

// CountRecordsResponse has the counts in the order of the request.
type CountRecordsResponse struct {
	version
	Counts []RecordCount
}

// RecordCount is the result for one partition. Records is an upper bound unless Exact is set.
type RecordCount struct {
	ErrorCode int16
	Records   int64
	Exact     bool
}

func (m *CountRecordsRequest) layout(c *flex.Codec) {
	c.Int32(&m.MaxWaitMillis)
	c.Bool(&m.Thorough)
	boundedArray(c, &m.Partitions, MaxCountPartitions, func(c *flex.Codec, p *model.PartitionID) {
		c.UUID(&p.Topic)
		c.Int32(&p.Partition)
		c.End()
	})
	c.End()
}

func (m *CountRecordsResponse) layout(c *flex.Codec) {
	flex.Array(c, &m.Counts, func(c *flex.Codec, n *RecordCount) {
		c.Int16(&n.ErrorCode)
		c.Int64(&n.Records)
		c.Bool(&n.Exact)
		c.End()
	})
	c.End()
}

// Key implements kmsg.Request.
func (*CountRecordsRequest) Key() int16 { return KeyCountRecords }

// ResponseKind implements kmsg.Request.
func (*CountRecordsRequest) ResponseKind() kmsg.Response { return &CountRecordsResponse{} }

// AppendTo implements kmsg.Request.
func (m *CountRecordsRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *CountRecordsRequest) ReadFrom(src []byte) error { return flex.Read(src, m.layout) }

// Key implements kmsg.Response.
func (*CountRecordsResponse) Key() int16 { return KeyCountRecords }

// RequestKind implements kmsg.Response.
func (*CountRecordsResponse) RequestKind() kmsg.Request { return &CountRecordsRequest{} }

// AppendTo implements kmsg.Response.
func (m *CountRecordsResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *CountRecordsResponse) ReadFrom(src []byte) error { return flex.Read(src, m.layout) }
