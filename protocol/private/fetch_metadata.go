package private

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// FetchMetadataRequest asks the active controller for the committed metadata entries after a position. Any other controller
// answers NOT_CONTROLLER and names the active one.
type FetchMetadataRequest struct {
	version
	// ClusterID is empty until the requester knows it.
	ClusterID string
	// NodeID identifies the requester, which the quorum lists as an observer.
	NodeID int32
	// Index and Epoch are the position of the last entry that the requester has; 0 for none.
	Index int64
	Epoch int32
	// SnapshotIndex and SnapshotEpoch name the snapshot that is being read, from SnapshotOffset on; 0 for none.
	SnapshotIndex  int64
	SnapshotEpoch  int32
	SnapshotOffset int64
	// MaxBytes bounds the answer, except that the first entry is always sent whole.
	MaxBytes int32
	// MaxWaitMillis is how long the answer may take when there is nothing new.
	MaxWaitMillis int32
	// History identifies the log that the requester's entries come from; 0 if it has none. It is a tagged field.
	History uint64
}

// historyTag is the tag of FetchMetadataRequest.History.
const historyTag = 0

// FetchMetadataResponse carries entries. If the entries that the requester needs are deleted, it carries a piece of a
// snapshot.
type FetchMetadataResponse struct {
	version
	ErrorCode    int16
	ErrorMessage *string
	ClusterID    string
	// LeaderID is the active controller, or -1. LeaderHost and LeaderPort are its address on the listener that received the
	// request. LeaderHost is empty if that address is unknown.
	LeaderID    int32
	LeaderEpoch int32
	LeaderHost  string
	LeaderPort  int32
	// HighWatermark is the index of the last committed entry.
	HighWatermark int64
	Entries       []MetadataEntry
	// SnapshotIndex is 0 when there is no snapshot to read. SnapshotData is a piece of the file of SnapshotSize bytes, at the
	// offset that was asked for.
	SnapshotIndex int64
	SnapshotEpoch int32
	SnapshotSize  int64
	SnapshotData  []byte
}

// MetadataEntry is a committed entry of the metadata log.
type MetadataEntry struct {
	Index int64
	Epoch int32
	// Records is a batch of metadata records; empty for entries that only concern the quorum.
	Records []byte
}

// smallestEntry is the size of an encoded MetadataEntry without records.
const smallestEntry = 8 + 4 + 1 + 1

// Key implements kmsg.Request.
func (*FetchMetadataRequest) Key() int16 { return KeyFetchMetadata }

// Key implements kmsg.Response.
func (*FetchMetadataResponse) Key() int16 { return KeyFetchMetadata }

// ResponseKind implements kmsg.Request.
func (*FetchMetadataRequest) ResponseKind() kmsg.Response { return &FetchMetadataResponse{} }

// RequestKind implements kmsg.Response.
func (*FetchMetadataResponse) RequestKind() kmsg.Request { return &FetchMetadataRequest{} }

// AppendTo implements kmsg.Request.
func (m *FetchMetadataRequest) AppendTo(b []byte) []byte {
	b = flex.AppendString(b, m.ClusterID)
	b = kbin.AppendInt32(b, m.NodeID)
	b = kbin.AppendInt64(b, m.Index)
	b = kbin.AppendInt32(b, m.Epoch)
	b = kbin.AppendInt64(b, m.SnapshotIndex)
	b = kbin.AppendInt32(b, m.SnapshotEpoch)
	b = kbin.AppendInt64(b, m.SnapshotOffset)
	b = kbin.AppendInt32(b, m.MaxBytes)
	b = kbin.AppendInt32(b, m.MaxWaitMillis)
	if m.History == 0 {
		return noTags(b)
	}
	return kbin.AppendInt64(append(b, 1, historyTag, 8), int64(m.History)) // one tag of 8 bytes
}

// ReadFrom implements kmsg.Request.
func (m *FetchMetadataRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ClusterID, m.NodeID = r.CompactString(), r.Int32()
	m.Index, m.Epoch = r.Int64(), r.Int32()
	m.SnapshotIndex, m.SnapshotEpoch, m.SnapshotOffset = r.Int64(), r.Int32(), r.Int64()
	m.MaxBytes, m.MaxWaitMillis = r.Int32(), r.Int32()
	m.History = 0
	if tags := []byte{1, historyTag, 8}; len(r.Src) == len(tags)+8 && bytes.HasPrefix(r.Src, tags) {
		m.History = binary.BigEndian.Uint64(r.Src[len(tags):])
		return nil
	}
	return r.end("FetchMetadata request")
}

// AppendTo implements kmsg.Response.
func (m *FetchMetadataResponse) AppendTo(b []byte) []byte {
	b = kbin.AppendInt16(b, m.ErrorCode)
	b = flex.AppendNullableString(b, m.ErrorMessage)
	b = flex.AppendString(b, m.ClusterID)
	b = kbin.AppendInt32(b, m.LeaderID)
	b = kbin.AppendInt32(b, m.LeaderEpoch)
	b = flex.AppendString(b, m.LeaderHost)
	b = kbin.AppendInt32(b, m.LeaderPort)
	b = kbin.AppendInt64(b, m.HighWatermark)
	b = kbin.AppendCompactArrayLen(b, len(m.Entries))
	for i := range m.Entries {
		e := &m.Entries[i]
		b = kbin.AppendInt64(b, e.Index)
		b = kbin.AppendInt32(b, e.Epoch)
		b = noTags(kbin.AppendCompactBytes(b, e.Records))
	}
	b = kbin.AppendInt64(b, m.SnapshotIndex)
	b = kbin.AppendInt32(b, m.SnapshotEpoch)
	b = kbin.AppendInt64(b, m.SnapshotSize)
	return noTags(kbin.AppendCompactBytes(b, m.SnapshotData))
}

// ReadFrom implements kmsg.Response. Records and snapshot point into src.
func (m *FetchMetadataResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode, m.ErrorMessage, m.ClusterID = r.Int16(), r.CompactNullableString(), r.CompactString()
	m.LeaderID, m.LeaderEpoch, m.LeaderHost, m.LeaderPort = r.Int32(), r.Int32(), r.CompactString(), r.Int32()
	m.HighWatermark = r.Int64()
	m.Entries = make([]MetadataEntry, r.elements(smallestEntry))
	for i := range m.Entries {
		m.Entries[i] = MetadataEntry{Index: r.Int64(), Epoch: r.Int32(), Records: r.CompactBytes()}
		r.skipTags()
	}
	m.SnapshotIndex, m.SnapshotEpoch, m.SnapshotSize, m.SnapshotData = r.Int64(), r.Int32(), r.Int64(), r.CompactBytes()
	return r.end("FetchMetadata response")
}
