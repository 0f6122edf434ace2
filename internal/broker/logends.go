package broker

import (
	"slices"

	"github.com/kbroker/kbroker/internal/broker/replica"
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
	r.Hold(func(role replica.Role) {
		state := r.State()
		if role.Kind == replica.Retired || r.Log() == nil || state == replica.Unassigned || state.PartitionEpoch < q.PartitionEpoch {
			return
		}
		o := r.Log().Offsets()
		_, inDoubt := r.Stored.EndInDoubt()
		end, ok = private.LogEnd{
			Topic: q.Topic, Partition: q.Partition, LeaderEpoch: state.LeaderEpoch, PartitionEpoch: state.PartitionEpoch,
			Incarnation: r.Stored.Incarnation(), Offset: o.LogEnd, HighWatermark: o.HighWatermark, Epochs: lastEpochs(r.Log(), o),
			InDoubt: inDoubt, Unfinished: r.Log().GapsBelow() > o.LogEnd,
		}, true
	})
	return end, ok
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
