package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/broker/lookup"
	"github.com/kbroker/kbroker/internal/broker/sharefetch"
	"github.com/kbroker/kbroker/internal/coordinator/group/streams"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/internal/security/quota"
	"github.com/kbroker/kbroker/protocol/private"
)

// Backends are the components that the handlers call. All are safe for concurrent use. Controller listeners do not need Data,
// Groups, ProducerIDs or Transactions. Broker listeners do not need Quorum.
type Backends struct {
	// NodeID is this node.
	NodeID int32
	// Logger gets the causes of failures that clients cannot see. It may be nil.
	Logger *zap.Logger
	// Scheduler is nil outside the simulator.
	Scheduler loop.Scheduler
	// Audit records the changes that clients ask for. It may be nil.
	Audit *auditlog.Log
	// Quotas holds the usage of clients. Nil enforces no quotas.
	Quotas *quota.Manager
	// Data holds the partitions of this broker.
	Data broker.DataPlane
	// Lookup searches those partitions. It is nil on the listeners of controllers.
	Lookup *lookup.Service
	// Erasure answers DescribeErasure on the listeners of brokers. may tells the caller's permissions on topics.
	Erasure func(ctx context.Context, ownCopies bool, query []byte, may func(kmsg.ACLOperation, string) bool) ([]byte, error)
	// Compact forces the compaction of this broker's replicas. It is nil on the listeners of controllers.
	Compact func(*metadata.Topic, []private.CompactTarget) ([]private.CompactProgress, error)
	// Cluster provides the metadata image and this node's configuration.
	Cluster Cluster
	// Controller is the active controller, on this node or another.
	Controller Controller
	// KafkaAPIs returns what the controllers serve while they are Apache Kafka's, and otherwise nil. It may be nil.
	KafkaAPIs func() peer.Versions
	// BrokerConfigs is nil on the listeners of controllers.
	BrokerConfigs BrokerConfigs
	// Groups coordinates the groups whose partition of the offsets topic this broker leads.
	Groups Groups
	// Readers is nil on the listeners of controllers.
	Readers Readers
	// Shares delivers the records of share groups. ShareStates is the share coordinator of this broker.
	Shares      Shares
	ShareStates sharestate.Persister
	// Schemas answers the schema registries of other brokers. It is nil on the listeners of controllers.
	Schemas func(context.Context, *private.SchemaRegistryRequest) *private.SchemaRegistryResponse
	// Console answers the web consoles of other brokers. It may be nil.
	Console func(context.Context, *private.ConsoleRequest) *private.ConsoleResponse
	// CheckSchemas validates the schema ids of produced records.
	CheckSchemas broker.SchemaCheck
	// FullOfProducers is that of broker.Usage. It may be nil.
	FullOfProducers func() bool
	// Outdated is that of staleness.Guard. It may be nil.
	Outdated func() bool
	// RefuseWrites returns an error if a topic takes no records, because the store has later ones. It may be nil.
	RefuseWrites func(img *metadata.Image, topic string) error
	// Tier, Mirror and ErasedRecords hold the operations of the private requests of those names.
	Tier, Mirror, ErasedRecords operation.Handlers
	// Access holds the operations of DescribeAccess.
	Access operation.Handlers
	// Clients holds the operations of DescribeClients. See ClientOperations.
	Clients operation.Handlers
	// ProducerIDs hands out ids to idempotent producers.
	ProducerIDs ProducerIDs
	// Quorum is this node's member of the metadata quorum.
	Quorum Quorum
	// Recovery answers the nodes that take part in a recovery.
	Recovery Recovery
	// RecoveryOnly is set for a controller that has not opened its metadata log. It needs only Cluster, Recovery and Authorizer.
	RecoveryOnly bool
	// Handover answers about the replacement of Apache Kafka's controllers.
	Handover Handover
	// ScrubMetadata verifies the metadata log. It is set only on the listeners of controllers.
	ScrubMetadata func(ctx context.Context, controllers bool) []private.ScrubFinding
	// HandoverOnly is set for a controller that has no quorum yet. It needs only Cluster, Handover and Authorizer.
	HandoverOnly bool
	// Problems tells what is wrong with this node.
	Problems Problems
	// DescribeNode returns a file of a support bundle.
	DescribeNode func(context.Context, *private.DescribeNodeRequest, MayDescribe) *private.DescribeNodeResponse
	// WallClock returns the time that other nodes compare theirs with. It may be nil.
	WallClock func() time.Time
	// Transactions coordinates the transactional ids whose partition of the transaction topic this broker leads.
	Transactions Transactions
	// Authorizer is never nil. It is AllowAll when access control is off.
	Authorizer Authorizer
}

// Cluster is the view of the cluster and of this broker's configuration.
type Cluster interface {
	// Image is the newest image that this broker has applied to its own partitions.
	Image() *metadata.Image
	// Leader is the active controller, -1 when there is none.
	Leader() (id, epoch int32)
	// Config is the configuration in force, dynamic configs included.
	Config() *config.Config
}

// Quorum receives the messages that other nodes send to this member of the metadata quorum. Errors wrap a *kerr.Error.
type Quorum interface {
	// Receive delivers raft messages from another member.
	Receive(req *private.RaftMessagesRequest) error
	// Fetch returns metadata to an observer, and may wait for new entries. The response is never nil and names the leader.
	Fetch(ctx context.Context, listener string, req *private.FetchMetadataRequest) (*private.FetchMetadataResponse, error)
	// Controllers lists the voters, by id, with their addresses on the named listener.
	Controllers(listener string) []QuorumMember
}

