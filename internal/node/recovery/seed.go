package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/tier/continuity"
	"github.com/kbroker/kbroker/protocol/private"
)

// Lost changes have given out numbers that the metadata do not show. The recovered cluster skips far more than that (recovery.R4).
const (
	// counterGap is added to producer ids, incarnation numbers and broker epochs.
	counterGap = 1 << 32
	// maxPartitions bounds the partition number of a log that a topic is made for, which takes memory for all below it.
	maxPartitions = 1 << 20
)

// SeedOptions are the inputs of Seed.
type SeedOptions struct {
	// Old is the newest image that has survived. It may be empty. OldClusterID is its cluster in either case.
	Old          *metadata.Image
	OldClusterID string
	// Reports are those of the nodes that take part.
	Reports []*private.RecoveryRequest
	// Founder is the only voter of a dynamic quorum, and nil for a static one.
	Founder *metadata.Controller
	// MinInSyncReplicas is the configured value, which is stored if Old is empty.
	MinInSyncReplicas string
	Now               time.Time
}

// Outcome is what an operator should know about a recovered cluster. Its lists name partitions.
type Outcome struct {
	// Adopted were missing in the metadata, and were made from the logs on the brokers.
	Adopted []model.TopicPartition
	// Lost have no replica on a reporting broker. OutOfSync have only replicas that were not in sync.
	Lost, OutOfSync []model.TopicPartition
}

// heldLog is a log and the broker that holds it.
type heldLog struct {
	broker int32
	private.RecoveryLog
}

// seeder builds the first image.
type seeder struct {
	SeedOptions
	Outcome
	// logs holds the reported logs by topic and partition.
	logs map[model.UUID]map[int32][]heldLog
	// adopted are the topics that the old image lacks, by name. They replace an older topic of that name.
	adopted map[string]heldLog
	// floor is above every number that the old cluster can have given out.
	floor int64
}

// Seed returns the first image of a recovered cluster. No broker has an address in it (recovery.R3) and no partition a leader. A partition
// waits for its reported replicas and then elects the longest log, as after a crash of all its brokers.
func Seed(o SeedOptions) (*metadata.Image, Outcome, error) {
	s := &seeder{SeedOptions: o, logs: map[model.UUID]map[int32][]heldLog{}, adopted: map[string]heldLog{}}
	if o.Old.ClusterID() == "" {
		s.Old = metadata.Empty()
	}
	// The clock stands in for counters that are lost altogether. It outruns them, also those of an earlier recovery.
	s.floor = max(o.Now.UnixMicro(), max(s.Old.NextProducerID(), s.Old.NextIncarnation(), s.Old.NextBrokerEpoch())+counterGap)
	s.index()
	b, err := kraft.Rebuild(s.Old, s.carryOver, slices.Concat(s.clusterRecords(), s.brokerRecords(), s.adoptedRecords(), s.tierRecords(),
		s.storeRecords(), s.untrackedRecords())...)
	if err != nil {
		return nil, Outcome{}, fmt.Errorf("make the metadata of the recovered cluster: %w", err)
	}
	b.SetPosition(metadata.RecoveredOffset(s.Old.Offset()), max(1, s.Old.Epoch())+1)
	img, _ := b.Build()
	if img, _, err = img.Apply(img.Migration()); err != nil {
		return nil, Outcome{}, fmt.Errorf("migrate the metadata of the recovered cluster: %w", err)
	}
	lists.SortFunc(s.Lost, model.TopicPartition.Compare)
	return img, s.Outcome, nil
}

// isNewer reports whether a log was created after the last change in the old image. An older log that the image lacks was deleted.
func (s *seeder) isNewer(l heldLog) bool {
	return l.Incarnation >= s.Old.NextIncarnation() || s.Old.ClusterID() == "" // mutant: recover-listed-logs
}

