package metadata

import "github.com/kbroker/kbroker/internal/base/model"

// Record is one change of the cluster image. The concrete types below are the whole set. A record must not be modified
// once it was given to Apply: the image keeps its slices.
type Record interface {
	kind() recordKind
	// code writes or reads the body, see coder.
	code(c *coder)
}

// recordKind is the type number on disk. Numbers are never reused.
type recordKind uint8

const (
	kindCluster          recordKind = 1
	kindCounters         recordKind = 2
	kindFeature          recordKind = 3
	kindRegisterBroker   recordKind = 4
	kindBrokerChange     recordKind = 5
	kindUnregisterBroker recordKind = 6
	kindTopic            recordKind = 7
	kindPartition        recordKind = 8
	kindPartitionChange  recordKind = 9
	kindRemoveTopic      recordKind = 10
	kindConfig           recordKind = 11
	kindProducerIDs      recordKind = 12
	kindController       recordKind = 13
	kindRemoveController recordKind = 14
	kindBrokerAway       recordKind = 15
)

// ClusterRecord names the cluster. It is the first record of every metadata log; a second one of another name does not
// fit (metadata.M6).
type ClusterRecord struct {
	ClusterID string
}

// CountersRecord raises the counters of metadata.M5. Only snapshots need it: in the log the records that use a number raise them.
type CountersRecord struct {
	LastIncarnation, LastBrokerEpoch int64
}

// FeatureRecord finalizes a feature at a level; 0 takes it back.
type FeatureRecord struct {
	Name  string
	Level int16
}

// RegisterBrokerRecord registers a broker or replaces its registration. Epoch must be above every earlier one (metadata.M5).
type RegisterBrokerRecord struct {
	ID                           int32
	Epoch                        int64
	Incarnation                  model.UUID // Broker.Process, under the name that kafka-dump-log prints
	Rack                         string
	Listeners                    []Listener
	Features                     []FeatureRange
	LogDirs                      []model.UUID
	Fenced, InControlledShutdown bool
}

// BrokerChangeRecord changes a registration of the given epoch. Nil fields stay as they are.
type BrokerChangeRecord struct {
	ID                           int32
	Epoch                        int64
	Fenced, InControlledShutdown *bool
	LogDirs                      []model.UUID
}

// BrokerAwayRecord notes since when a registration of the given epoch is away, see Broker.AwaySince; 0 takes it back.
type BrokerAwayRecord struct {
	ID    int32
	Epoch int64
	Since int64
}

// UnregisterBrokerRecord removes a registration of the given epoch.
type UnregisterBrokerRecord struct {
	ID    int32
	Epoch int64
}

// TopicRecord creates a topic without partitions. Name and id must be new.
type TopicRecord struct {
	Name string
	ID   model.UUID
}

// PartitionRecord creates the next partition of a topic (metadata.M2). State is owned by the image afterwards.
type PartitionRecord struct {
	TopicID model.UUID
	Index   int32
	State   Partition
}

// NoLeaderChange is the value of PartitionChangeRecord.Leader that leaves leader and leader epoch alone.
const NoLeaderChange int32 = -2

// PartitionChangeRecord changes a partition and raises its epochs (metadata.M4). A nil slice leaves its field alone, an empty one
// empties it. When Replicas is set, Directories and Incarnations must be set with it (metadata.M3).
type PartitionChangeRecord struct {
	TopicID model.UUID
	Index   int32
	// Leader is NoLeaderChange, model.NoLeader or a broker; naming the present leader again raises the leader epoch.
	Leader                                             int32
	Replicas, ISR, Adding, Removing, ELR, LastKnownELR []int32
	Directories                                        []model.UUID
	Incarnations                                       []int64
	Recovering                                         *bool
	// A FormerISR without replicas clears the field.
	FormerISR *FormerISR
	Integrity *Integrity
}

// RemoveTopicRecord deletes a topic, its partitions and its configuration.
type RemoveTopicRecord struct {
	ID model.UUID
}

// ConfigRecord sets one key of a resource, or removes it when Value is nil.
type ConfigRecord struct {
	Resource ConfigResource
	Key      string
	Value    *string
}

// ProducerIDsRecord hands the ids below Next that no earlier block held to a broker.
type ProducerIDsRecord struct {
	BrokerID    int32
	BrokerEpoch int64
	// Next is the first id that no block holds yet; it only grows.
	Next int64
}

