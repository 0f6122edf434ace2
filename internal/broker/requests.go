package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/compute"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/coordinator/readers/clients"
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
)

// TopicRef names a topic as a request does: by name in older versions, by id in newer ones (the other one is empty).
type TopicRef struct {
	Name string
	ID   model.UUID
}

// ProducePartition is the part of a Produce request for one partition.
type ProducePartition struct {
	Topic     TopicRef
	Partition int32
	// Records holds whole batches. The broker stamps offsets and epochs into it in place, so it must stay untouched and
	// alive until the request is done.
	Records []byte
}

// ProduceRequest is one client's append to any number of partitions.
type ProduceRequest struct {
	// Acks is 0, 1 or -1; anything else answers INVALID_REQUIRED_ACKS on every partition.
	Acks int16
	// Timeout bounds the wait for the followers when Acks is -1.
	Timeout         time.Duration
	TransactionalID *string
	// ImplicitAdd is set for versions whose clients rely on the broker to add partitions to the transaction (KIP-890).
	ImplicitAdd bool
	Internal    bool // the writer may append to internal topics
	// Version is the request's version; some rules of validation depend on it (zstd needs 7).
	Version    int16
	Partitions []ProducePartition
	// Convert, if set, turns a partition's records into a batch within the topic's limits. It may block: no lock is held.
	Convert func(records []byte, topic *config.Topic) ([]byte, error)
	// CheckSchemas, if set, is called for the topics that validate schema ids.
	CheckSchemas SchemaCheck
	// Turn, if set, is taken to decompress or compress batches.
	Turn *compute.Turn
	// Client is the sender without its port. It is zero for the broker's own writes.
	Client clients.Client
}

// SchemaCheck returns an error unless the records of a batch have the schemas that their topic asks for. It may block, since no lock
// is held. began is the time of the request's first check, so that all its partitions share one wait.
type SchemaCheck func(ctx context.Context, began time.Time, topic string, rules *config.TopicSchemas, batch []byte) error

// ProduceResult answers for one partition, in the order of the request.
type ProduceResult struct {
	Err error
	// BaseOffset and LogAppendTime are -1 on error; LogAppendTime also when the topic keeps the producer's time.
	BaseOffset, LogAppendTime, LogStartOffset int64
	RecordErrors                              []record.RecordError
	// LeaderID and LeaderEpoch are set (LeaderID >= 0) when Err says that this broker does not lead the partition.
	LeaderID, LeaderEpoch int32
}

// FetchPartition is the part of a Fetch request for one partition.
type FetchPartition struct {
	Topic     TopicRef
	Partition int32
	MaxBytes  int32
	// Err, when set, was found before the broker is asked (authorization, unknown topic id) and is answered as it stands.
	Err                    error
	Offset                 int64
	CurrentLeaderEpoch     int32 // -1: not given
	LastFetchedEpoch       int32 // -1: not given
	FollowerLogStartOffset int64 // -1 from consumers
	// FollowerIncarnation is the replica incarnation that a kbroker follower sends. It is 0 for other requesters.
	FollowerIncarnation int64
	// FollowerHighWatermark counts only with AwaitsHighWatermark.
	FollowerHighWatermark int64
	// Watched is the partition's place in FetchRequest.Watch, nil without one.
	Watched *Watched
	// AwaitsHighWatermark is set by a follower that wants an answer as soon as it can raise its high watermark (KIP-1166).
	AwaitsHighWatermark bool

	behind bool // it belongs to a follower that is not in sync
}

// awaits reports whether a follower waits to hear of the leader's high watermark. Its own cannot pass its log end: at offset 10
// with a high watermark of 10, it gains nothing from the leader's 15, and would ask again at once if a throttle withholds the records.
func (p *FetchPartition) awaits(highWatermark int64) bool {
	return p.AwaitsHighWatermark && p.FollowerHighWatermark < min(highWatermark, p.Offset)
}

