package broker

import (
	"slices"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
)

// expectsLogEndQueries reports whether a change makes the controller ask this broker for log ends. The queries come with the
// response to a heartbeat.
func (b *Broker) expectsLogEndQueries(d *metadata.Delta) bool {
	if !d.New.Policy().PrivateMessages {
		return false
	}
	for i := range d.Topics {
		t := &d.Topics[i]
		needed := func(p int32) bool { return t.New.Partitions[p].NeedsLogEnd(b.o.NodeID) }
		if t.New != nil && slices.ContainsFunc(t.Partitions, needed) {
			return true
		}
	}
	return false
}

// logEnd answers a query of the controller. It gives no answer before the replica has the role that the query is about: until
// then the log may still grow or be truncated.
func (b *Broker) logEnd(q private.LogEndQuery) (end private.LogEnd, ok bool) {
	r, err := b.lookup(TopicRef{ID: q.Topic}, q.Partition)
	if err != nil {
		return end, false
	}
	r.role.RLock()
	defer r.role.RUnlock()
	state := r.partitionState()
	if r.role.is(retired) || r.log() == nil || state == unassigned || state.PartitionEpoch < q.PartitionEpoch {
		return end, false
	}
	o := r.log().Offsets()
	_, inDoubt := r.stored.EndInDoubt()
	return private.LogEnd{
		Topic: q.Topic, Partition: q.Partition, LeaderEpoch: state.LeaderEpoch, PartitionEpoch: state.PartitionEpoch,
		Incarnation: r.stored.Incarnation(), Offset: o.LogEnd, HighWatermark: o.HighWatermark, Epochs: lastEpochs(r.log(), o),
		InDoubt: inDoubt, Unfinished: r.log().GapsBelow() > o.LogEnd,
	}, true
}

// lastEpochs returns the leader epochs of a log's last records, the newest first. An epoch without records is left out.
func lastEpochs(log *partition.Partition, o partition.Offsets) (epochs []private.EpochStart) {
	for end := o.LogEnd; end > o.LogStart && len(epochs) < private.MaxLogEndEpochs; {
		epoch := log.EpochAt(end - 1)
		if epoch < 0 {
			break
		}
		_, start := log.EpochEnd(epoch - 1)
		end = max(start, o.LogStart)
		epochs = append(epochs, private.EpochStart{Epoch: epoch, Offset: end})
	}
	return epochs
}