func (s *seeder) index() {
	for _, r := range s.Reports {
		for _, reported := range r.Logs {
			l := heldLog{r.From.NodeID, reported}
			if l.TopicID.IsReserved() || l.Partition < 0 || l.Partition >= maxPartitions || model.CheckTopicName(l.Topic) != nil {
				continue
			}
			if s.logs[l.TopicID] == nil {
				s.logs[l.TopicID] = map[int32][]heldLog{}
			}
			s.logs[l.TopicID][l.Partition] = append(s.logs[l.TopicID][l.Partition], l)
			if known, ok := s.adopted[l.Topic]; s.Old.TopicByID(l.TopicID) == nil && s.isNewer(l) && (!ok || l.Incarnation > known.Incarnation) {
				s.adopted[l.Topic] = l
			}
		}
	}
}

func (s *seeder) isReplaced(name string) bool {
	_, ok := s.adopted[name]
	return ok
}

// unlessReplaced returns a record about a topic of the old image, or nil if a newer topic has taken that name.
func (s *seeder) unlessReplaced(topic model.UUID, r metadata.Record) metadata.Record {
	if s.isReplaced(s.Old.TopicByID(topic).Name) {
		return nil
	}
	return r
}

// carryOver returns what becomes of a record of the old image, or nil.
func (s *seeder) carryOver(record metadata.Record) metadata.Record {
	switch r := record.(type) {
	case *metadata.ClusterRecord, *metadata.HistoryRecord, *metadata.ControllerRecord, *metadata.BrokerAwayRecord,
		*metadata.UntrackedRecord, *metadata.TierStoreRecord, *metadata.TierAccessRecord, *metadata.TierRunsRecord, *metadata.TierMarksRecord:
		return nil
	case *metadata.RegisterBrokerRecord:
		r.Listeners, r.Fenced, r.InControlledShutdown = nil, true, false // mutant: recover-old-addresses
	case *metadata.TopicRecord:
		if s.isReplaced(r.Name) {
			return nil
		}
	case *metadata.ConfigRecord:
		if r.Resource.Type == metadata.ResourceTopic && s.isReplaced(r.Resource.Name) {
			return nil
		}
	case *metadata.ReaderNoteRecord:
		return s.carryReaderNote(r)
	case *metadata.RemovalRecord:
		return s.carryRemoval(r)
	case *metadata.TopicTierRecord:
		return s.unlessReplaced(r.TopicID, r)
	case *metadata.MirrorRecord: // A copy of a cluster must not load the source unasked, and a promotion may have been lost.
		r.Paused = true
	case *metadata.TopicMirrorRecord:
		if s.isReplaced(s.Old.TopicByID(r.TopicID).Name) {
			return nil
		}
		if m := &r.Mirror; m.State == metadata.MirrorFollowing {
			m.State, m.Reason, m.Detail = metadata.MirrorStopped, metadata.StopPaused, "the cluster was recovered"
		}
	case *metadata.PartitionMirrorRecord:
		return s.unlessReplaced(r.ID.Topic, r)
	case *metadata.EraseRecord:
		return s.unlessReplaced(r.ID.Topic, r)
	case *metadata.DropErasedRecord:
		return s.unlessReplaced(r.ID.Topic, r)
	case *metadata.QueuedMoveRecord: // It may have been cancelled since, and its brokers may be lost.
		return nil
	case *metadata.TierDeletionRecord:
		if r.Deletion.Phase == metadata.TierKept { // the topic may have been restored since
			return nil
		}
	case *metadata.PartitionRecord:
		t := s.Old.TopicByID(r.TopicID)
		if s.isReplaced(t.Name) {
			return nil
		}
		r.State = s.partition(model.TopicPartition{Topic: t.Name, Partition: r.Index}, r.State, s.logs[t.ID][r.Index])
	}
	return record
}

