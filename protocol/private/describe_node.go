package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// The parts that a DescribeNodeRequest can ask for. Each has a request of its own, so that one which hangs does not cost the others.
const (
	NodeStacks  = "stacks.txt"
	NodeMetrics = "metrics.txt"
	NodeConfig  = "config.txt"
	NodeTopics  = "topics.txt"
)

// DescribeNodeRequest asks for one file of `kbroker support-bundle`.
type DescribeNodeRequest struct {
	version
	// NodeID is the node to describe. Another node passes the request on, unless it is Forwarded already.
	NodeID    int32
	Forwarded bool
	Part      string
}

// DescribeNodeResponse has a text for people, whose format may change.
type DescribeNodeResponse struct {
	version
	ErrorCode    int16
	ErrorMessage *string
	Text         []byte
	// Voters lists the controllers, which a client cannot find out while none of them is active.
	Voters []int32
}

// Key implements kmsg.Request.
func (*DescribeNodeRequest) Key() int16 { return KeyDescribeNode }

// Key implements kmsg.Response.
func (*DescribeNodeResponse) Key() int16 { return KeyDescribeNode }

// ResponseKind implements kmsg.Request.
func (*DescribeNodeRequest) ResponseKind() kmsg.Response { return &DescribeNodeResponse{} }

// RequestKind implements kmsg.Response.
func (*DescribeNodeResponse) RequestKind() kmsg.Request { return &DescribeNodeRequest{} }

func (m *DescribeNodeRequest) layout(c *flex.Codec) {
	c.Int32(&m.NodeID)
	c.Bool(&m.Forwarded)
	c.String(&m.Part)
	c.End()
}

// AppendTo implements kmsg.Request.
func (m *DescribeNodeRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *DescribeNodeRequest) ReadFrom(src []byte) error {
	return readWhole("DescribeNode request", src, m.layout)
}

func (m *DescribeNodeResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	c.NullableString(&m.ErrorMessage)
	c.Bytes(&m.Text)
	array(c, &m.Voters, 4, (*flex.Codec).Int32)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *DescribeNodeResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *DescribeNodeResponse) ReadFrom(src []byte) error {
	return readWhole("DescribeNode response", src, m.layout)
}
