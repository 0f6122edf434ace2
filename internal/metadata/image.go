package metadata

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

// Image is the state of the cluster after some prefix of the metadata log, immutable (metadata.M1) and safe for concurrent use.
type Image struct {
	clusterID string
	offset    int64
	epoch     int32
	// underKRaft is set while the position is one in the log of Apache Kafka's controllers.
	underKRaft bool
	// upgraded is set by an UpgradedRecord.
	upgraded bool
	// kafkaOrigin is set under KRaft, and by a KafkaOriginRecord.
	kafkaOrigin bool
	repairs     []Repair
	history     *HistoryRecord

	byName  sortedMap[string, *Topic]
	byID    sortedMap[model.UUID, *Topic]
	brokers []*Broker // sorted by id
	// departed has the last registration of every broker that was unregistered. It is replaced, never changed (metadata.M1).
	departed map[int32]departure
	configs  sortedMap[ConfigResource, map[string]string]
	// controllers are in the order of compareControllers.
	controllers []*Controller
	// features holds the finalized features with a level above 0.
	features map[string]int16
	// schemaIDs holds the highest schema id of each context. It is replaced, never changed (metadata.M1).
	schemaIDs map[string]int32
	// acls maps every ACL to itself. aclIndexes has the same ACLs, by resource type.
	acls        sortedMap[*ACL, *ACL]
	aclIndexes  [aclResourceTypes]ACLIndex
	quotas      sortedMap[QuotaEntity, QuotaLimits]
	quotaShapes quotaShapes

	scramUsers sortedMap[string, []scram.User]
	tokens     sortedMap[string, *DelegationToken]

	tierStore     TierStore
	tierRuns      TierRuns
	tierDeletions sortedMap[model.UUID, *TierDeletion]
	// removals has the Removal of each partition, and the marks of untracked topics.
	removals sortedMap[model.UUID, TopicRemovals]
	// readerNotes has what is known about the readers of compacted partitions.
	readerNotes sortedMap[reading.Key, *reading.Note]
	// clientNotes counts those of them that are not about groups.
	clientNotes int
	// deletedTopics is replaced, never changed (metadata.M1).
	deletedTopics []*DeletedTopicRecord

	mirrors       sortedMap[string, *Mirror]
	promotedNames sortedMap[string, PromotedNameRecord]

	partitions      int
	erasedBytes     int64
	lastIncarnation int64
	lastBrokerEpoch int64
	nextProducerID  int64
}

// Empty returns the image before the first record.
func Empty() *Image {
	names, ids := newTreeOps(byKey(strings.Compare)), newTreeOps(byKey(compareUUID))
	return &Image{
		offset:  model.NoOffset,
		epoch:   model.NoEpoch,
		byName:  newSortedMap[string, *Topic](names),
		acls:    newSortedMap[*ACL, *ACL](newTreeOps(byKey(compareACLs))),
		byID:    newSortedMap[model.UUID, *Topic](ids),
		configs: newSortedMap[ConfigResource, map[string]string](newTreeOps(byKey(ConfigResource.Compare))),

		scramUsers:  newSortedMap[string, []scram.User](names),
		tokens:      newSortedMap[string, *DelegationToken](names),
		quotas:      newSortedMap[QuotaEntity, QuotaLimits](newTreeOps(byKey(QuotaEntity.compare))),
		removals:    newSortedMap[model.UUID, TopicRemovals](ids),
		readerNotes: newSortedMap[reading.Key, *reading.Note](newTreeOps(byKey(reading.Key.Compare))),

		tierDeletions: newSortedMap[model.UUID, *TierDeletion](ids),
		mirrors:       newSortedMap[string, *Mirror](names),
		promotedNames: newSortedMap[string, PromotedNameRecord](names),
	}
}

func compareUUID(a, b model.UUID) int { return bytes.Compare(a[:], b[:]) }

// ClusterID is empty until the cluster was bootstrapped.
func (img *Image) ClusterID() string { return img.clusterID }

// Offset is the position in the metadata log of the last batch applied, -1 for none. Epoch is that batch's leader epoch.
func (img *Image) Offset() int64 { return img.offset }

// Epoch is the leader epoch of the last batch applied, -1 for none.
func (img *Image) Epoch() int32 { return img.epoch }

// Topic returns a topic by name, nil when there is none.
func (img *Image) Topic(name string) *Topic {
	t, _ := mapGet(img.byName, name)
	return t
}

