package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// HandoverClientID is the client id of Handover requests. A controller that waits for the handover answers no other client.
const HandoverClientID = "kbroker-handover"

// HandoverRequest asks a controller how far it has come in taking over from Apache Kafka. It changes nothing.
type HandoverRequest struct {
	version
	ClusterID string
	// FromVoter is set if the sender has to exchange raft messages with the receiver afterwards.
	FromVoter bool
	WantSeed  bool
}

// HandoverResponse is the controller's status, as package handover defines it.
type HandoverResponse struct {
	version
	ErrorCode          int16
	ErrorMessage       *string
	NodeID             int32
	Stage              int8
	Voters             []int32
	LogEpoch           int32
	LogEndOffset       int64
	Objection          string
	Promised, Accepted int64
	// Seed is empty unless it was asked for.
	Seed []byte
}

// Key implements kmsg.Request.
func (*HandoverRequest) Key() int16 { return KeyHandover }

// Key implements kmsg.Response.
func (*HandoverResponse) Key() int16 { return KeyHandover }

// ResponseKind implements kmsg.Request.
func (*HandoverRequest) ResponseKind() kmsg.Response { return &HandoverResponse{} }

// RequestKind implements kmsg.Response.
func (*HandoverResponse) RequestKind() kmsg.Request { return &HandoverRequest{} }

// AppendTo implements kmsg.Request.
func (m *HandoverRequest) AppendTo(b []byte) []byte {
	b = flex.AppendString(b, m.ClusterID)
	b = kbin.AppendBool(b, m.FromVoter)
	return noTags(kbin.AppendBool(b, m.WantSeed))
}

// ReadFrom implements kmsg.Request.
func (m *HandoverRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ClusterID, m.FromVoter, m.WantSeed = r.CompactString(), r.Bool(), r.Bool()
	return r.end("Handover request")
}

// AppendTo implements kmsg.Response.
func (m *HandoverResponse) AppendTo(b []byte) []byte {
	b = kbin.AppendInt16(b, m.ErrorCode)
	b = flex.AppendNullableString(b, m.ErrorMessage)
	b = kbin.AppendInt32(b, m.NodeID)
	b = kbin.AppendInt8(b, m.Stage)
	b = kbin.AppendCompactArrayLen(b, len(m.Voters))
	for _, id := range m.Voters {
		b = kbin.AppendInt32(b, id)
	}
	b = kbin.AppendInt32(b, m.LogEpoch)
	b = kbin.AppendInt64(b, m.LogEndOffset)
	b = flex.AppendString(b, m.Objection)
	b = kbin.AppendInt64(b, m.Promised)
	b = kbin.AppendInt64(b, m.Accepted)
	return noTags(kbin.AppendCompactBytes(b, m.Seed))
}

// ReadFrom implements kmsg.Response.
func (m *HandoverResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode, m.ErrorMessage, m.NodeID, m.Stage = r.Int16(), r.CompactNullableString(), r.Int32(), r.Int8()
	m.Voters = make([]int32, r.elements(4))
	for i := range m.Voters {
		m.Voters[i] = r.Int32()
	}
	m.LogEpoch, m.LogEndOffset, m.Objection = r.Int32(), r.Int64(), r.CompactString()
	m.Promised, m.Accepted, m.Seed = r.Int64(), r.Int64(), r.CompactBytes()
	return r.end("Handover response")
}
