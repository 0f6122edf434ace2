package private

import (
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
)

// The messages of a repair are consumer fetches of one partition with a tag. So they need no feature level: an older broker and
// Apache Kafka skip the tag and answer as they would to a consumer, which the missing tag in the response reveals.
const (
	// rangeTag marks a RangeRequest and a RangeResponse.
	rangeTag = 0x6b68
	// checkTag marks a CheckRequest and its response.
	checkTag = 0x6b69
	// compactedTag stands beside rangeTag if the damaged log was compacted.
	compactedTag = 0x6b79

	repairFetchVersion = 17
)

// RangeRequest asks any replica for the verified batches of the offsets from From up to To, which are committed.
type RangeRequest struct {
	TopicID   model.UUID
	Partition int32
	From, To  int64
	MaxBytes  int32
	// Incarnation is that of the replica that is asked.
	Incarnation int64
	// TierMayLack asks for offsets below a fetch floor too. CleanUpTo and FetchFloor are then those of the damaged log.
	TierMayLack           bool
	CleanUpTo, FetchFloor int64
	// CompactedUpTo is how far the replica must have compacted to send its records, or 0. One that is behind begins to compact that far.
	CompactedUpTo int64
}

// RangeResponse says what a replica has of the offsets from RangeRequest.From up to Next.
type RangeResponse struct {
	// ErrorCode is CORRUPT_MESSAGE or OFFSET_OUT_OF_RANGE if the replica lacks these offsets. Next is meaningless for other errors.
	ErrorCode int16
	// Batches are all that the replica has there. Compaction may have left none.
	Batches []byte
	// Verified is false if the broker has answered as it would to a consumer. The following fields are then not set.
	Verified bool
	Next     int64
	// LastEpoch is the leader epoch of the offset before Next.
	LastEpoch int32
	// SyncedEpoch is the leader epoch in which the replica leads or has matched its log with the leader's, or -1.
	SyncedEpoch int32
	// Compacted is set if the replica has reached RangeRequest.CompactedUpTo, and Compacting if only its cleaner's turn is missing for that.
	// Releases before 0.9.0 set neither.
	Compacted, Compacting bool
}

// CheckRequest asks a leader to verify its log from Offset up to End, because a follower has a reason to doubt it.
type CheckRequest struct {
	TopicID     model.UUID
	Partition   int32
	LeaderEpoch int32
	Offset, End int64
	// Replica and Incarnation name the follower.
	Replica     int32
	Incarnation int64
	// Truncates is set if the follower has committed records from Offset on and the leader has told it to remove them.
	Truncates bool
}

// CheckResponse is the leader's verdict.
type CheckResponse struct {
	// ErrorCode is 0 for an intact log, and CORRUPT_MESSAGE for a damaged one.
	ErrorCode int16
	// GapsBelow is the offset up to which compaction may have left gaps in the leader's log.
	GapsBelow int64
	// Verified is false if the leader does not know the request.
	Verified bool
}

// IsRepair reports whether a Fetch request is a RangeRequest, a CheckRequest or a StartPointRequest.
func IsRepair(q *kmsg.FetchRequest) bool {
	tags := &q.UnknownTags
	return tags.Len() > 0 && (hasTag(tags, rangeTag) || hasTag(tags, checkTag) || hasTag(tags, startPointTag))
}

func hasTag(tags *kmsg.Tags, tag uint32) bool { return len(tagReader(tags, tag).Src) > 0 }

func repairFetch(topic model.UUID, partition, leaderEpoch int32, offset int64, maxBytes int32) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = partition, leaderEpoch, offset, maxBytes
	t := kmsg.NewFetchRequestTopic()
	t.TopicID, t.Partitions = topic, append(t.Partitions, p)
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.MaxBytes, q.SessionEpoch, q.Topics = repairFetchVersion, maxBytes, -1, append(q.Topics, t)
	return q
}

// onlyPartition returns nil unless the request names exactly one partition.
func onlyPartition(q *kmsg.FetchRequest) *kmsg.FetchRequestTopicPartition {
	if len(q.Topics) != 1 || len(q.Topics[0].Partitions) != 1 {
		return nil
	}
	return &q.Topics[0].Partitions[0]
}

func (r *RangeRequest) tagLayout(c *flex.Codec) {
	c.Int64(&r.To)
	c.Int64(&r.Incarnation)
	if c.Reading() {
		r.TierMayLack = c.Left() > 0
	}
	if r.TierMayLack {
		c.Int64(&r.CleanUpTo)
		c.Int64(&r.FetchFloor)
	}
}

func (r *RangeRequest) compactedLayout(c *flex.Codec) { c.Int64(&r.CompactedUpTo) }

// Fetch returns the request as it is sent.
func (r *RangeRequest) Fetch() *kmsg.FetchRequest {
	q := repairFetch(r.TopicID, r.Partition, model.NoEpoch, r.From, r.MaxBytes)
	setTag(&q.UnknownTags, rangeTag, r.tagLayout)
	if r.CompactedUpTo > 0 {
		setTag(&q.UnknownTags, compactedTag, r.compactedLayout)
	}
	return q
}

