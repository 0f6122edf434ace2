package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// ConsoleRequest carries a browser's request to the broker whose web console holds its session.
type ConsoleRequest struct {
	version
	// Session is the secret of the browser's cookie.
	Session string
	// RemoteAddr is the host and port from which the sender has received the request.
	RemoteAddr string
	// Method, Path and Query are those of the HTTP request.
	Method, Path, Query string
	Body                []byte
}

// ConsoleResponse answers a ConsoleRequest.
type ConsoleResponse struct {
	version
	// ErrorCode is RESOURCE_NOT_FOUND if the broker has no such session.
	ErrorCode int16
	// Status is an HTTP status. Body is JSON if that is 200, and otherwise the text of the error.
	Status int16
	Body   []byte
}

// Key implements kmsg.Request.
func (*ConsoleRequest) Key() int16 { return KeyConsole }

// Key implements kmsg.Response.
func (*ConsoleResponse) Key() int16 { return KeyConsole }

// ResponseKind implements kmsg.Request.
func (*ConsoleRequest) ResponseKind() kmsg.Response { return &ConsoleResponse{} }

// RequestKind implements kmsg.Response.
func (*ConsoleResponse) RequestKind() kmsg.Request { return &ConsoleRequest{} }

func (m *ConsoleRequest) layout(c *flex.Codec) {
	c.String(&m.Session)
	c.String(&m.RemoteAddr)
	c.String(&m.Method)
	c.String(&m.Path)
	c.String(&m.Query)
	c.Bytes(&m.Body)
	c.End()
}

// AppendTo implements kmsg.Request.
func (m *ConsoleRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *ConsoleRequest) ReadFrom(src []byte) error { return flex.Read(src, m.layout) }

func (m *ConsoleResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	c.Int16(&m.Status)
	c.Bytes(&m.Body)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *ConsoleResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *ConsoleResponse) ReadFrom(src []byte) error { return flex.Read(src, m.layout) }
