package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// DescribeErasureRequest asks where deleted values may remain. Query and result are JSON documents, which package
// internal/base/copies defines.
type DescribeErasureRequest struct {
	version
	// OwnCopies asks for what this broker holds. Otherwise it answers for the whole cluster, about the topics that it watches.
	OwnCopies bool
	Query     []byte
}

// DescribeErasureResponse has a Result unless it has an error.
type DescribeErasureResponse struct {
	version
	ErrorCode    int16
	ErrorMessage *string
	Result       []byte
}

// Key implements kmsg.Request.
func (*DescribeErasureRequest) Key() int16 { return KeyDescribeErasure }

// Key implements kmsg.Response.
func (*DescribeErasureResponse) Key() int16 { return KeyDescribeErasure }

// ResponseKind implements kmsg.Request.
func (*DescribeErasureRequest) ResponseKind() kmsg.Response { return &DescribeErasureResponse{} }

// RequestKind implements kmsg.Response.
func (*DescribeErasureResponse) RequestKind() kmsg.Request { return &DescribeErasureRequest{} }

// AppendTo implements kmsg.Request.
func (m *DescribeErasureRequest) AppendTo(b []byte) []byte {
	return noTags(kbin.AppendCompactBytes(kbin.AppendBool(b, m.OwnCopies), m.Query))
}

// ReadFrom implements kmsg.Request.
func (m *DescribeErasureRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.OwnCopies, m.Query = r.Bool(), r.CompactBytes()
	return r.end("DescribeErasure request")
}

// AppendTo implements kmsg.Response.
func (m *DescribeErasureResponse) AppendTo(b []byte) []byte {
	b = flex.AppendNullableString(kbin.AppendInt16(b, m.ErrorCode), m.ErrorMessage)
	return noTags(kbin.AppendCompactBytes(b, m.Result))
}

// ReadFrom implements kmsg.Response.
func (m *DescribeErasureResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode, m.ErrorMessage, m.Result = r.Int16(), r.CompactNullableString(), r.CompactBytes()
	return r.end("DescribeErasure response")
}