// partition returns the first state of a partition that the old image knows.
func (s *seeder) partition(tp model.TopicPartition, p metadata.Partition, logs []heldLog) metadata.Partition {
	inSync := slices.Concat(p.ISR, p.ELR)
	if len(inSync) == 0 {
		inSync = p.LastKnownELR
	}
	order := slices.Concat([]int32{p.Leader}, inSync, p.LastKnownELR)
	if p.FormerISR != nil {
		order = append(order, p.FormerISR.Replicas...)
	}
	// A new copy of a compacted log can lack keys of any age, so only an operator may let it lead without the others.
	before := p
	compacted := strings.Contains(s.Old.Config(metadata.ResourceTopic, tp.Topic)["cleanup.policy"], "compact")
	hasOldKeys := func(id int32) bool { return !compacted || !s.Old.IsNewCopy(&before, id) }
	survivors := s.place(&p, logs)
	switch {
	case !slices.ContainsFunc(survivors, hasOldKeys):
		s.Lost = append(s.Lost, tp)
		survivors = inSync // their brokers may still come
	case !slices.ContainsFunc(survivors, func(id int32) bool { return slices.Contains(inSync, id) }):
		s.OutOfSync = append(s.OutOfSync, tp)
	}
	return awaitElection(p, inOrder(survivors, order))
}

// inOrder returns the brokers without repetitions: first those that order lists, as it does, then the others.
func inOrder(brokers, order []int32) (sorted []int32) {
	for _, id := range slices.Concat(order, brokers) {
		if slices.Contains(brokers, id) && !slices.Contains(sorted, id) {
			sorted = append(sorted, id)
		}
	}
	return sorted
}

// place makes the logs replicas of a partition, except outdated ones, and returns their brokers (recovery.R5).
func (s *seeder) place(p *metadata.Partition, logs []heldLog) (survivors []int32) {
	var placed []heldLog
	p.Replicas, p.Directories, p.Incarnations = slices.Clone(p.Replicas), slices.Clone(p.Directories), slices.Clone(p.Incarnations)
	for _, l := range logs {
		i := slices.Index(p.Replicas, l.broker)
		switch {
		case i < 0 && s.isNewer(l):
			i = len(p.Replicas)
			p.Replicas, p.Directories, p.Incarnations = append(p.Replicas, l.broker), append(p.Directories, l.Directory), append(p.Incarnations, 1)
		case i < 0 || l.Incarnation != 0 && l.Incarnation < p.Incarnations[i]:
			continue
		case l.Incarnation == 0 && s.Old.MayHaveReplacedLog(p, l.broker): // Without its checkpoint, it may be the log that was replaced.
			continue
		}
		p.Directories[i], p.Incarnations[i] = l.Directory, max(p.Incarnations[i], l.Incarnation)
		survivors, placed = append(survivors, l.broker), append(placed, l)
	}
	s.recordCompaction(p, placed)
	return survivors
}

// awaitElection takes a partition's leader away, and makes it wait for the candidates, the most recently in sync first.
func awaitElection(p metadata.Partition, candidates []int32) metadata.Partition {
	p.Leader, p.ISR, p.ELR, p.Recovering = model.NoLeader, nil, nil, false
	p.LastKnownELR, p.FormerISR = candidates, nil
	p.LeaderEpoch, p.PartitionEpoch = p.LeaderEpoch+continuity.EpochGap, p.PartitionEpoch+continuity.EpochGap // mutant: recover-old-epochs
	return p
}

// adoptedRecords creates the topics and partitions that only the logs show.
func (s *seeder) adoptedRecords() (records []metadata.Record) {
	for t := range s.Old.AllTopics() {
		if !s.isReplaced(t.Name) {
			records = append(records, s.addPartitions(t.Name, t.ID, int32(len(t.Partitions)))...)
		}
	}
	for _, name := range lists.SortedKeys(s.adopted) {
		id := s.adopted[name].TopicID
		// The topic's configuration is lost, and a default must not delete its records.
		records = append(append(records, &metadata.TopicRecord{Name: name, ID: id}), metadata.UnlimitedRetention(name)...)
		if name == model.GroupMetadataTopic || name == model.TransactionStateTopic {
			resource := metadata.ConfigResource{Type: metadata.ResourceTopic, Name: name}
			records = append(records, &metadata.ConfigRecord{Resource: resource, Key: "cleanup.policy", Value: new("compact")})
		}
		records = append(records, s.addPartitions(name, id, 0)...)
	}
	return records
}