// QuorumMember is a controller with its address.
type QuorumMember struct {
	ID   int32
	Host string
	Port int32
}

// Caller is the sender of a request.
type Caller = identity.Caller

// Controller serves the requests that change the cluster or describe the quorum. The response has the request's type and
// version. An error means that no controller responded, and should wrap a *kerr.Error for the client. After a successful
// change, Cluster.Image already includes it.
type Controller interface {
	Forward(ctx context.Context, who Caller, req kmsg.Request) (kmsg.Response, error)
}

// ProducerIDs allocates producer ids that are unique for the life of the cluster. It may wait for the controller until ctx
// ends.
type ProducerIDs interface {
	NextProducerID(ctx context.Context) (int64, error)
}

// Groups is the coordinator of classic, consumer, share and streams groups, and of their offsets. Requests for a group
// that belongs to another broker are answered with NOT_COORDINATOR.
// Byte slices of a request that the coordinator keeps belong to it: the frame they point into is never
// reused. Join and Sync block until the rebalance is over or ctx ends.
type Groups interface {
	// PartitionFor returns the partition of the offsets topic that a group belongs to.
	PartitionFor(group string) int32

	Join(ctx context.Context, c Caller, req *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse
	Sync(ctx context.Context, c Caller, req *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse
	Heartbeat(ctx context.Context, c Caller, req *kmsg.HeartbeatRequest) *kmsg.HeartbeatResponse
	Leave(ctx context.Context, c Caller, req *kmsg.LeaveGroupRequest) *kmsg.LeaveGroupResponse
	OffsetCommit(ctx context.Context, c Caller, req *kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse
	TxnOffsetCommit(ctx context.Context, c Caller, req *kmsg.TxnOffsetCommitRequest) *kmsg.TxnOffsetCommitResponse
	OffsetFetch(ctx context.Context, c Caller, req *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse
	OffsetDelete(ctx context.Context, c Caller, req *kmsg.OffsetDeleteRequest) *kmsg.OffsetDeleteResponse
	DescribeGroups(ctx context.Context, c Caller, req *kmsg.DescribeGroupsRequest) *kmsg.DescribeGroupsResponse
	ListGroups(ctx context.Context, c Caller, req *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse
	DeleteGroups(ctx context.Context, c Caller, req *kmsg.DeleteGroupsRequest) *kmsg.DeleteGroupsResponse
	// ConsumerGroupHeartbeat lets regular expressions match only the topics that mayDescribe allows.
	ConsumerGroupHeartbeat(ctx context.Context, c Caller, req *kmsg.ConsumerGroupHeartbeatRequest, mayDescribe func(topic string) bool) *kmsg.ConsumerGroupHeartbeatResponse
	ConsumerGroupDescribe(ctx context.Context, c Caller, req *kmsg.ConsumerGroupDescribeRequest) *kmsg.ConsumerGroupDescribeResponse
	ShareGroupHeartbeat(ctx context.Context, c Caller, req *kmsg.ShareGroupHeartbeatRequest) *kmsg.ShareGroupHeartbeatResponse
	ShareGroupDescribe(ctx context.Context, c Caller, req *kmsg.ShareGroupDescribeRequest) *kmsg.ShareGroupDescribeResponse
	AlterShareGroupOffsets(ctx context.Context, c Caller, req *kmsg.AlterShareGroupOffsetsRequest) *kmsg.AlterShareGroupOffsetsResponse
	DeleteShareGroupOffsets(ctx context.Context, c Caller, req *kmsg.DeleteShareGroupOffsetsRequest) *kmsg.DeleteShareGroupOffsetsResponse
	DescribeShareGroupOffsets(ctx context.Context, req kmsg.DescribeShareGroupOffsetsRequestGroup) kmsg.DescribeShareGroupOffsetsResponseGroup
	StreamsGroupHeartbeat(ctx context.Context, c Caller, req *kmsg.StreamsGroupHeartbeatRequest) streams.Answer
	StreamsGroupDescribe(ctx context.Context, c Caller, req *kmsg.StreamsGroupDescribeRequest) *kmsg.StreamsGroupDescribeResponse
}

// Transactions is the coordinator of transactions. Requests for a transactional id that belongs to another broker are
// answered with NOT_COORDINATOR.
type Transactions interface {
	// PartitionFor returns the partition of the transaction topic that a transactional id belongs to.
	PartitionFor(transactionalID string) int32

	// InitProducerID requires a non-empty transactional id.
	InitProducerID(ctx context.Context, req *kmsg.InitProducerIDRequest) *kmsg.InitProducerIDResponse
	AddPartitionsToTxn(ctx context.Context, req *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse
	// AddOffsetsToTxn adds the partition of the offsets topic that the group belongs to.
	AddOffsetsToTxn(ctx context.Context, req *kmsg.AddOffsetsToTxnRequest, groupPartition int32) *kmsg.AddOffsetsToTxnResponse
	EndTxn(ctx context.Context, req *kmsg.EndTxnRequest) *kmsg.EndTxnResponse
	Describe(ctx context.Context, transactionalID string) kmsg.DescribeTransactionsResponseTransactionState
	ListTransactions(ctx context.Context, req *kmsg.ListTransactionsRequest) *kmsg.ListTransactionsResponse
}

// Shares serves ShareFetch and ShareAcknowledge. See sharefetch.Manager.
type Shares interface {
	Serve(ctx context.Context, req *sharefetch.Request, done func(sharefetch.Response))
}
