package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// AcknowledgeMissesRequest ends the reports of missed tombstones that one broker lists for a topic.
type AcknowledgeMissesRequest struct {
	version
	Topic string
	// Groups and Clients select the readers by their ids. If both are empty, all are selected.
	Groups, Clients []string
}

// AcknowledgeMissesResponse counts the reports that have ended. With an error, others may be left.
type AcknowledgeMissesResponse struct {
	version
	ErrorCode    int16
	ErrorMessage *string
	Acknowledged int32
}

// Key implements kmsg.Request.
func (*AcknowledgeMissesRequest) Key() int16 { return KeyAcknowledgeMisses }

// Key implements kmsg.Response.
func (*AcknowledgeMissesResponse) Key() int16 { return KeyAcknowledgeMisses }

// ResponseKind implements kmsg.Request.
func (*AcknowledgeMissesRequest) ResponseKind() kmsg.Response { return &AcknowledgeMissesResponse{} }

// RequestKind implements kmsg.Response.
func (*AcknowledgeMissesResponse) RequestKind() kmsg.Request { return &AcknowledgeMissesRequest{} }

func (m *AcknowledgeMissesRequest) layout(c *flex.Codec) {
	c.String(&m.Topic)
	arrayOrNil(c, &m.Groups, 1, (*flex.Codec).String)
	arrayOrNil(c, &m.Clients, 1, (*flex.Codec).String)
	c.End()
}

// AppendTo implements kmsg.Request.
func (m *AcknowledgeMissesRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *AcknowledgeMissesRequest) ReadFrom(src []byte) error {
	return readWhole("AcknowledgeMisses request", src, m.layout)
}

func (m *AcknowledgeMissesResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	c.NullableString(&m.ErrorMessage)
	c.Int32(&m.Acknowledged)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *AcknowledgeMissesResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *AcknowledgeMissesResponse) ReadFrom(src []byte) error {
	return readWhole("AcknowledgeMisses response", src, m.layout)
}
