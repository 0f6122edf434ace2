package kraft

import "github.com/kbroker/kbroker/internal/base/model"

// Record is a pointer to one of the record structs of this file or of control.go. The fields stand in their order on disk, and
// struct tags give the rest of Kafka's schema (kraft.K1):
//
//	since    the first version that has the field
//	tag      the number of a tagged field, which is left out at its default
//	default  the default of a tagged number, if it is not 0
//	null     a nil slice is null; a pointer is always nullable
type Record any

// dataTypes has the records by Kafka's type number. The numbers after a record are the levels of metadata.version that brought
// its versions 1, 2 and so on.
var dataTypes = map[uint32]*recordType{
	0:  describe[RegisterBroker](7, 8, 17, 30),
	1:  describe[UnregisterBroker](),
	2:  describe[Topic](),
	3:  describe[Partition](17, 23),
	4:  describe[Config](),
	5:  describe[PartitionChange](17, 23),
	7:  describe[FenceBroker](),
	8:  describe[UnfenceBroker](),
	9:  describe[RemoveTopic](),
	10: describe[DelegationToken](),
	11: describe[UserSCRAMCredential](),
	12: describe[FeatureLevel](),
	14: describe[ClientQuota](),
	15: describe[ProducerIDs](),
	17: describe[BrokerRegistrationChange](7, 17, 30),
	18: describe[AccessControlEntry](),
	19: describe[RemoveAccessControlEntry](),
	20: describe[NoOp](),
	21: describe[ZKMigrationState](),
	22: describe[RemoveUserSCRAMCredential](),
	23: describe[BeginTransaction](),
	24: describe[EndTransaction](),
	25: describe[AbortTransaction](),
	26: describe[RemoveDelegationToken](),
	27: describe[RegisterController](),
	28: describe[ClearELR](),
	29: describe[UnregisterController](),
}

// Endpoint is a listener of a registered node.
type Endpoint struct {
	Name, Host       string
	Port             uint16
	SecurityProtocol int16
}

// FeatureRange has the levels of a feature that a node supports.
type FeatureRange struct {
	Name     string
	Min, Max int16
}

// RegisterBroker registers a broker, with the record's offset as its epoch. A record that repeats the epoch amends a registration.
type RegisterBroker struct {
	BrokerID             int32
	IsMigratingZKBroker  bool `since:"2"`
	IncarnationID        model.UUID
	BrokerEpoch          int64
	Endpoints            []Endpoint
	Features             []FeatureRange
	Rack                 *string
	Fenced               bool
	InControlledShutdown bool         `since:"1"`
	LogDirs              []model.UUID `since:"3" tag:"0"`
	CordonedLogDirs      []model.UUID `since:"4" tag:"1" null:""`
}

// UnregisterBroker removes a registration.
type UnregisterBroker struct {
	BrokerID    int32
	BrokerEpoch int64
}

// FenceBroker fences a broker in logs from before Kafka 3.3.
type FenceBroker UnregisterBroker

// UnfenceBroker unfences a broker in logs from before Kafka 3.3.
type UnfenceBroker UnregisterBroker

// BrokerRegistrationChange changes a registration. Its flags are 1 to set, -1 to clear and 0 to keep. Empty LogDirs change nothing.
type BrokerRegistrationChange struct {
	BrokerID             int32
	BrokerEpoch          int64
	Fenced               int8         `tag:"0"`
	InControlledShutdown int8         `since:"1" tag:"1"`
	LogDirs              []model.UUID `since:"2" tag:"2"`
	CordonedLogDirs      []model.UUID `since:"3" tag:"3" null:""`
}

// RegisterController registers a controller, which need not be a voter.
type RegisterController struct {
	ControllerID     int32
	IncarnationID    model.UUID
	ZKMigrationReady bool
	Endpoints        []Endpoint
	Features         []FeatureRange
}

// UnregisterController removes a controller's registration.
type UnregisterController struct{ ControllerID int32 }

// Topic creates a topic without partitions.
type Topic struct {
	Name    string
	TopicID model.UUID
}

