package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction"
	"github.com/kbroker/kbroker/internal/broker/compaction/exchange"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func (b *Broker) newCompactor() *compaction.Compactor {
	o := compaction.Options{NodeID: b.o.NodeID, BrokerEpoch: b.Epoch, Config: b.Config, Logger: b.log.Named("cleaner"), Loops: &b.loops, Image: b.newest.Load,
		Background: b.background, Applied: b.Image, Controller: b.o.Controller, AskGroups: b.o.AskGroups, ClockTrusted: b.ClockTrusted}
	o.Record = b.reportLog
	o.Lookup = func(topic model.UUID, partition int32) (*compaction.Replica, error) {
		r, err := b.lookup(TopicRef{ID: topic}, partition)
		if err != nil {
			return nil, err
		}
		return r.compaction, nil
	}
	o.Replicas = func(yield func(*compaction.Replica) bool) {
		for r := range b.replicas {
			if r.compaction != nil && !yield(r.compaction) {
				return
			}
		}
	}
	if b.o.Peers != nil {
		o.Dial = func(id int32) exchange.Peer { return b.o.Peers.Peer(id) }
	}
	return compaction.New(o)
}

// ExchangeOffsets implements DataPlane.
func (b *Broker) ExchangeOffsets(req *private.OffsetExchangeRequest) *private.OffsetExchangeResponse {
	return b.compactor.ExchangeOffsets(req)
}

// GroupsMoved reports partitions in which a group that held tombstones has moved or is gone.
func (b *Broker) GroupsMoved(ids []model.PartitionID) { b.compactor.GroupsMoved(ids) }

// CompactionProblems names the replicas that cannot be compacted.
func (b *Broker) CompactionProblems() []model.Problem { return b.compactor.Status().Problems() }

// TombstoneProblems names the brokers for which the removal of tombstones has long waited.
func (b *Broker) TombstoneProblems() []model.Problem { return b.compactor.Status().BlockedProblems() }

// DescribeCompaction implements DataPlane.
func (b *Broker) DescribeCompaction(topics []model.UUID) []private.CompactionState {
	return b.compactor.States(topics)
}

// Compact has some replicas of a topic compacted now, and returns how far each is.
func (b *Broker) Compact(t *metadata.Topic, targets []private.CompactTarget) ([]private.CompactProgress, error) {
	switch cfg, err := b.Config().StoredTopic(b.Image().Config(metadata.ResourceTopic, t.Name)); {
	case err != nil:
		return nil, err
	case !cfg.CleanupCompact:
		return nil, kerr.PolicyViolation
	case len(targets) > len(t.Partitions):
		return nil, kerr.InvalidRequest
	}
	replicas := make([]private.CompactProgress, len(targets))
	for i, target := range targets {
		if r, err := b.lookup(TopicRef{ID: t.ID}, target.Partition); err != nil {
			replicas[i].WaitsFor = "its log to come online; if that lasts, see kbroker health"
		} else {
			replicas[i] = r.compaction.Request(target)
		}
	}
	return replicas, nil
}