func (*ClusterRecord) kind() recordKind          { return kindCluster }
func (*CountersRecord) kind() recordKind         { return kindCounters }
func (*FeatureRecord) kind() recordKind          { return kindFeature }
func (*RegisterBrokerRecord) kind() recordKind   { return kindRegisterBroker }
func (*BrokerChangeRecord) kind() recordKind     { return kindBrokerChange }
func (*BrokerAwayRecord) kind() recordKind       { return kindBrokerAway }
func (*UnregisterBrokerRecord) kind() recordKind { return kindUnregisterBroker }
func (*TopicRecord) kind() recordKind            { return kindTopic }
func (*RemoveTopicRecord) kind() recordKind      { return kindRemoveTopic }
func (*ConfigRecord) kind() recordKind           { return kindConfig }
func (*ProducerIDsRecord) kind() recordKind      { return kindProducerIDs }

func (r *PartitionChangeRecord) kind() recordKind {
	if r.Integrity != nil {
		return kindIntegrityChange
	}
	if r.FormerISR != nil {
		return kindFormerISRChange
	}
	return kindPartitionChange
}

// newestVersion is the version of a record body, unless newestVersionOf makes an exception for one that has gained
// fields. coder.version tells the body which version is being read.
const newestVersion uint8 = 0

// newRecord returns an empty record of a kind, nil for an unknown one.
func newRecord(k recordKind) Record {
	switch k {
	case kindCluster:
		return &ClusterRecord{}
	case kindCounters:
		return &CountersRecord{}
	case kindFeature:
		return &FeatureRecord{}
	case kindKafkaOrigin:
		return &KafkaOriginRecord{}
	case kindHistory:
		return &HistoryRecord{}
	case kindUpgraded:
		return &UpgradedRecord{}
	case kindRegisterBroker:
		return &RegisterBrokerRecord{}
	case kindBrokerChange:
		return &BrokerChangeRecord{}
	case kindBrokerAway:
		return &BrokerAwayRecord{}
	case kindBrokerImpaired:
		return &BrokerImpairedRecord{}
	case kindQueuedMove:
		return &QueuedMoveRecord{}
	case kindBrokerDemoted:
		return &BrokerDemotedRecord{}
	case kindBrokerDefaults:
		return &BrokerDefaultsRecord{}
	case kindBrokerEarlyAcks:
		return &BrokerEarlyAcksRecord{}
	case kindUnregisterBroker:
		return &UnregisterBrokerRecord{}
	case kindTopic:
		return &TopicRecord{}
	case kindRemoveTopic:
		return &RemoveTopicRecord{}
	case kindDeletedTopic:
		return &DeletedTopicRecord{}
	case kindRemoval, kindLaterRemoval, kindRequestedRemoval, kindReaderNote, kindReaderNoteWithStop, kindEndedHolds:
		return newRemovalRecord(k)
	case kindUntracked:
		return &UntrackedRecord{}
	case kindACL:
		return &ACLRecord{}
	case kindRemoveACL:
		return &RemoveACLRecord{}
	case kindConfig:
		return &ConfigRecord{}
	case kindSCRAMCredential:
		return &SCRAMCredentialRecord{}
	case kindRemoveSCRAMCredential:
		return &RemoveSCRAMCredentialRecord{}
	case kindDelegationToken:
		return &DelegationTokenRecord{}
	case kindRemoveDelegationToken:
		return &RemoveDelegationTokenRecord{}
	case kindClientQuota:
		return &ClientQuotaRecord{}
	case kindSchemaIDs:
		return &SchemaIDsRecord{}
	case kindProducerIDs:
		return &ProducerIDsRecord{}
	case kindController:
		return &ControllerRecord{}
	case kindRemoveController:
		return &RemoveControllerRecord{}
	default:
		return newPartitionRecord(k)
	}
}

func newPartitionRecord(k recordKind) Record {
	switch k {
	case kindPartition:
		return &PartitionRecord{}
	case kindPartitionChange:
		return &PartitionChangeRecord{Leader: NoLeaderChange}
	case kindFormerISRChange:
		return &PartitionChangeRecord{Leader: NoLeaderChange, FormerISR: &FormerISR{}}
	case kindIntegrityChange:
		return &PartitionChangeRecord{Leader: NoLeaderChange, Integrity: &Integrity{}}
	case kindIntegrityPartition:
		return &PartitionRecord{State: Partition{Integrity: &Integrity{}}}
	case kindIntegrity:
		return &IntegrityRecord{}
	default:
		return newTierRecord(k)
	}
}