// TopicByID returns a topic by id, nil when there is none.
func (img *Image) TopicByID(id model.UUID) *Topic {
	t, _ := mapGet(img.byID, id)
	return t
}

// Partition returns a partition by name and number, nil when there is none.
func (img *Image) Partition(tp model.TopicPartition) *Partition {
	if t := img.Topic(tp.Topic); t != nil {
		return t.Partition(tp.Partition)
	}
	return nil
}

// AllTopics iterates over all topics in the order of their names.
func (img *Image) AllTopics() iter.Seq[*Topic] { return seconds(mapFrom(img.byName, nil)) }

// TopicsFrom iterates over the topics with names at or above start, in order.
func (img *Image) TopicsFrom(start string) iter.Seq[*Topic] {
	return seconds(mapFrom(img.byName, &start))
}

//go:noinline
func seconds[K, V any](s iter.Seq2[K, V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, v := range s {
			if !yield(v) {
				return
			}
		}
	}
}

// TopicCount returns the number of topics.
func (img *Image) TopicCount() int { return mapLen(img.byName) }

// PartitionCount returns the number of partitions of all topics.
func (img *Image) PartitionCount() int { return img.partitions }

// Broker returns a registered broker, fenced or not; nil when there is none.
func (img *Image) Broker(id int32) *Broker {
	if i, ok := findBroker(img.brokers, id); ok {
		return img.brokers[i]
	}
	return nil
}

func findBroker(bs []*Broker, id int32) (int, bool) {
	return slices.BinarySearchFunc(bs, id, func(b *Broker, id int32) int { return int(b.ID) - int(id) })
}

// Brokers iterates over all registered brokers by id.
func (img *Image) Brokers() iter.Seq[*Broker] { return slices.Values(img.brokers) }

// LastEpoch returns the epoch of a broker's registration, also after it was unregistered; 0 for a broker that never registered.
func (img *Image) LastEpoch(id int32) int64 {
	if b := img.Broker(id); b != nil {
		return b.Epoch
	}
	return img.departed[id].epoch
}

// LastIncarnation returns the id of the process that LastEpoch was given to. It is zero if that is not known.
func (img *Image) LastIncarnation(id int32) model.UUID {
	if b := img.Broker(id); b != nil {
		return b.Process
	}
	return img.departed[id].process
}

// DepartedBrokers returns the ids of the brokers that were unregistered and have not returned, in order.
func (img *Image) DepartedBrokers() []int32 { return lists.SortedKeys(img.departed) }

// departure is what remains of the registration of an unregistered broker.
type departure struct {
	epoch   int64
	process model.UUID
}

// BrokerCount returns the number of registered brokers.
func (img *Image) BrokerCount() int { return len(img.brokers) }

// Config returns the overrides of a resource, nil when it has none. The map must not be modified (metadata.M1).
func (img *Image) Config(t ResourceType, name string) map[string]string {
	m, _ := mapGet(img.configs, ConfigResource{t, name})
	return m
}

// Configs iterates over all resources with overrides, by type and name. The maps must not be modified (metadata.M1).
func (img *Image) Configs() iter.Seq2[ConfigResource, map[string]string] {
	return mapFrom(img.configs, nil)
}

// ConfigsOf is Configs for the resources of one type.
func (img *Image) ConfigsOf(t ResourceType) iter.Seq2[string, map[string]string] {
	return func(yield func(string, map[string]string) bool) {
		for res, values := range mapFrom(img.configs, &ConfigResource{Type: t}) {
			if res.Type != t || !yield(res.Name, values) {
				return
			}
		}
	}
}

// Feature returns the finalized level of a feature, 0 when it is not finalized.
func (img *Image) Feature(name string) int16 { return img.features[name] }

// Features iterates over the finalized features with a level above 0, by name.
func (img *Image) Features() iter.Seq2[string, int16] {
	return func(yield func(string, int16) bool) {
		for _, name := range lists.SortedKeys(img.features) {
			if !yield(name, img.features[name]) {
				return
			}
		}
	}
}

// NextProducerID is the first producer id that no block holds yet.
func (img *Image) NextProducerID() int64 { return img.nextProducerID }

// NextIncarnation is the number to give to replicas that are added by the next batch (metadata.M5).
func (img *Image) NextIncarnation() int64 { return img.lastIncarnation + 1 }

// NextBrokerEpoch is the epoch to give to the next registration (metadata.M5).
func (img *Image) NextBrokerEpoch() int64 { return img.lastBrokerEpoch + 1 }