// RangeRequestOf reverses RangeRequest.Fetch. ok is false for any other request.
func RangeRequestOf(q *kmsg.FetchRequest) (r RangeRequest, ok bool) {
	p := onlyPartition(q)
	if p == nil {
		return r, false
	}
	r = RangeRequest{TopicID: q.Topics[0].TopicID, Partition: p.Partition, From: p.FetchOffset, MaxBytes: p.PartitionMaxBytes}
	ok = readTag(&q.UnknownTags, rangeTag, r.tagLayout)
	readTag(&q.UnknownTags, compactedTag, r.compactedLayout)
	return r, ok
}

func (r *CheckRequest) tagLayout(c *flex.Codec) {
	c.Int64(&r.End)
	c.Int32(&r.Replica)
	c.Int64(&r.Incarnation)
	c.Bool(&r.Truncates)
}

// Fetch returns the request as it is sent.
func (r *CheckRequest) Fetch() *kmsg.FetchRequest {
	q := repairFetch(r.TopicID, r.Partition, r.LeaderEpoch, r.Offset, 1)
	setTag(&q.UnknownTags, checkTag, r.tagLayout)
	return q
}

// CheckRequestOf reverses CheckRequest.Fetch. ok is false for any other request.
func CheckRequestOf(q *kmsg.FetchRequest) (r CheckRequest, ok bool) {
	p := onlyPartition(q)
	if p == nil {
		return r, false
	}
	r = CheckRequest{TopicID: q.Topics[0].TopicID, Partition: p.Partition, LeaderEpoch: p.CurrentLeaderEpoch, Offset: p.FetchOffset}
	ok = readTag(&q.UnknownTags, checkTag, r.tagLayout)
	return r, ok
}

// repairResponse answers a request of one partition.
func repairResponse(q *kmsg.FetchRequest, code int16, batches []byte) *kmsg.FetchResponse {
	p := kmsg.NewFetchResponseTopicPartition()
	p.Partition, p.ErrorCode, p.RecordBatches = q.Topics[0].Partitions[0].Partition, code, batches
	t := kmsg.NewFetchResponseTopic()
	t.TopicID, t.Partitions = q.Topics[0].TopicID, append(t.Partitions, p)
	resp := kmsg.NewPtrFetchResponse()
	resp.Version, resp.Topics = q.Version, append(resp.Topics, t)
	return resp
}

func (r *RangeResponse) tagLayout(c *flex.Codec) {
	c.Int64(&r.Next)
	c.Int32(&r.LastEpoch)
	c.Int32(&r.SyncedEpoch)
}

func (r *RangeResponse) compactedLayout(c *flex.Codec) {
	c.Bool(&r.Compacted)
	c.Bool(&r.Compacting)
}

// Answer returns the response to q, which must be a RangeRequest.
func (r *RangeResponse) Answer(q *kmsg.FetchRequest) *kmsg.FetchResponse {
	resp := repairResponse(q, r.ErrorCode, r.Batches)
	setTag(&resp.UnknownTags, rangeTag, r.tagLayout)
	if r.Compacted || r.Compacting {
		setTag(&resp.UnknownTags, compactedTag, r.compactedLayout)
	}
	return resp
}

// Answer returns the response to q, which must be a CheckRequest.
func (r *CheckResponse) Answer(q *kmsg.FetchRequest) *kmsg.FetchResponse {
	resp := repairResponse(q, r.ErrorCode, nil)
	resp.UnknownTags.Set(checkTag, kbin.AppendInt64(nil, r.GapsBelow))
	return resp
}

var errNotOnePartition = errors.New("the response is not that to a fetch of one partition")

// RangeResponseOf decodes the response to a RangeRequest.
func RangeResponseOf(resp kmsg.Response) (RangeResponse, error) {
	f, ok := resp.(*kmsg.FetchResponse)
	if ok && f.ErrorCode != 0 {
		return RangeResponse{ErrorCode: f.ErrorCode}, nil
	}
	if !ok || len(f.Topics) != 1 || len(f.Topics[0].Partitions) != 1 {
		return RangeResponse{}, errNotOnePartition
	}
	p := &f.Topics[0].Partitions[0]
	r := RangeResponse{ErrorCode: p.ErrorCode, Batches: p.RecordBatches}
	r.Verified = readTag(&f.UnknownTags, rangeTag, r.tagLayout)
	readTag(&f.UnknownTags, compactedTag, r.compactedLayout)
	return r, nil
}

// CheckResponseOf decodes the response to a CheckRequest. A leader that does not know the request counts as intact, and any gap in its
// log as the work of compaction.
func CheckResponseOf(resp kmsg.Response) (CheckResponse, error) {
	r, err := RangeResponseOf(resp)
	if err != nil {
		return CheckResponse{}, err
	}
	f := resp.(*kmsg.FetchResponse)
	if f.ErrorCode == 0 && !hasTag(&f.UnknownTags, checkTag) {
		return CheckResponse{GapsBelow: math.MaxInt64}, nil
	}
	return CheckResponse{ErrorCode: r.ErrorCode, GapsBelow: tagReader(&f.UnknownTags, checkTag).Int64(), Verified: true}, nil
}
