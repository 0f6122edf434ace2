package private

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/reading"
)

// DescribeReadersRequest asks a broker which of the groups that it coordinates have tombstones left to read that are
// due for removal, or have missed some.
type DescribeReadersRequest struct {
	version
	// Groups and TopicIDs select what is listed. An empty list selects all.
	Groups   []string
	TopicIDs [][16]byte
	// Clients adds the clients of the partitions that the broker leads. An older caller would take them for groups.
	Clients bool
}

// DescribeReadersResponse lists only the groups and topics that the caller may describe.
type DescribeReadersResponse struct {
	version
	// ErrorCode is set if a coordinator gave no answer. The list is then incomplete.
	ErrorCode int16
	// Readers is bounded, and lists the most urgent first. Omitted counts the rest.
	Readers []Reader
	Omitted int32
}

// Reader is one group or client in one compacted partition. Times are in Unix milliseconds, and 0 means none.
type Reader struct {
	Group, Topic string
	Partition    int32
	// Offset is the group's committed offset, or -1.
	Offset int64
	// Held is set if the topic's compaction.coordination.groups names the group.
	Held bool
	// DueMs is the earliest delete horizon of the tombstones that the group has yet to read. DeadlineMs is when it will
	// miss the first of them.
	DueMs, DeadlineMs int64
	// MissedMs is when the group last missed tombstones. MissedFrom is where it stood the first time.
	MissedMs, MissedFrom int64
	// Grade is that of the miss. Releases up to 0.3.0 send none.
	Grade reading.Grade
	// Client is set instead of Group. RefusedMs is when it was told to start over.
	Client    reading.Reader
	RefusedMs int64
}

// Who returns the group or the client.
func (g *Reader) Who() reading.Reader { return cmp.Or(g.Client, reading.Reader{Name: g.Group}) }

// appendTags ends a Reader.
func (g *Reader) appendTags(b []byte) []byte {
	if g.Grade == reading.None && g.Client == (reading.Reader{}) && g.RefusedMs == 0 {
		return noTags(b)
	}
	value := flex.AppendString(flex.AppendString([]byte{byte(g.Grade)}, g.Client.Name), g.Client.Host)
	value = kbin.AppendInt64(value, g.RefusedMs)
	return append(kbin.AppendUvarint(append(b, 1, 0), uint32(len(value))), value...)
}

const smallestReader = 2 + 4 + 1 + 5*8 + 1

// Key implements kmsg.Request.
func (*DescribeReadersRequest) Key() int16 { return KeyDescribeReaders }

// Key implements kmsg.Response.
func (*DescribeReadersResponse) Key() int16 { return KeyDescribeReaders }

// ResponseKind implements kmsg.Request.
func (*DescribeReadersRequest) ResponseKind() kmsg.Response { return &DescribeReadersResponse{} }

// RequestKind implements kmsg.Response.
func (*DescribeReadersResponse) RequestKind() kmsg.Request { return &DescribeReadersRequest{} }

// AppendTo implements kmsg.Request.
func (m *DescribeReadersRequest) AppendTo(b []byte) []byte {
	b = appendEach(appendEach(b, m.Groups, flex.AppendString), m.TopicIDs, kbin.AppendUuid)
	if m.Clients {
		return append(b, 1, 0, 1, 1) // one tag: number 0, one byte, true
	}
	return noTags(b)
}

// ReadFrom implements kmsg.Request.
func (m *DescribeReadersRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.Groups, m.TopicIDs = readEach(&r, 1, r.CompactString), readEach(&r, topicIDSize, r.Uuid)
	m.Clients = r.peekTag(0).Bool()
	return r.end("DescribeReaders request")
}

// AppendTo implements kmsg.Response.
func (m *DescribeReadersResponse) AppendTo(b []byte) []byte {
	b = appendEach(kbin.AppendInt16(b, m.ErrorCode), m.Readers, func(b []byte, g Reader) []byte {
		b = flex.AppendString(flex.AppendString(b, g.Group), g.Topic)
		b = kbin.AppendBool(kbin.AppendInt32(b, g.Partition), g.Held)
		for _, v := range []int64{g.Offset, g.DueMs, g.DeadlineMs, g.MissedMs, g.MissedFrom} {
			b = kbin.AppendInt64(b, v)
		}
		return g.appendTags(b)
	})
	return noTags(kbin.AppendInt32(b, m.Omitted))
}

// ReadFrom implements kmsg.Response.
func (m *DescribeReadersResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode = r.Int16()
	m.Readers = readEach(&r, smallestReader, func() Reader {
		g := Reader{Group: r.CompactString(), Topic: r.CompactString(), Partition: r.Int32(), Held: r.Bool(),
			Offset: r.Int64(), DueMs: r.Int64(), DeadlineMs: r.Int64(),
			MissedMs: r.Int64(), MissedFrom: r.Int64()}
		if tag := r.peekTag(0); len(tag.Src) > 0 {
			g.Grade, g.Client.Name, g.Client.Host, g.RefusedMs = reading.Grade(tag.Int8()), tag.CompactString(), tag.CompactString(), tag.Int64()
		}
		r.skipTags()
		return g
	})
	m.Omitted = r.Int32()
	return r.end("DescribeReaders response")
}
