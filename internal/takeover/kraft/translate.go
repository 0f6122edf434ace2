package kraft

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// translator makes the next image of a State from one batch or one snapshot.
type translator struct {
	*State
	// next is nil until a record concerns the image. Most batches hold only a NoOp.
	next *metadata.Builder
	// early has the partitions that came before one with a lower number. Kafka writes them in the order of a hash table.
	early map[model.PartitionID]*Partition
}

func (t *translator) builder() *metadata.Builder {
	if t.next == nil {
		t.next = metadata.NewBuilder(t.image)
	}
	return t.next
}

func (t *translator) emit(r metadata.Record) error { return t.builder().Apply(r) }

// current returns the image so far. It is valid until the next emit.
func (t *translator) current() *metadata.Image { return t.builder().Peek() }

func (t *translator) finish() (d *metadata.Delta, err error) {
	for id := range t.early {
		return nil, fmt.Errorf("offset %d: topic %s lacks a partition below %d: %w", t.read.EndOffset-1, id.Topic, id.Partition, metadata.ErrMismatch)
	}
	if t.next != nil {
		t.next.SetPosition(t.settled.EndOffset-1, t.settled.Epoch)
		t.image, d = t.next.Build()
	}
	return d, nil
}

func (t *translator) translate(r Record) error {
	switch r := r.(type) {
	case *FeatureLevel:
		return t.emit(&metadata.FeatureRecord{Name: r.Name, Level: r.Level})
	case *KRaftVersion:
		return t.emit(&metadata.FeatureRecord{Name: metadata.FeatureKRaftVersion, Level: r.Level})
	case *RegisterBroker:
		return t.registerBroker(r)
	case *UnregisterBroker:
		return t.emit(&metadata.UnregisterBrokerRecord{ID: r.BrokerID, Epoch: r.BrokerEpoch})
	case *FenceBroker:
		return t.emit(&metadata.BrokerChangeRecord{ID: r.BrokerID, Epoch: r.BrokerEpoch, Fenced: new(true)})
	case *UnfenceBroker:
		return t.emit(&metadata.BrokerChangeRecord{ID: r.BrokerID, Epoch: r.BrokerEpoch, Fenced: new(false)})
	case *BrokerRegistrationChange:
		return t.emit(&metadata.BrokerChangeRecord{
			ID: r.BrokerID, Epoch: r.BrokerEpoch, Fenced: flagChange(r.Fenced), InControlledShutdown: flagChange(r.InControlledShutdown),
			LogDirs: sortedIDs(r.LogDirs),
		})
	case *Topic:
		return t.emit(&metadata.TopicRecord{Name: r.Name, ID: r.TopicID})
	case *RemoveTopic:
		return t.removeTopic(r.TopicID)
	case *Partition:
		return t.addPartition(r)
	case *PartitionChange:
		return t.changePartition(r)
	case *ClearELR:
		return t.clearELR(r.TopicName)
	case *Config:
		resource := metadata.ConfigResource{Type: metadata.ResourceType(r.ResourceType), Name: r.ResourceName}
		return t.emit(&metadata.ConfigRecord{Resource: resource, Key: r.Name, Value: r.Value})
	case *ProducerIDs:
		if r.NextProducerID <= t.current().NextProducerID() {
			return nil // a snapshot may have the record before the first block
		}
		return t.emit(&metadata.ProducerIDsRecord{BrokerID: r.BrokerID, BrokerEpoch: r.BrokerEpoch, Next: r.NextProducerID})
	case *LeaderChange:
		t.electorate = convert(r.Voters, func(v VoterKey) int32 { return v.ID })
		lists.Sort(t.electorate)
	case *Voters:
		t.voters = r.Voters
	case *RegisterController:
		t.controllers[r.ControllerID] = r
	case *UnregisterController:
		delete(t.controllers, r.ControllerID)
	case *ZKMigrationState:
		t.zkMigration = r.State
	case *NoOp:
	default:
		return t.translateSecurity(r)
	}
	return nil
}

// registerBroker drops the cordoned directories, because every heartbeat repeats them.
func (t *translator) registerBroker(r *RegisterBroker) error {
	out := &metadata.RegisterBrokerRecord{
		ID: r.BrokerID, Epoch: r.BrokerEpoch, Incarnation: r.IncarnationID, LogDirs: sortedIDs(r.LogDirs),
		Listeners: convert(r.Endpoints, func(e Endpoint) metadata.Listener { return metadata.Listener(e) }),
		Features:  convert(r.Features, func(f FeatureRange) metadata.FeatureRange { return metadata.FeatureRange(f) }),
		Fenced:    r.Fenced, InControlledShutdown: r.InControlledShutdown,
	}
	if r.Rack != nil {
		out.Rack = *r.Rack
	}
	// Kafka's snapshots list both in another order than its log does (kraft.K4).
	lists.SortFunc(out.Listeners, func(a, b metadata.Listener) int { return strings.Compare(a.Name, b.Name) })
	lists.SortFunc(out.Features, func(a, b metadata.FeatureRange) int { return strings.Compare(a.Name, b.Name) })
	return t.builder().PutBroker(out)
}

func flagChange(flag int8) *bool {
	if flag == 0 {
		return nil
	}
	return new(flag > 0)
}

func compareIDs(a, b model.UUID) int { return bytes.Compare(a[:], b[:]) }

func sortedIDs(ids []model.UUID) []model.UUID {
	return lists.SortedFunc(slices.Values(ids), compareIDs)
}

// convert maps a slice. Nil stays nil.
func convert[From, To any](from []From, f func(From) To) []To {
	if from == nil {
		return nil
	}
	to := make([]To, len(from))
	for i := range from {
		to[i] = f(from[i])
	}
	return to
}
