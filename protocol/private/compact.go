package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
)

// MaxCompactPartitions bounds the partitions of one CompactRequest.
const MaxCompactPartitions = 1000

// CompactRequest asks a broker to compact its replicas of a topic now. It is idempotent, and is repeated to learn the progress.
type CompactRequest struct {
	version
	TopicID    model.UUID
	Partitions []CompactTarget
	// Erasure is set by a client that is about to write the tombstones of an erasure. Releases before 0.5.0 ignore it.
	Erasure *ErasureNote
}

// ErasureNote describes an erasure for the audit log. It holds no key.
type ErasureNote struct {
	// Reference is the user's name for the deletion request, and Hash a salted hash of what was asked for. Both may be empty.
	Reference, Hash string
	Keys            int32
}

// CompactTarget is the offset below which a partition is to be compacted.
type CompactTarget struct {
	Partition int32
	UpTo      int64
	// ForErasure is set if only the values have to go. Otherwise the tombstones below UpTo go too, as soon as that is safe. ErasedBelow is
	// then the offset after the last tombstone of an erased key, or 0. Both travel in tag 0.
	ForErasure  bool
	ErasedBelow int64
}

// CompactResponse has the replicas in the order of the request, unless it has an error.
type CompactResponse struct {
	version
	ErrorCode int16
	Replicas  []CompactProgress
}

// CompactProgress is the state of one replica. WaitsFor is empty once it has reached the target.
type CompactProgress struct {
	CleanUpTo     int64
	WaitsFor      string
	NeedsOperator bool
	// RemovedByMs is the Unix time by which the tombstones below ErasedBelow are removed. It is 0 unless the replica leads, and the
	// metadata have that offset. It travels in tag 0.
	RemovedByMs int64
}

func (m *CompactRequest) layout(c *flex.Codec) {
	c.UUID(&m.TopicID)
	boundedArray(c, &m.Partitions, MaxCompactPartitions, func(c *flex.Codec, t *CompactTarget) {
		c.Int32(&t.Partition)
		c.Int64(&t.UpTo)
		c.End(flex.Tag{Present: t.ForErasure, Layout: func(c *flex.Codec) {
			t.ForErasure = true
			c.Int64(&t.ErasedBelow)
		}})
	})
	c.End(flex.Tag{Present: m.Erasure != nil, Layout: func(c *flex.Codec) {
		if m.Erasure == nil {
			m.Erasure = &ErasureNote{}
		}
		c.String(&m.Erasure.Reference)
		c.String(&m.Erasure.Hash)
		c.Int32(&m.Erasure.Keys)
	}})
}

func (m *CompactResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	flex.Array(c, &m.Replicas, func(c *flex.Codec, p *CompactProgress) {
		c.Int64(&p.CleanUpTo)
		c.String(&p.WaitsFor)
		c.Bool(&p.NeedsOperator)
		c.End(flex.Tag{Present: p.RemovedByMs != 0, Layout: func(c *flex.Codec) { c.Int64(&p.RemovedByMs) }})
	})
	c.End()
}

// Key implements kmsg.Request.
func (*CompactRequest) Key() int16 { return KeyCompact }

// ResponseKind implements kmsg.Request.
func (*CompactRequest) ResponseKind() kmsg.Response { return &CompactResponse{} }

// AppendTo implements kmsg.Request.
func (m *CompactRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *CompactRequest) ReadFrom(src []byte) error { return flex.Read(src, m.layout) }

// Key implements kmsg.Response.
func (*CompactResponse) Key() int16 { return KeyCompact }

// RequestKind implements kmsg.Response.
func (*CompactResponse) RequestKind() kmsg.Request { return &CompactRequest{} }

// AppendTo implements kmsg.Response.
func (m *CompactResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *CompactResponse) ReadFrom(src []byte) error { return flex.Read(src, m.layout) }