// addPartitions creates the partitions of a topic from first up to the last one that has a newer log.
func (s *seeder) addPartitions(name string, id model.UUID, first int32) (records []metadata.Record) {
	last := int32(-1)
	for index, logs := range s.logs[id] {
		if slices.ContainsFunc(logs, s.isNewer) {
			last = max(last, index)
		}
	}
	for index := first; index <= last; index++ {
		var p metadata.Partition
		tp := model.TopicPartition{Topic: name, Partition: index}
		survivors := inOrder(s.place(&p, s.logs[id][index]), nil)
		if len(survivors) > 0 {
			s.Adopted = append(s.Adopted, tp)
		} else { // it stays offline until an operator gives up its records
			s.Lost = append(s.Lost, tp)
			p.Replicas, p.Directories, p.Incarnations = []int32{s.logs[id][last][0].broker}, []model.UUID{model.MissingDirectory}, []int64{1}
		}
		records = append(records, &metadata.PartitionRecord{TopicID: id, Index: index, State: awaitElection(p, survivors)})
	}
	return records
}

// clusterRecords gives the cluster its new identity, its quorum, and the features that the recovery relies on.
func (s *seeder) clusterRecords() []metadata.Record {
	records := []metadata.Record{
		&metadata.ClusterRecord{ClusterID: model.NewUUID().String()},
		&metadata.HistoryRecord{
			ID: model.NewUUID(), Ancestors: slices.Concat([]string{s.OldClusterID}, s.Old.History().Ancestors),
			SourceOffset: s.Old.Offset(), SourceEpoch: s.Old.Epoch(), FirstBrokerEpoch: s.floor + 1,
		},
		&metadata.ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, Next: s.floor},
	}
	if s.Old.ClusterID() == "" {
		for _, f := range metadata.SupportedFeatures() {
			records = append(records, &metadata.FeatureRecord{Name: f.Name, Level: f.Initial})
		}
		cluster := metadata.ConfigResource{Type: metadata.ResourceBroker}
		records = append(records, &metadata.ConfigRecord{Resource: cluster, Key: "min.insync.replicas", Value: new(cmp.Or(s.MinInSyncReplicas, "1"))})
		// The nodes that join may be of the last release.
		records = append(records, &metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: metadata.OldestServedLevel})
	}
	records = append(records, s.Old.SkipLostSchemaIDs(s.Now))
	if s.Founder == nil {
		return append(records, &metadata.FeatureRecord{Name: metadata.FeatureKRaftVersion})
	}
	return append(records, &metadata.FeatureRecord{Name: metadata.FeatureKRaftVersion, Level: 1}, &metadata.ControllerRecord{Controller: *s.Founder})
}

// brokerRecords registers the reporting brokers that the old image lacks, and then raises the counters. The controller would give
// up the replicas of a broker that is not registered.
func (s *seeder) brokerRecords() (records []metadata.Record) {
	epoch := s.Old.NextBrokerEpoch()
	for _, r := range s.Reports {
		if len(r.Directories) > 0 && s.Old.Broker(r.From.NodeID) == nil {
			records = append(records, &metadata.RegisterBrokerRecord{
				ID: r.From.NodeID, Epoch: epoch, Incarnation: r.From.Process, Features: metadata.SupportedRanges(), Fenced: true,
			})
			epoch++
		}
	}
	return append(records, &metadata.CountersRecord{LastIncarnation: s.floor, LastBrokerEpoch: s.floor})
}
