package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// DescribeReadersRequest asks a broker which of the groups that it coordinates have tombstones left to read that are
// due for removal, or have missed some.
type DescribeReadersRequest struct {
	version
	// Groups and TopicIDs select what is listed. An empty list selects all.
	Groups   []string
	TopicIDs [][16]byte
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

// Reader is one group in one compacted partition. Times are in Unix milliseconds, and 0 means none.
type Reader struct {
	Group, Topic string
	Partition    int32
	// Offset is the group's committed offset.
	Offset int64
	// Held is set if the topic's compaction.coordination.groups names the group.
	Held bool
	// DueMs is the earliest delete horizon of the tombstones that the group has yet to read. DeadlineMs is when it will
	// miss the first of them.
	DueMs, DeadlineMs int64
	// MissedMs is when the group last missed tombstones. MissedFrom is where it stood the first time.
	MissedMs, MissedFrom int64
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
	return noTags(appendEach(appendEach(b, m.Groups, flex.AppendString), m.TopicIDs, kbin.AppendUuid))
}

// ReadFrom implements kmsg.Request.
func (m *DescribeReadersRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.Groups, m.TopicIDs = readEach(&r, 1, r.CompactString), readEach(&r, topicIDSize, r.Uuid)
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
		return noTags(b)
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
		r.skipTags()
		return g
	})
	m.Omitted = r.Int32()
	return r.end("DescribeReaders response")
}
