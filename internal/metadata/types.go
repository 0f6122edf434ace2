package metadata

import (
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
)

// ResourceType is the kind of thing a configuration belongs to, with Kafka's numbers.
type ResourceType int8

// The resource types of Kafka's config requests. Broker loggers are never stored.
const (
	ResourceUnknown       ResourceType = 0
	ResourceTopic         ResourceType = 2
	ResourceBroker        ResourceType = 4
	ResourceBrokerLogger  ResourceType = 8
	ResourceClientMetrics ResourceType = 16
	ResourceGroup         ResourceType = 32
)

// String returns Kafka's name of the type.
func (t ResourceType) String() string {
	switch t {
	case ResourceUnknown:
		return "UNKNOWN"
	case ResourceTopic:
		return "TOPIC"
	case ResourceBroker:
		return "BROKER"
	case ResourceBrokerLogger:
		return "BROKER_LOGGER"
	case ResourceClientMetrics:
		return "CLIENT_METRICS"
	case ResourceGroup:
		return "GROUP"
	case ResourceMergedTopic:
	}
	return fmt.Sprintf("RESOURCE_TYPE_%d", int8(t))
}

// ConfigResource names the owner of a set of configuration overrides. The cluster-wide default of brokers is
// {ResourceBroker, ""}.
type ConfigResource struct {
	Type ResourceType
	Name string
}

// Compare orders by type, then by name.
func (r ConfigResource) Compare(o ConfigResource) int {
	if r.Type != o.Type {
		return int(r.Type) - int(o.Type)
	}
	switch {
	case r.Name < o.Name:
		return -1
	case r.Name > o.Name:
		return 1
	}
	return 0
}

// Topic is a topic and all its partitions, immutable (metadata.M1). Partitions[i] is partition i (metadata.M2) and never nil. Partitions in
// the same state may share a pointer.
type Topic struct {
	Name       string
	ID         model.UUID
	Partitions []*Partition
	// TierID is zero unless the topic uses tiered storage. It stands in the key of every object of the topic. It equals ID
	// unless the topic had another tier before: a tier that was turned off is never continued, so that its deletion
	// cannot touch the objects of the next one.
	TierID model.UUID
	// EverTiered is set if the topic has or once had a tier.
	EverTiered bool
	// tierUnchecked has the results of TierUnchecked by index. It is nil if all are false.
	tierUnchecked []bool
	// Mirror is nil unless a mirror copies the topic or once did. See Mirrored.
	Mirror *TopicMirror
	// partitionMirrors has the results of PartitionMirror by index. It may be shorter than Partitions.
	partitionMirrors []PartitionMirror
	// erased has the results of Erased by index. It may be shorter than Partitions.
	erased []*erased.List
	// queuedMoves has the results of QueuedMove by index.
	queuedMoves map[int32][]int32
}

// Partition returns partition i, or nil when there is none.
func (t *Topic) Partition(i int32) *Partition {
	if i < 0 || int(i) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[i]
}

// Partition is what the cluster knows about one partition, immutable (metadata.M1). Nil and empty slices mean the same.
type Partition struct {
	// Replicas lists the brokers of the assignment in order of preference; during a reassignment the target ones first,
	// then those that will go.
	Replicas []int32
	// ISR are the replicas that hold everything the leader calls committed.
	ISR []int32
	// Adding and Removing are the parts of Replicas that a reassignment in progress adds and removes.
	Adding, Removing []int32
	// ELR are replicas outside the ISR that left it when it fell below min.insync.replicas: they still hold everything
	// up to the high watermark and may be elected (KIP-966).
	ELR []int32
	// LastKnownELR are replicas that have left the ISR and may have been in sync up to the last commit, the most recent first.
	// It includes the ELR. When ISR and ELR are empty, the election waits for them and compares their logs.
	LastKnownELR []int32
	// FormerISR are replicas that left the ISR before those. It is nil if there are none.
	FormerISR *FormerISR
	// Integrity is nil while it would be empty.
	Integrity *Integrity
	// Directories[i] is the log directory of Replicas[i]; zero when the broker has not reported it yet.
	Directories []model.UUID
	// Incarnations[i] is the incarnation number of Replicas[i], at least 1. A log on disk of a smaller number is not this
	// replica's and must be discarded before it is fetched into or served.
	Incarnations []int64
	// Leader is model.NoLeader when no replica may lead.
	Leader int32
	// LeaderEpoch and PartitionEpoch follow metadata.M4.
	LeaderEpoch, PartitionEpoch int32
	// Recovering is set by an unclean election until the leader has written an ISR of its own.
	Recovering bool
}

// HasReplica reports whether a broker is part of the assignment.
func (p *Partition) HasReplica(broker int32) bool { return slices.Contains(p.Replicas, broker) }

// Incarnation returns the incarnation number of a broker's replica, 0 when it has none here.
func (p *Partition) Incarnation(broker int32) int64 {
	if i := slices.Index(p.Replicas, broker); i >= 0 {
		return p.Incarnations[i]
	}
	return 0
}

// Directory returns the log directory of a broker's replica, zero when unknown.
func (p *Partition) Directory(broker int32) model.UUID {
	if i := slices.Index(p.Replicas, broker); i >= 0 {
		return p.Directories[i]
	}
	return model.UUID{}
}

// Listener is one endpoint of a broker, as clients and peers should dial it.
type Listener struct {
	Name string
	Host string
	Port uint16
	// SecurityProtocol has Kafka's numbers: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
	SecurityProtocol int16
}

// FeatureRange is the range of levels of one feature that a broker's binary supports.
type FeatureRange struct {
	Name     string
	Min, Max int16
}

// Broker is a registered broker, immutable (metadata.M1).
type Broker struct {
	ID int32
	// Epoch is new at every registration, so that requests from an earlier process can be recognized.
	Epoch int64
	// Process is the random id of the broker's process, which Kafka's messages call IncarnationId.
	Process model.UUID
	// Rack is empty when the broker has none.
	Rack      string
	Listeners []Listener
	Features  []FeatureRange
	// LogDirs are the directory ids of the broker's online log directories, sorted.
	LogDirs []model.UUID
	// Fenced brokers lead nothing, are in no ISR and are not shown to clients.
	Fenced bool
	// InControlledShutdown is set from the moment a broker asks to leave until it registers again.
	InControlledShutdown bool
	// AwaySince is when a fenced broker fell silent, or when replicas of a live one went offline, in Unix milliseconds. It is 0
	// until the controller records it. Fencing, unfencing and a failed directory reset it.
	AwaySince int64
	// Impairments are the reasons for which the broker gives way to other replicas although it is alive.
	Impairments []model.Impairment
	// Demoted is set by an operator, and passes to the next registration. The broker then leads only where no other one can.
	Demoted bool
	// Defaults are those of the broker's file that decide what is deleted. They pass to the next registration, until that reports its own.
	Defaults []TopicDefault
	// EarlyAcks has the topics to which the broker has lately taken writes with acks=1 or acks=0. The zero id stands for all topics.
	EarlyAcks []model.UUID
}

// Listener returns the endpoint of that name; ok is false when the broker has none.
func (b *Broker) Listener(name string) (l Listener, ok bool) {
	for _, l := range b.Listeners {
		if l.Name == name {
			return l, true
		}
	}
	return Listener{}, false
}

// Eligible reports whether the broker may lead partitions and be in an ISR.
func (b *Broker) Eligible() bool { return !b.Fenced && !b.InControlledShutdown }
