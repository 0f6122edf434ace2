package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// AcknowledgeMissesRequest ends the reports of missed tombstones that one broker lists for a topic. It needs kbroker.version 4.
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

// AppendTo implements kmsg.Request.
func (m *AcknowledgeMissesRequest) AppendTo(b []byte) []byte {
	b = appendEach(flex.AppendString(b, m.Topic), m.Groups, flex.AppendString)
	return noTags(appendEach(b, m.Clients, flex.AppendString))
}

// ReadFrom implements kmsg.Request.
func (m *AcknowledgeMissesRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.Topic, m.Groups, m.Clients = r.CompactString(), readEach(&r, 1, r.CompactString), readEach(&r, 1, r.CompactString)
	return r.end("AcknowledgeMisses request")
}

// AppendTo implements kmsg.Response.
func (m *AcknowledgeMissesResponse) AppendTo(b []byte) []byte {
	return noTags(kbin.AppendInt32(flex.AppendNullableString(kbin.AppendInt16(b, m.ErrorCode), m.ErrorMessage), m.Acknowledged))
}

// ReadFrom implements kmsg.Response.
func (m *AcknowledgeMissesResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode, m.ErrorMessage, m.Acknowledged = r.Int16(), r.CompactNullableString(), r.Int32()
	return r.end("AcknowledgeMisses response")
}