// RemoveTopic deletes a topic with its partitions and its configuration.
type RemoveTopic struct{ TopicID model.UUID }

// Partition creates a partition. LeaderRecoveryState is 1 after an unclean election.
type Partition struct {
	PartitionID                         int32
	TopicID                             model.UUID
	Replicas, ISR, Removing, Adding     []int32
	Leader, LeaderEpoch, PartitionEpoch int32
	Directories                         []model.UUID `since:"1"`
	LeaderRecoveryState                 int8         `tag:"0"`
	ELR                                 []int32      `since:"2" tag:"1" null:""`
	LastKnownELR                        []int32      `since:"2" tag:"2" null:""`
}

// PartitionChange changes the fields of a partition that are not at their default. It raises the partition epoch, and the leader
// epoch too if it names a leader.
type PartitionChange struct {
	PartitionID         int32
	TopicID             model.UUID
	ISR                 []int32      `tag:"0" null:""`
	Leader              int32        `tag:"1" default:"-2"`
	Replicas            []int32      `tag:"2" null:""`
	Removing            []int32      `tag:"3" null:""`
	Adding              []int32      `tag:"4" null:""`
	LeaderRecoveryState int8         `tag:"5" default:"-1"`
	ELR                 []int32      `since:"2" tag:"6" null:""`
	LastKnownELR        []int32      `since:"2" tag:"7" null:""`
	Directories         []model.UUID `since:"1" tag:"8" null:""`
}

// ClearELR empties ELR and LastKnownELR of one topic, or of all if the name is empty.
type ClearELR struct{ TopicName string }

// Config sets one key of a resource, or removes it if Value is nil.
type Config struct {
	ResourceType       int8
	ResourceName, Name string
	Value              *string
}

// FeatureLevel finalizes a feature. Level 0 takes it back.
type FeatureLevel struct {
	Name  string
	Level int16
}

// ProducerIDs hands a block of producer ids to a broker.
type ProducerIDs struct {
	BrokerID                    int32
	BrokerEpoch, NextProducerID int64
}

// AccessControlEntry adds an ACL under an id.
type AccessControlEntry struct {
	ID                        model.UUID
	ResourceType              int8
	ResourceName              string
	PatternType               int8
	Principal, Host           string
	Operation, PermissionType int8
}

// RemoveAccessControlEntry removes the ACL of an id.
type RemoveAccessControlEntry struct{ ID model.UUID }

// UserSCRAMCredential adds or replaces a user's credential for one mechanism.
type UserSCRAMCredential struct {
	Name                       string
	Mechanism                  int8
	Salt, StoredKey, ServerKey []byte
	Iterations                 int32
}

// RemoveUserSCRAMCredential removes a user's credential for one mechanism.
type RemoveUserSCRAMCredential struct {
	Name      string
	Mechanism int8
}

// DelegationToken adds or replaces a token. Principals have the form type:name, and times are milliseconds since 1970.
type DelegationToken struct {
	Owner, Requester               string
	Renewers                       []string
	IssueTime, MaxTime, ExpiryTime int64
	TokenID                        string
}

// RemoveDelegationToken removes a token.
type RemoveDelegationToken struct{ TokenID string }

// QuotaComponent is one part of a quota's entity. A nil Name stands for the default.
type QuotaComponent struct {
	Type string
	Name *string
}

// ClientQuota sets or removes one limit of an entity.
type ClientQuota struct {
	Entity []QuotaComponent
	Key    string
	Value  float64
	Remove bool
}

// NoOp keeps the high watermark of an idle log moving.
type NoOp struct{}

// ZKMigrationState is 0 in a cluster that never had ZooKeeper, 3 after a migration, and another number during one.
type ZKMigrationState struct{ State int8 }

// BeginTransaction holds the following records back, over any number of batches (kraft.K3).
type BeginTransaction struct {
	Name *string `tag:"0"`
}

// EndTransaction makes the records since BeginTransaction count.
type EndTransaction struct{}

// AbortTransaction drops the records since BeginTransaction.
type AbortTransaction struct {
	Reason *string `tag:"0"`
}
