package private

import (
	"cmp"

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
	// Readers is bounded, and lists the most urgent first. Omitted counts the rest, except for expired groups.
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
	// DueMs is the earliest delete horizon of the tombstones that the group has yet to read. DeadlineMs is when
	// compaction.coordination.group.timeout.ms ends its hold on the first of them.
	DueMs, DeadlineMs int64
	// MissedMs is when the group last missed tombstones. MissedFrom is where it stood the first time.
	MissedMs, MissedFrom int64
	// Grade is that of the miss.
	Grade reading.Grade
	// Client is set instead of Group. RefusedMs is when it was told to start over.
	Client    reading.Reader
	RefusedMs int64
}

// Who returns the group or the client.
func (g *Reader) Who() reading.Reader { return cmp.Or(g.Client, reading.Reader{Name: g.Group}) }

// IsExpiredGroup reports whether the reader is a group that has not read on after a miss, and whose offset has expired since.
func (g *Reader) IsExpiredGroup() bool { return g.Grade == reading.Dormant && g.Offset < 0 && !g.Held }

const smallestReader = 2 + 4 + 1 + 5*8 + 1

// Key implements kmsg.Request.
func (*DescribeReadersRequest) Key() int16 { return KeyDescribeReaders }

// Key implements kmsg.Response.
func (*DescribeReadersResponse) Key() int16 { return KeyDescribeReaders }

// ResponseKind implements kmsg.Request.
func (*DescribeReadersRequest) ResponseKind() kmsg.Response { return &DescribeReadersResponse{} }

// RequestKind implements kmsg.Response.
func (*DescribeReadersResponse) RequestKind() kmsg.Request { return &DescribeReadersRequest{} }

func (m *DescribeReadersRequest) layout(c *flex.Codec) {
	arrayOrNil(c, &m.Groups, 1, (*flex.Codec).String)
	arrayOrNil(c, &m.TopicIDs, uuidSize, rawUUID)
	c.End(flex.Tag{Present: m.Clients, Layout: func(c *flex.Codec) { c.Bool(&m.Clients) }})
}

// AppendTo implements kmsg.Request.
func (m *DescribeReadersRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *DescribeReadersRequest) ReadFrom(src []byte) error {
	m.Clients = false // stays so if the tag is absent
	return readWhole("DescribeReaders request", src, m.layout)
}

func (m *DescribeReadersResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	arrayOrNil(c, &m.Readers, smallestReader, func(c *flex.Codec, g *Reader) {
		c.String(&g.Group)
		c.String(&g.Topic)
		c.Int32(&g.Partition)
		c.Bool(&g.Held)
		c.Int64(&g.Offset)
		c.Int64(&g.DueMs)
		c.Int64(&g.DeadlineMs)
		c.Int64(&g.MissedMs)
		c.Int64(&g.MissedFrom)
		tagged := g.Grade != reading.None || g.Client != (reading.Reader{}) || g.RefusedMs != 0
		c.End(flex.Tag{Present: tagged, Layout: func(c *flex.Codec) {
			c.Uint8((*uint8)(&g.Grade))
			c.String(&g.Client.Name)
			c.String(&g.Client.Host)
			c.Int64(&g.RefusedMs)
		}})
	})
	c.Int32(&m.Omitted)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *DescribeReadersResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *DescribeReadersResponse) ReadFrom(src []byte) error {
	return readWhole("DescribeReaders response", src, m.layout)
}
