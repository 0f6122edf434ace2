package broker

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction"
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
		o.Dial = func(id int32) compaction.Peer { return b.o.Peers.Peer(id) }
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
func (b *Broker) CompactionProblems() []model.Problem { return b.compactor.Problems() }

// DescribeCompaction implements DataPlane.
func (b *Broker) DescribeCompaction(topics []model.UUID) []private.CompactionState {
	return b.compactor.States(topics)
}