// Apply returns the image after a batch of records and what the batch changed. On error there is neither (metadata.M6). The
// records belong to the image afterwards.
func (img *Image) Apply(records []Record) (*Image, *Delta, error) {
	b := NewBuilder(img)
	if err := b.applyAll(records); err != nil {
		return nil, nil, err
	}
	next, delta := b.Build()
	return next, delta, nil
}

// Records returns the image as a list of records in an order that can be applied to an empty image (metadata.M7). Offset and
// epoch are not part of it.
func (img *Image) Records() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		_ = img.yieldCluster(yield) && img.yieldTopics(yield) && img.yieldConfigs(yield) && img.yieldACLs(yield) && img.yieldCredentials(yield) &&
			img.yieldQuotas(yield) && img.yieldRemovals(yield) && img.yieldReaderNotes(yield) && img.yieldTiers(yield) &&
			img.yieldDeletedTopics(yield) && img.yieldMirrors(yield)
	}
}

func (img *Image) yieldCluster(yield func(Record) bool) bool {
	if img.clusterID != "" && !yield(&ClusterRecord{ClusterID: img.clusterID}) {
		return false
	}
	for name, level := range img.Features() {
		if !yield(&FeatureRecord{Name: name, Level: level}) {
			return false
		}
	}
	if img.upgraded && !yield(&UpgradedRecord{}) || img.kafkaOrigin && !yield(&KafkaOriginRecord{}) {
		return false
	}
	if img.history != nil && !yield(img.history) {
		return false
	}
	for _, c := range img.controllers {
		if !yield(&ControllerRecord{Controller: *c}) {
			return false
		}
	}
	registrations := slices.Clone(img.brokers)
	for id, last := range img.departed {
		registrations = append(registrations, &Broker{ID: id, Epoch: last.epoch, Process: last.process})
	}
	lists.SortFunc(registrations, func(a, b *Broker) int { return cmp.Compare(a.Epoch, b.Epoch) })
	for _, b := range registrations {
		r := &RegisterBrokerRecord{
			ID: b.ID, Epoch: b.Epoch, Incarnation: b.Process, Rack: b.Rack, Listeners: b.Listeners, Features: b.Features,
			LogDirs: b.LogDirs, Fenced: b.Fenced, InControlledShutdown: b.InControlledShutdown,
		}
		if !yield(r) || b.AwaySince != 0 && !yield(&BrokerAwayRecord{ID: b.ID, Epoch: b.Epoch, Since: b.AwaySince}) {
			return false
		}
		if len(b.Impairments) > 0 && !yield(&BrokerImpairedRecord{ID: b.ID, Epoch: b.Epoch, Impairments: b.Impairments}) {
			return false
		}
		if b.Demoted && !yield(&BrokerDemotedRecord{ID: b.ID, Epoch: b.Epoch, Demoted: true}) {
			return false
		}
		if !b.yieldReports(yield) {
			return false
		}
		if _, gone := img.departed[b.ID]; gone && !yield(&UnregisterBrokerRecord{ID: b.ID, Epoch: b.Epoch}) {
			return false
		}
	}
	if img.nextProducerID > 0 && !yield(&ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, Next: img.nextProducerID}) {
		return false
	}
	if !img.yieldSchemaIDs(yield) {
		return false
	}
	if img.lastIncarnation == 0 && img.lastBrokerEpoch == 0 {
		return true
	}
	return yield(&CountersRecord{LastIncarnation: img.lastIncarnation, LastBrokerEpoch: img.lastBrokerEpoch})
}

func (img *Image) yieldTopics(yield func(Record) bool) bool {
	for t := range img.AllTopics() {
		if !yield(&TopicRecord{Name: t.Name, ID: t.ID}) {
			return false
		}
		for i, p := range t.Partitions {
			if !yield(&PartitionRecord{TopicID: t.ID, Index: int32(i), State: *p}) {
				return false
			}
		}
		if !t.yieldErased(yield) || !t.yieldQueuedMoves(yield) {
			return false
		}
	}
	return true
}

func (img *Image) yieldConfigs(yield func(Record) bool) bool {
	for res, kv := range img.Configs() {
		for _, k := range lists.SortedKeys(kv) {
			v := kv[k]
			if !yield(&ConfigRecord{Resource: res, Key: k, Value: &v}) {
				return false
			}
		}
	}
	return true
}
