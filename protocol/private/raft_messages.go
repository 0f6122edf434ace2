package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// RaftMessagesRequest carries raft messages from one controller to another. The answer only confirms receipt. Raft's replies
// come in a request from the other side.
type RaftMessagesRequest struct {
	version
	// ClusterID is empty until the sender knows it.
	ClusterID string
	From, To  int32
	// Lane identifies one of the sender's streams. Messages are ordered only within a lane.
	Lane   int8
	Pieces []RaftPiece
}

// RaftPiece is a message, or a piece of one that is too large for a request. The pieces of a message come in order, each
// in a request of its own, and no other request of the same lane comes between them.
type RaftPiece struct {
	// Size is the length of the whole message in bytes. Offset is the position of Data in it.
	Size, Offset int64
	// Data is a piece of a raftpb.Message.
	Data []byte
}

// RaftMessagesResponse answers RaftMessagesRequest.
type RaftMessagesResponse struct {
	version
	ErrorCode    int16
	ErrorMessage *string
}

// smallestPiece is the size of an encoded RaftPiece without data.
const smallestPiece = 8 + 8 + 1 + 1

// Key implements kmsg.Request.
func (*RaftMessagesRequest) Key() int16 { return KeyRaftMessages }

// Key implements kmsg.Response.
func (*RaftMessagesResponse) Key() int16 { return KeyRaftMessages }

// ResponseKind implements kmsg.Request.
func (*RaftMessagesRequest) ResponseKind() kmsg.Response { return &RaftMessagesResponse{} }

// RequestKind implements kmsg.Response.
func (*RaftMessagesResponse) RequestKind() kmsg.Request { return &RaftMessagesRequest{} }

// AppendTo implements kmsg.Request.
func (m *RaftMessagesRequest) AppendTo(b []byte) []byte {
	b = flex.AppendString(b, m.ClusterID)
	b = kbin.AppendInt32(b, m.From)
	b = kbin.AppendInt32(b, m.To)
	b = kbin.AppendInt8(b, m.Lane)
	b = kbin.AppendCompactArrayLen(b, len(m.Pieces))
	for i := range m.Pieces {
		p := &m.Pieces[i]
		b = kbin.AppendInt64(b, p.Size)
		b = kbin.AppendInt64(b, p.Offset)
		b = noTags(kbin.AppendCompactBytes(b, p.Data))
	}
	return noTags(b)
}

// ReadFrom implements kmsg.Request. The data points into src.
func (m *RaftMessagesRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ClusterID = r.CompactString()
	m.From, m.To, m.Lane = r.Int32(), r.Int32(), r.Int8()
	m.Pieces = make([]RaftPiece, r.elements(smallestPiece))
	for i := range m.Pieces {
		m.Pieces[i] = RaftPiece{Size: r.Int64(), Offset: r.Int64(), Data: r.CompactBytes()}
		r.skipTags()
	}
	return r.end("RaftMessages request")
}

// AppendTo implements kmsg.Response.
func (m *RaftMessagesResponse) AppendTo(b []byte) []byte {
	b = kbin.AppendInt16(b, m.ErrorCode)
	return noTags(flex.AppendNullableString(b, m.ErrorMessage))
}

// ReadFrom implements kmsg.Response.
func (m *RaftMessagesResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode, m.ErrorMessage = r.Int16(), r.CompactNullableString()
	return r.end("RaftMessages response")
}
