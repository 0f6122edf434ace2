package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// DescribeCompactionRequest asks a broker about the compacted partitions that it leads.
type DescribeCompactionRequest struct {
	version
	// TopicIDs selects the topics. An empty list selects all.
	TopicIDs [][16]byte
}

// DescribeCompactionResponse lists the partitions in no particular order.
type DescribeCompactionResponse struct {
	version
	ErrorCode  int16
	Partitions []CompactionState
}

// CompactionState is the leader's view of one partition. Offsets are exclusive ends.
type CompactionState struct {
	TopicID                       [16]byte
	Partition                     int32
	TombstonesBelow, MarkersBelow int64
	// Tombstones and Markers are counts for the compacted part of the leader's log, and HeldBytes is their size. All three are
	// -1 before the first pass.
	Tombstones, Markers, HeldBytes int64
	// CleanableUpTo is the first offset that cannot be compacted now. Reason explains why.
	CleanableUpTo int64
	Reason        string
	// LastPass is in Unix milliseconds, or -1 if no pass has run since the broker started. Error is set if the pass failed.
	LastPass int64
	Error    string
	// HeldSince is when the limits began to delay a removal that is due, in Unix milliseconds. It is -1 if they delay none.
	HeldSince int64
	// NextPass is when the log will be cleaned if it does not change, in Unix milliseconds, or -1. NextReason explains why.
	NextPass   int64
	NextReason string
	Replicas   []ReplicaCompaction
	// Release is nil in a cluster that does not record the removal of tombstones. It travels in tag 0.
	Release *ReleaseState
}

// ReleaseState tells how far the removal of tombstones has gone for consumers.
type ReleaseState struct {
	// SafeFrom is the lowest offset from which a reader can resume without missing a tombstone.
	SafeFrom int64
	// HeldSince is when groups or Obstacle began to delay a removal, in Unix milliseconds, or -1.
	HeldSince int64
	// Obstacle is set while a coordinator or the controller cannot be asked.
	Obstacle string
}

// ReplicaCompaction is the progress of one replica. Offsets are -1 until the replica has reported in the leader's epoch.
type ReplicaCompaction struct {
	ID                        int32
	CleanUpTo, TransactionsTo int64
}

const (
	topicIDSize        = 16
	smallestState      = 16 + 4 + 8*9 + 4*1 + 1
	replicaProgressLen = 4 + 8 + 8 + 1
)

// Key implements kmsg.Request.
func (*DescribeCompactionRequest) Key() int16 { return KeyDescribeCompaction }

// Key implements kmsg.Response.
func (*DescribeCompactionResponse) Key() int16 { return KeyDescribeCompaction }

// ResponseKind implements kmsg.Request.
func (*DescribeCompactionRequest) ResponseKind() kmsg.Response { return &DescribeCompactionResponse{} }

// RequestKind implements kmsg.Response.
func (*DescribeCompactionResponse) RequestKind() kmsg.Request { return &DescribeCompactionRequest{} }

// AppendTo implements kmsg.Request.
func (m *DescribeCompactionRequest) AppendTo(b []byte) []byte {
	b = kbin.AppendCompactArrayLen(b, len(m.TopicIDs))
	for i := range m.TopicIDs {
		b = append(b, m.TopicIDs[i][:]...)
	}
	return noTags(b)
}

// ReadFrom implements kmsg.Request.
func (m *DescribeCompactionRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.TopicIDs = make([][16]byte, r.elements(topicIDSize))
	for i := range m.TopicIDs {
		m.TopicIDs[i] = r.Uuid()
	}
	return r.end("DescribeCompaction request")
}

// AppendTo implements kmsg.Response.
func (m *DescribeCompactionResponse) AppendTo(b []byte) []byte {
	b = kbin.AppendInt16(b, m.ErrorCode)
	b = kbin.AppendCompactArrayLen(b, len(m.Partitions))
	for i := range m.Partitions {
		p := &m.Partitions[i]
		b = append(b, p.TopicID[:]...)
		b = kbin.AppendInt32(b, p.Partition)
		for _, v := range []int64{p.TombstonesBelow, p.MarkersBelow, p.Tombstones, p.Markers, p.HeldBytes, p.CleanableUpTo, p.LastPass, p.HeldSince, p.NextPass} {
			b = kbin.AppendInt64(b, v)
		}
		b = flex.AppendString(b, p.Reason)
		b = flex.AppendString(b, p.Error)
		b = flex.AppendString(b, p.NextReason)
		b = kbin.AppendCompactArrayLen(b, len(p.Replicas))
		for _, q := range p.Replicas {
			b = kbin.AppendInt32(b, q.ID)
			b = kbin.AppendInt64(b, q.CleanUpTo)
			b = noTags(kbin.AppendInt64(b, q.TransactionsTo))
		}
		b = appendReleaseTag(b, p.Release)
	}
	return noTags(b)
}

// ReadFrom implements kmsg.Response.
func (m *DescribeCompactionResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode = r.Int16()
	m.Partitions = make([]CompactionState, r.elements(smallestState))
	for i := range m.Partitions {
		p := &m.Partitions[i]
		p.TopicID, p.Partition = r.Uuid(), r.Int32()
		for _, v := range []*int64{&p.TombstonesBelow, &p.MarkersBelow, &p.Tombstones, &p.Markers, &p.HeldBytes, &p.CleanableUpTo, &p.LastPass, &p.HeldSince, &p.NextPass} {
			*v = r.Int64()
		}
		p.Reason, p.Error, p.NextReason = r.CompactString(), r.CompactString(), r.CompactString()
		p.Replicas = make([]ReplicaCompaction, r.elements(replicaProgressLen))
		for j := range p.Replicas {
			p.Replicas[j] = ReplicaCompaction{ID: r.Int32(), CleanUpTo: r.Int64(), TransactionsTo: r.Int64()}
			r.skipTags()
		}
		p.Release = r.releaseTag()
	}
	return r.end("DescribeCompaction response")
}

// appendReleaseTag ends a CompactionState.
func appendReleaseTag(b []byte, s *ReleaseState) []byte {
	if s == nil {
		return noTags(b)
	}
	value := flex.AppendString(kbin.AppendInt64(kbin.AppendInt64(nil, s.SafeFrom), s.HeldSince), s.Obstacle)
	return append(kbin.AppendUvarint(append(b, 1, 0), uint32(len(value))), value...)
}

// releaseTag reads the tags of a CompactionState.
func (r *reader) releaseTag() (s *ReleaseState) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		value := kbin.Reader{Src: r.Span(int(r.Uvarint()))}
		if tag == 0 {
			s = &ReleaseState{SafeFrom: value.Int64(), HeldSince: value.Int64(), Obstacle: value.CompactString()}
		}
	}
	return s
}

// WaitsFor lists the replicas that have compacted less than the leader or have not reported.
func (s *CompactionState) WaitsFor() []int32 {
	behind := []int32{}
	for _, r := range s.Replicas {
		if own := s.Replicas[0]; r.CleanUpTo < own.CleanUpTo || r.TransactionsTo < own.TransactionsTo {
			behind = append(behind, r.ID)
		}
	}
	return behind
}