// FetchRequest is one read of any number of partitions, by a consumer (ReplicaID < 0) or a follower.
type FetchRequest struct {
	ReplicaID    int32 // -1 consumer, -2 debug consumer, >= 0 follower
	ReplicaEpoch int64 // broker epoch of the follower, -1 unknown
	MaxWait      time.Duration
	MinBytes     int32
	MaxBytes     int32
	// OneBatchEach lets the first batch of every partition exceed the limits, not only that of the first partition.
	OneBatchEach bool
	// ReadCommitted bounds the read by the last stable offset and asks for the aborted transactions.
	ReadCommitted bool
	// AnyReplica allows reading from a follower. It is set for consumers from version 11 on, and for debug consumers.
	AnyReplica bool
	// SkipsMarkers is set for consumers from version 11 on. Some older ones, such as kafka-go, deliver a marker as a record.
	SkipsMarkers bool
	// NoTierWait keeps records that are on their way from tiered storage from prolonging MaxWait.
	NoTierWait bool
	// Rack and Listener are those of the requester. They select the preferred read replica.
	Rack, Listener string
	// Client is set for consumers, whose offsets are compared with the removed tombstones.
	Client     clients.Client
	Partitions []FetchPartition
	// Watch belongs to the requester's fetch session, and is nil without one. Quiet counts the session's unchanged partitions. They are
	// omitted from Partitions, but the request still waits for them.
	Watch *Watch
	Quiet int
	// Results is memory that the broker may use for the results. It may be nil. A request with a Watch may also name its quiet
	// partitions, so that they keep their places. It then brings one result for each partition, which is empty but for Quiet.
	// A quiet partition is not read unless it has moved, or the request for it has changed.
	Results []FetchedPartition
}

// FetchedPartition answers for one partition, in the order of the request. The caller owns Read.Records and must
// release it, also when Err is set.
type FetchedPartition struct {
	Err  error
	Read partition.ReadResult
	// Quiet means that later requests may omit the partition until its Watch reports a change.
	Quiet bool
	// Added is set for a partition that was left out of the request and has moved since. Those come last.
	Added *FetchPartition
	// Diverging is set (Epoch >= 0) when the follower's log must be truncated first.
	DivergingEpoch     int32
	DivergingEndOffset int64
	// PreferredReadReplica is -1 unless the consumer should read elsewhere.
	PreferredReadReplica  int32
	LeaderID, LeaderEpoch int32
	throttled             bool         // what is read counts for the throttles of replication
	origin                             // of the records
	postponed             bool         // the follower's position is recorded, and the read is still to come
	tierErr               error        // why it has not, if it is failing
	size                  int          // of the records, also after their release
	traffic               *trafficSlot // of the topic; set if records were read
}

// ListOffsetsPartition asks for one offset of one partition. Timestamp is a time in ms or one of Kafka's specials.
type ListOffsetsPartition struct {
	Topic              string
	Partition          int32
	Timestamp          int64
	CurrentLeaderEpoch int32
	// MaxOffsets bounds ListedOffset.SegmentOffsets.
	MaxOffsets int32
	// RecordsEnd changes the latest offset as private.AskForRecordsEnd says.
	RecordsEnd bool

	searched reader.TimeSearch // how far the tier was searched
}

// ListOffsetsRequest asks for offsets by time.
type ListOffsetsRequest struct {
	ReplicaID     int32
	ReadCommitted bool
	Partitions    []ListOffsetsPartition
	// Client is the sender, if it is a consumer.
	Client clients.Client
	// BySegment asks for ListedOffset.SegmentOffsets instead of one offset, as version 0 does.
	BySegment bool
	// Timeout bounds the wait for tiered storage. Unless it is positive, remote.list.offsets.request.timeout.ms does.
	Timeout time.Duration
}

// ListedOffset answers for one partition, in the order of the request. Offset and Timestamp are -1 when nothing matches.
type ListedOffset struct {
	Err               error
	Offset, Timestamp int64
	LeaderEpoch       int32
	SegmentOffsets    []int64
}

// EpochEndPartition asks where a leader epoch ends.
type EpochEndPartition struct {
	Topic                           string
	Partition                       int32
	CurrentLeaderEpoch, LeaderEpoch int32
}

// EpochEnd answers with the largest epoch at most the asked one and its end; both are -1 when unknown.
type EpochEnd struct {
	Err         error
	LeaderEpoch int32
	EndOffset   int64
}

// DeleteRecordsPartition asks to move the log start. Offset -1 stands for the high watermark.
type DeleteRecordsPartition struct {
	Topic     string
	Partition int32
	Offset    int64
}

