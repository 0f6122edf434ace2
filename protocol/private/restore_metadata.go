package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// The limits of one RestoreMetadataRequest, whose result must fit one entry of the metadata log.
const (
	MaxRestoredRecords    = 10_000
	MaxRestoredPartitions = 100_000
)

// RestoreMetadataRequest asks the active controller to add metadata that a broker has read from a backup. What the
// cluster has already is never replaced.
type RestoreMetadataRequest struct {
	version
	ValidateOnly bool
	// Topic is created unless its name is empty.
	Topic RestoredTopic
	// Records is a batch of metadata records. With a Topic, they are its configs.
	Records []byte
}

// RestoredTopic is a topic whose replicas the controller places.
type RestoredTopic struct {
	Name string
	// TierID is zero for a topic that was not tiered.
	ID, TierID        [16]byte
	ReplicationFactor int16
	// LeaderEpochs has the first leader epoch of each partition.
	LeaderEpochs []int32
}

// RestoreMetadataResponse has an error if nothing was added.
type RestoreMetadataResponse struct {
	version
	ErrorCode    int16
	ErrorMessage *string
	Skipped      []SkippedRecord
}

// SkippedRecord is a record of the request that was not added.
type SkippedRecord struct {
	Index int32
	// Reason is empty if the cluster has the same already.
	Reason string
}

const smallestSkippedRecord = 4 + 1 + 1

// Key implements kmsg.Request.
func (*RestoreMetadataRequest) Key() int16 { return KeyRestoreMetadata }

// Key implements kmsg.Response.
func (*RestoreMetadataResponse) Key() int16 { return KeyRestoreMetadata }

// ResponseKind implements kmsg.Request.
func (*RestoreMetadataRequest) ResponseKind() kmsg.Response { return &RestoreMetadataResponse{} }

// RequestKind implements kmsg.Response.
func (*RestoreMetadataResponse) RequestKind() kmsg.Request { return &RestoreMetadataRequest{} }

// AppendTo implements kmsg.Request.
func (m *RestoreMetadataRequest) AppendTo(b []byte) []byte {
	t := &m.Topic
	b = flex.AppendString(kbin.AppendBool(b, m.ValidateOnly), t.Name)
	b = kbin.AppendInt16(kbin.AppendUuid(kbin.AppendUuid(b, t.ID), t.TierID), t.ReplicationFactor)
	b = kbin.AppendCompactArrayLen(b, len(t.LeaderEpochs))
	for _, epoch := range t.LeaderEpochs {
		b = kbin.AppendInt32(b, epoch)
	}
	return noTags(kbin.AppendCompactBytes(b, m.Records))
}

// ReadFrom implements kmsg.Request.
func (m *RestoreMetadataRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ValidateOnly = r.Bool()
	m.Topic = RestoredTopic{Name: r.CompactString(), ID: r.Uuid(), TierID: r.Uuid(), ReplicationFactor: r.Int16()}
	m.Topic.LeaderEpochs = make([]int32, r.elements(4))
	for i := range m.Topic.LeaderEpochs {
		m.Topic.LeaderEpochs[i] = r.Int32()
	}
	m.Records = r.CompactBytes()
	return r.end("RestoreMetadata request")
}

// AppendTo implements kmsg.Response.
func (m *RestoreMetadataResponse) AppendTo(b []byte) []byte {
	b = flex.AppendNullableString(kbin.AppendInt16(b, m.ErrorCode), m.ErrorMessage)
	b = kbin.AppendCompactArrayLen(b, len(m.Skipped))
	for _, s := range m.Skipped {
		b = noTags(flex.AppendString(kbin.AppendInt32(b, s.Index), s.Reason))
	}
	return noTags(b)
}

// ReadFrom implements kmsg.Response.
func (m *RestoreMetadataResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode, m.ErrorMessage = r.Int16(), r.CompactNullableString()
	m.Skipped = make([]SkippedRecord, r.elements(smallestSkippedRecord))
	for i := range m.Skipped {
		m.Skipped[i] = SkippedRecord{Index: r.Int32(), Reason: r.CompactString()}
		r.skipTags()
	}
	return r.end("RestoreMetadata response")
}
