package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/reading"
)

// NoteReadersRequest asks the controller to merge notes about readers into the metadata.
type NoteReadersRequest struct {
	version
	Notes []reading.Note
}

// NoteReadersResponse confirms that the notes are committed, unless ErrorCode is set.
type NoteReadersResponse struct {
	version
	ErrorCode int16
	// Dropped has the indexes of the notes for which there was no room.
	Dropped []int32
}

const smallestNote = 16 + 4 + 2 + 3 + 5*8 + 1

// Key implements kmsg.Request.
func (*NoteReadersRequest) Key() int16 { return KeyNoteReaders }

// Key implements kmsg.Response.
func (*NoteReadersResponse) Key() int16 { return KeyNoteReaders }

// ResponseKind implements kmsg.Request.
func (*NoteReadersRequest) ResponseKind() kmsg.Response { return &NoteReadersResponse{} }

// RequestKind implements kmsg.Response.
func (*NoteReadersResponse) RequestKind() kmsg.Request { return &NoteReadersRequest{} }

func (m *NoteReadersRequest) layout(c *flex.Codec) {
	arrayOrNil(c, &m.Notes, smallestNote, func(c *flex.Codec, n *reading.Note) {
		c.UUID(&n.Topic)
		c.Int32(&n.Partition)
		c.String(&n.Name)
		c.String(&n.Host)
		c.Int64(&n.Read.Floor)
		c.Int64(&n.Read.BeganMs)
		c.Uint8((*uint8)(&n.Read.Stage))
		c.Bool(&n.Read.Finished)
		c.Uint8((*uint8)(&n.Miss.Grade))
		c.Int64(&n.Miss.Offset)
		c.Int64(&n.Miss.AtMs)
		c.Int64(&n.AcknowledgedMs)
		c.End(flex.Tag{Present: n.Stop != (reading.Stop{}), Layout: func(c *flex.Codec) {
			c.Int64(&n.Stop.From)
			c.Int64(&n.Stop.To)
			c.Int64(&n.Stop.End)
			c.Int64(&n.Stop.AtMs)
		}})
	})
	c.End()
}

// AppendTo implements kmsg.Request.
func (m *NoteReadersRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *NoteReadersRequest) ReadFrom(src []byte) error {
	return readWhole("NoteReaders request", src, m.layout)
}

func (m *NoteReadersResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	arrayOrNil(c, &m.Dropped, 4, (*flex.Codec).Int32)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *NoteReadersResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *NoteReadersResponse) ReadFrom(src []byte) error {
	return readWhole("NoteReaders response", src, m.layout)
}
