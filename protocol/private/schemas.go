package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
)

// The kinds of a SchemaRegistryRequest.
const (
	// SchemaPosition asks the leader of _schemas for a position that includes every acknowledged change.
	SchemaPosition int8 = iota
	// SchemaChange asks that leader to make a change.
	SchemaChange
	// SchemaGroupMembers asks the coordinator of a group for the number of its members.
	SchemaGroupMembers
)

// SchemaRegistryRequest is sent from one broker's schema registry to another broker.
type SchemaRegistryRequest struct {
	version
	Kind int8
	// PrincipalType, PrincipalName and Host name the client that asks for a change.
	PrincipalType, PrincipalName, Host string
	// PrincipalGroups are the groups in that client's OAuth token.
	PrincipalGroups []string
	// Change is JSON.
	Change []byte
	// Group is set for SchemaGroupMembers.
	Group string
}

// SchemaRegistryResponse answers a SchemaRegistryRequest.
type SchemaRegistryResponse struct {
	version
	// ErrorCode is set if the request had no effect and may be repeated.
	ErrorCode    int16
	ErrorMessage *string
	// TopicID, LeaderEpoch and Offset are a position in _schemas. The offset is an exclusive end.
	TopicID     model.UUID
	LeaderEpoch int32
	Offset      int64
	// Outcome is the result of a change, or its refusal, as JSON.
	Outcome []byte
	Members int32
}

// Key implements kmsg.Request.
func (*SchemaRegistryRequest) Key() int16 { return KeySchemaRegistry }

// Key implements kmsg.Response.
func (*SchemaRegistryResponse) Key() int16 { return KeySchemaRegistry }

// ResponseKind implements kmsg.Request.
func (*SchemaRegistryRequest) ResponseKind() kmsg.Response { return &SchemaRegistryResponse{} }

// RequestKind implements kmsg.Response.
func (*SchemaRegistryResponse) RequestKind() kmsg.Request { return &SchemaRegistryRequest{} }

func (m *SchemaRegistryRequest) layout(c *flex.Codec) {
	c.Int8(&m.Kind)
	c.String(&m.PrincipalType)
	c.String(&m.PrincipalName)
	c.String(&m.Host)
	c.Bytes(&m.Change)
	c.String(&m.Group)
	c.End(flex.Tag{Present: len(m.PrincipalGroups) > 0, Layout: groupsLayout(&m.PrincipalGroups)})
}

// AppendTo implements kmsg.Request.
func (m *SchemaRegistryRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *SchemaRegistryRequest) ReadFrom(src []byte) error {
	return readWhole("SchemaRegistry request", src, m.layout)
}

func (m *SchemaRegistryResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	c.NullableString(&m.ErrorMessage)
	c.UUID(&m.TopicID)
	c.Int32(&m.LeaderEpoch)
	c.Int64(&m.Offset)
	c.Bytes(&m.Outcome)
	c.Int32(&m.Members)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *SchemaRegistryResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *SchemaRegistryResponse) ReadFrom(src []byte) error {
	return readWhole("SchemaRegistry response", src, m.layout)
}

// SchemaIDsRequest raises the highest schema id of a context in the metadata. With zero values it changes nothing and
// only asks whether _schemas exists.
type SchemaIDsRequest struct {
	version
	Context string
	// Used is the highest id that the sender knows to be in use.
	Used int32
	// Allocate asks for a new id above all others.
	Allocate bool
}

// SchemaIDsResponse answers a SchemaIDsRequest.
type SchemaIDsResponse struct {
	version
	ErrorCode    int16
	ErrorMessage *string
	// ID is the new id, if one was asked for.
	ID       int32
	HasTopic bool
}

// Key implements kmsg.Request.
func (*SchemaIDsRequest) Key() int16 { return KeySchemaIDs }

// Key implements kmsg.Response.
func (*SchemaIDsResponse) Key() int16 { return KeySchemaIDs }

// ResponseKind implements kmsg.Request.
func (*SchemaIDsRequest) ResponseKind() kmsg.Response { return &SchemaIDsResponse{} }

// RequestKind implements kmsg.Response.
func (*SchemaIDsResponse) RequestKind() kmsg.Request { return &SchemaIDsRequest{} }

func (m *SchemaIDsRequest) layout(c *flex.Codec) {
	c.String(&m.Context)
	c.Int32(&m.Used)
	c.Bool(&m.Allocate)
	c.End()
}

// AppendTo implements kmsg.Request.
func (m *SchemaIDsRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *SchemaIDsRequest) ReadFrom(src []byte) error {
	return readWhole("SchemaIDs request", src, m.layout)
}

func (m *SchemaIDsResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	c.NullableString(&m.ErrorMessage)
	c.Int32(&m.ID)
	c.Bool(&m.HasTopic)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *SchemaIDsResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *SchemaIDsResponse) ReadFrom(src []byte) error {
	return readWhole("SchemaIDs response", src, m.layout)
}
