package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
)

// GroupHoldsRequest goes between the leaders of compacted partitions and the coordinators of groups. A leader asks
// how far the groups have read that its topics wait for. A coordinator tells that an earlier answer is out of date.
type GroupHoldsRequest struct {
	version
	// OffsetsPartitions and SharePartitions are the partitions of __consumer_offsets and __share_group_state that the
	// receiver must answer for.
	OffsetsPartitions, SharePartitions []int32
	Questions                          []HoldQuestion
	// Moved lists partitions that the receiver leads, and in which a group that held tombstones has moved or is gone.
	Moved []model.PartitionID
}

// HoldQuestion asks about some partitions of one topic.
type HoldQuestion struct {
	TopicID [16]byte
	// Groups is the topic's compaction.coordination.groups.
	Groups     []string
	Partitions []HoldOffset
}

// HoldOffset says that the leader of an epoch wants to remove the tombstones of a partition below an offset.
type HoldOffset struct {
	Partition, LeaderEpoch int32
	Offset                 int64
}

// GroupHoldsResponse answers for all the coordinators that were named, or has an error.
type GroupHoldsResponse struct {
	version
	ErrorCode int16
	// Offsets has an entry for each partition of each question, in order. It is the question's offset, or that of the
	// slowest group if that is lower.
	Offsets []int64
}

const (
	smallestHoldQuestion = 16 + 3
	holdOffsetSize       = 4 + 4 + 8
	partitionIDSize      = 16 + 4
)

// Key implements kmsg.Request.
func (*GroupHoldsRequest) Key() int16 { return KeyGroupHolds }

// Key implements kmsg.Response.
func (*GroupHoldsResponse) Key() int16 { return KeyGroupHolds }

// ResponseKind implements kmsg.Request.
func (*GroupHoldsRequest) ResponseKind() kmsg.Response { return &GroupHoldsResponse{} }

// RequestKind implements kmsg.Response.
func (*GroupHoldsResponse) RequestKind() kmsg.Request { return &GroupHoldsRequest{} }

// AppendTo implements kmsg.Request.
func (m *GroupHoldsRequest) AppendTo(b []byte) []byte {
	b = appendEach(b, m.OffsetsPartitions, kbin.AppendInt32)
	b = appendEach(b, m.SharePartitions, kbin.AppendInt32)
	b = appendEach(b, m.Questions, func(b []byte, q HoldQuestion) []byte {
		b = appendEach(kbin.AppendUuid(b, q.TopicID), q.Groups, flex.AppendString)
		return noTags(appendEach(b, q.Partitions, func(b []byte, p HoldOffset) []byte {
			return kbin.AppendInt64(kbin.AppendInt32(kbin.AppendInt32(b, p.Partition), p.LeaderEpoch), p.Offset)
		}))
	})
	return noTags(appendEach(b, m.Moved, func(b []byte, id model.PartitionID) []byte {
		return kbin.AppendInt32(kbin.AppendUuid(b, id.Topic), id.Partition)
	}))
}

// ReadFrom implements kmsg.Request.
func (m *GroupHoldsRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.OffsetsPartitions, m.SharePartitions = readEach(&r, 4, r.Int32), readEach(&r, 4, r.Int32)
	m.Questions = readEach(&r, smallestHoldQuestion, func() HoldQuestion {
		q := HoldQuestion{TopicID: r.Uuid(), Groups: readEach(&r, 1, r.CompactString)}
		q.Partitions = readEach(&r, holdOffsetSize, func() HoldOffset {
			return HoldOffset{Partition: r.Int32(), LeaderEpoch: r.Int32(), Offset: r.Int64()}
		})
		r.skipTags()
		return q
	})
	m.Moved = readEach(&r, partitionIDSize, func() model.PartitionID {
		return model.PartitionID{Topic: r.Uuid(), Partition: r.Int32()}
	})
	return r.end("GroupHolds request")
}

// AppendTo implements kmsg.Response.
func (m *GroupHoldsResponse) AppendTo(b []byte) []byte {
	return noTags(appendEach(kbin.AppendInt16(b, m.ErrorCode), m.Offsets, kbin.AppendInt64))
}

// ReadFrom implements kmsg.Response.
func (m *GroupHoldsResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode, m.Offsets = r.Int16(), readEach(&r, 8, r.Int64)
	return r.end("GroupHolds response")
}
