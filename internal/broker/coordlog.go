package broker

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/leadercheck"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/partition"
)

// CoordinatorLog is the broker as the coordinators see it: partitions to append to, to wait for and to replay.
// Safe for concurrent use.
type CoordinatorLog struct{ b *Broker }

// CoordinatorLog returns the view of the broker for coordinators.
func (b *Broker) CoordinatorLog() CoordinatorLog { return CoordinatorLog{b} }

func (c CoordinatorLog) leader(tp model.TopicPartition, leaderEpoch int32) (*hosted, error) {
	r, err := c.b.lookup(TopicRef{Name: tp.Topic}, tp.Partition)
	if err != nil {
		return nil, err
	}
	return r, r.CheckLeaderEpoch(leaderEpoch, true)
}

// SetOwner registers the coordinator of a topic. It checks what clients produce to the topic and reloads afterwards.
func (c CoordinatorLog) SetOwner(topic string, o coordinator.Owner) { c.b.owners.Store(topic, o) }

// Append appends one batch as the leader of the given epoch and returns its last offset. It does not wait for followers,
// but is refused when fewer than min.insync.replicas are in sync, like any append whose writer asks for all.
func (c CoordinatorLog) Append(_ context.Context, tp model.TopicPartition, leaderEpoch int32, batch []byte) (int64, error) {
	r, err := c.leader(tp, leaderEpoch)
	if err != nil {
		return model.NoOffset, err
	}
	res, err := r.appendAsLeader(batch, -1, partition.AppendOptions{Origin: partition.Coordinator}, nil)
	if err != nil {
		return model.NoOffset, err
	}
	if res.SyncDue {
		r.RequestSync()
	}
	return res.LastOffset, nil
}

// AppendMarker appends the control batch that ends a producer's transaction and returns its offset.
func (c CoordinatorLog) AppendMarker(_ context.Context, tp model.TopicPartition, leaderEpoch int32, m model.Marker) (int64, error) {
	r, err := c.leader(tp, leaderEpoch)
	if err != nil {
		return model.NoOffset, err
	}
	res, err := r.AppendMarker(m)
	if err != nil {
		return model.NoOffset, err
	}
	return res.LastOffset, nil
}

// MaxBatchBytes is the largest batch that Append takes for the partition; 0 when it is not hosted here.
func (c CoordinatorLog) MaxBatchBytes(tp model.TopicPartition) int {
	r, err := c.b.lookup(TopicRef{Name: tp.Topic}, tp.Partition)
	if err != nil {
		return 0
	}
	return int(r.Log().Config().MaxMessageBytes)
}

// OnCommitted calls fn once: with nil when everything below upTo is committed, with an error when this broker stops
// leading the partition in that epoch first.
func (c CoordinatorLog) OnCommitted(tp model.TopicPartition, leaderEpoch int32, upTo int64, fn func(error)) {
	r, err := c.leader(tp, leaderEpoch)
	if err != nil {
		fn(err)
		return
	}
	r.OnCommitted(leaderEpoch, upTo, fn)
}

// ConfirmLeader calls fn once, with nil if no other broker has begun to lead the partition in a later epoch.
func (c CoordinatorLog) ConfirmLeader(tp model.TopicPartition, leaderEpoch int32, fn func(error)) {
	c.b.leaderCheck.Confirm(c.b.newest.Load(), tp, leaderEpoch, fn)
}

// CheckStale implements coordinator.Log.
func (c CoordinatorLog) CheckStale(tp model.TopicPartition) error {
	if p := c.b.Image().Partition(tp); p != nil {
		return c.b.o.Staleness.CheckCoordinator(tp.Topic, p)
	}
	return nil
}

func (b *Broker) newLeaderCheck() *leadercheck.Checker {
	return leadercheck.New(leadercheck.Options{
		NodeID: b.o.NodeID, BrokerEpoch: b.Epoch, Logger: b.log, Scheduler: b.o.Scheduler,
		Peer: func(id int32) leadercheck.Peer { return b.o.Peers.Peer(id) },
		Controller: func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
			return b.o.Controller.Forward(ctx, req)
		},
	})
}

// Read returns whole batches from the one that holds offset from on, committed or not, and the offset to go on from. No batches mean
// that the end is reached. The batches are verified. A hole is an error until it is repaired, because the records behind it would give
// the coordinator a wrong state.
func (c CoordinatorLog) Read(ctx context.Context, tp model.TopicPartition, from int64, maxBytes int) ([]byte, int64, error) {
	r, err := c.b.lookup(TopicRef{Name: tp.Topic}, tp.Partition)
	if err != nil {
		return nil, from, err
	}
	log := r.Log()
	if from >= log.LogStartOffset() && from < r.tier.DiskFrom() { // the schema registry's topic may be tiered
		return r.readColdBatches(ctx, from, maxBytes)
	}
	for at, end := from, log.LogEndOffset(); at != end; {
		var batches []byte
		if batches, at, err = log.ReadVerified(at, end, maxBytes); err != nil {
			r.Stored.HandleError(err)
			return nil, from, fmt.Errorf("load %s: %w", tp, r.damage.ReadError(err))
		}
		if len(batches) > 0 {
			return batches, at, nil
		}
	}
	return nil, from, nil
}

// Bounds returns the log start, the high watermark and the log end.
func (c CoordinatorLog) Bounds(tp model.TopicPartition) (logStart, highWatermark, logEnd int64, err error) {
	r, err := c.b.lookup(TopicRef{Name: tp.Topic}, tp.Partition)
	if err != nil {
		return 0, 0, 0, err
	}
	o := r.Log().Offsets()
	return o.LogStart, o.HighWatermark, o.LogEnd, nil
}

// DescribeProducers lists the producers of a partition as this broker's replica knows them, leader or not.
func (b *Broker) DescribeProducers(tp model.TopicPartition) ([]partition.ProducerState, error) {
	r, err := b.lookup(TopicRef{Name: tp.Topic}, tp.Partition)
	if err != nil {
		return nil, err
	}
	return r.Log().DescribeProducers(), nil
}

// DescribeLeadersProducer returns what a leader knows of one producer. It fails until the leader takes writes, because the comparison
// with the tier may still fence the producer.
func (b *Broker) DescribeLeadersProducer(tp model.TopicPartition, id int64) ([]partition.ProducerState, error) {
	r, err := b.lookup(TopicRef{Name: tp.Topic}, tp.Partition)
	if err != nil {
		return nil, err
	}
	var states []partition.ProducerState
	err = r.IfAdmitted(replica.Producer, model.NoEpoch, func() error {
		if state, known := r.Log().DescribeProducer(id); known {
			if t := r.tier.Partition(); t != nil {
				t.FenceIfDecided(&state)
			}
			states = append(states, state)
		}
		return nil
	})
	if errors.As(err, new(*replica.MirroredError)) { // A mirrored partition has no producers.
		return nil, nil
	}
	return states, err
}