// DeletedRecords answers with the low watermark, -1 on error.
type DeletedRecords struct {
	Err          error
	LowWatermark int64
}

// DataPlane is the interface for request handlers. Its methods are safe for concurrent use. A done callback runs exactly once, on any
// goroutine including the caller's, and must not block. When ctx ends, a request completes early with what it has.
// Only the callback of Fetch may block: it runs on the caller's goroutine, or on one that has nothing else to do.
//
// Results are in the order of the request, and each partition fails alone. Its error wraps a *kerr.Error:
// UNKNOWN_TOPIC_OR_PARTITION or UNKNOWN_TOPIC_ID if there is no such partition, NOT_LEADER_OR_FOLLOWER if this broker
// does not serve it, FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH if the request names another epoch, and
// KAFKA_STORAGE_ERROR if its log is offline. No method authorizes its caller.
type DataPlane interface {
	// Produce appends batches, and stamps their offsets into the request's bytes. With acks 0 and 1 it answers after the
	// append, or after the sync if flush.messages requires one. With acks -1 it answers once they are committed. After
	// REQUEST_TIMED_OUT or NOT_ENOUGH_REPLICAS_AFTER_APPEND the batch is in the log, and may still be committed.
	Produce(ctx context.Context, r ProduceRequest, done func([]ProduceResult))
	// Fetch answers when it has MinBytes or something to report, or after MaxWait. It may modify r.Partitions until then.
	// The results hold files open: the caller must release the Read of each. A position outside the log gets
	// OFFSET_OUT_OF_RANGE. A follower's fetch also acknowledges everything below its offset.
	Fetch(ctx context.Context, r FetchRequest, done func([]FetchedPartition))
	// ListOffsets finds offsets by time or position. It may read the disk and wait for tiered storage, but for no other broker.
	ListOffsets(ctx context.Context, r ListOffsetsRequest) []ListedOffset
	// EpochEnds returns where leader epochs end in this broker's logs, so that a reader can detect a truncation.
	EpochEnds(ctx context.Context, ps []EpochEndPartition) []EpochEnd
	// DeleteRecords moves log starts. Success means that the new start is durable on every live replica. After a timeout
	// the leader has moved its start already, and the followers will.
	DeleteRecords(ctx context.Context, timeout time.Duration, ps []DeleteRecordsPartition) []DeletedRecords
	// AwaitLogs waits until this broker has created and deleted the logs that its image asks for. It gives up after limit, or if a
	// disk has stalled.
	AwaitLogs(ctx context.Context, limit time.Duration)
	// LogDirs lists all directories, also offline ones, with the replicas that filter selects. Nil selects all.
	LogDirs(filter func(model.TopicPartition) bool) []logstore.DirInfo
	// MoveReplica begins to move a replica to another log directory, and does not wait for the copy. For a replica that
	// is not here yet it returns an error, but remembers the directory.
	MoveReplica(tp model.TopicPartition, path string) error
	// WriteMarkers appends and waits until the markers are as durable as acks=all makes them. Errors are by request and
	// partition.
	WriteMarkers(ctx context.Context, rs []MarkerRequest) [][]error
	// DescribeProducers returns the producers that a log knows. The caller owns the result.
	DescribeProducers(tp model.TopicPartition) ([]partition.ProducerState, error)
	// DescribeLeadersProducer is DescribeProducers for one producer, and fails unless this broker takes the partition's writes.
	DescribeLeadersProducer(tp model.TopicPartition, id int64) ([]partition.ProducerState, error)
	// ExchangeOffsets exchanges compaction limits and progress with another broker.
	ExchangeOffsets(req *private.OffsetExchangeRequest) *private.OffsetExchangeResponse
	// DescribeCompaction returns the progress and limits of the compacted replicas of some topics on this broker.
	DescribeCompaction(topics []model.UUID) []private.CompactionState
	// ServeRepair answers a Fetch for which private.IsRepair holds. It waits for the disk.
	ServeRepair(req *kmsg.FetchRequest) *kmsg.FetchResponse
	// Scrub starts a scrub, unless it is running, and returns its state.
	Scrub(req *private.ScrubRequest) *private.ScrubResponse
}
