package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// HandoverApproval is the cluster-wide broker config that lets kbroker replace Apache Kafka's controllers while it is "true".
const HandoverApproval = "kbroker.takeover.controllers"

// The values of HandoverController.State.
const (
	ControllerKafka   = "kafka"
	ControllerWaiting = "waiting" // kbroker holds the directory, and Apache Kafka may get it back
	ControllerSealed  = "sealed"  // the directory is closed to Apache Kafka, and the metadata log is not begun yet
	ControllerKbroker = "kbroker"
	ControllerDown    = "down"
)

// DescribeHandoverRequest asks a broker which program each controller runs. The broker asks them, because clients often cannot.
type DescribeHandoverRequest struct{ version }

// DescribeHandoverResponse is one broker's view of the handover.
type DescribeHandoverResponse struct {
	version
	ErrorCode int16
	// Switched is set if the broker follows kbroker's quorum.
	Switched bool
	Approved bool
	// Split is set if the broker's process takes over the controller of its node id by itself.
	Split bool
	// Obstacle is what stands in the way of the handover, with its remedy, or empty.
	Obstacle    string
	Controllers []HandoverController
}

// HandoverController is a voter of the metadata quorum.
type HandoverController struct {
	ID             int32
	Address, State string
}

const smallestHandoverController = 4 + 1 + 1 + 1

// Key implements kmsg.Request.
func (*DescribeHandoverRequest) Key() int16 { return KeyDescribeHandover }

// Key implements kmsg.Response.
func (*DescribeHandoverResponse) Key() int16 { return KeyDescribeHandover }

// ResponseKind implements kmsg.Request.
func (*DescribeHandoverRequest) ResponseKind() kmsg.Response { return &DescribeHandoverResponse{} }

// RequestKind implements kmsg.Response.
func (*DescribeHandoverResponse) RequestKind() kmsg.Request { return &DescribeHandoverRequest{} }

// AppendTo implements kmsg.Request.
func (*DescribeHandoverRequest) AppendTo(b []byte) []byte { return noTags(b) }

// ReadFrom implements kmsg.Request.
func (*DescribeHandoverRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	return r.end("DescribeHandover request")
}

// AppendTo implements kmsg.Response.
func (m *DescribeHandoverResponse) AppendTo(b []byte) []byte {
	b = kbin.AppendInt16(b, m.ErrorCode)
	for _, v := range []bool{m.Switched, m.Approved, m.Split} {
		b = kbin.AppendBool(b, v)
	}
	b = flex.AppendString(b, m.Obstacle)
	b = kbin.AppendCompactArrayLen(b, len(m.Controllers))
	for _, c := range m.Controllers {
		b = kbin.AppendInt32(b, c.ID)
		b = flex.AppendString(b, c.Address)
		b = noTags(flex.AppendString(b, c.State))
	}
	return noTags(b)
}

// ReadFrom implements kmsg.Response.
func (m *DescribeHandoverResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode, m.Switched, m.Approved, m.Split, m.Obstacle = r.Int16(), r.Bool(), r.Bool(), r.Bool(), r.CompactString()
	m.Controllers = make([]HandoverController, r.elements(smallestHandoverController))
	for i := range m.Controllers {
		m.Controllers[i] = HandoverController{ID: r.Int32(), Address: r.CompactString(), State: r.CompactString()}
		r.skipTags()
	}
	return r.end("DescribeHandover response")
}
