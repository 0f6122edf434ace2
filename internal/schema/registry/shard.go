package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/schema/state"
)

// shard is the end of _schemas on its leader. The runtime fences its appends, waits for their commit and confirms the leadership.
// The follower holds the schemas, so the shard replays nothing.
type shard struct {
	log coordinator.Log
	// inherited is the log end when this broker began to lead. An earlier leader may have answered anything below it.
	inherited int64
}

func (*shard) Replay(coordinator.Position, coordinator.Record) error { return nil }
func (*shard) Check(coordinator.Record) error                        { return nil } // state.S6
func (*shard) ReplayMarker(coordinator.Position, bool)               {}
func (*shard) Unloaded()                                             {}

func (s *shard) Loaded(time.Time) coordinator.Result {
	_, _, s.inherited, _ = s.log.Bounds(schemasPartition) // without a log every operation fails
	return coordinator.Result{}
}

// tailOfLog is a log that begins at its end, so that the shard is loaded at once.
type tailOfLog struct{ coordinator.Log }

func (l tailOfLog) Bounds(tp model.TopicPartition) (logStart, highWatermark, logEnd int64, err error) {
	_, highWatermark, logEnd, err = l.Log.Bounds(tp)
	return logEnd, highWatermark, logEnd, err
}

// lead tells the runtime of the epoch in which this broker leads, and returns it.
func (r *Registry) lead(ctx context.Context) (*Leader, error) {
	t := r.o.Applied().Topic(model.SchemasTopic)
	if t == nil || len(t.Partitions) == 0 || t.Partitions[0].Leader != r.o.NodeID {
		return nil, fmt.Errorf("broker %d does not lead %s: %w", r.o.NodeID, model.SchemasTopic, kerr.NotCoordinator)
	}
	now := Leader{TopicID: t.ID, ID: r.o.NodeID, Epoch: t.Partitions[0].LeaderEpoch}
	if err := r.checkLogLeads(ctx, now.Epoch); err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.o.Applied().Topic(model.SchemasTopic) != t {
		return nil, errNewLeader
	}
	if r.mu.elected == nil || now != *r.mu.elected {
		r.rt.Resigned(0, model.NoEpoch) // the topic may be a new one, whose epochs begin again
		r.rt.Elected(0, now.Epoch)
		r.mu.elected = &now
	}
	return r.mu.elected, nil
}

// checkLogLeads returns an error until the log serves in an epoch. The metadata name a leader before it has fitted its log to the
// tier, which may shorten the log. A shard that was loaded earlier would wait for an end that no longer exists.
func (r *Registry) checkLogLeads(ctx context.Context, epoch int32) error {
	done := make(chan error, 1)
	r.o.Log.OnCommitted(schemasPartition, epoch, 0, func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// forget makes lead repeat an election that the runtime has given up. That happens without a new epoch if the log has refused it.
func (r *Registry) forget(election *Leader) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.elected == election {
		r.mu.elected = nil
	}
}

// leaderPositions returns a position that includes every answered change, and the end of the log.
func (r *Registry) leaderPositions(ctx context.Context) (answered, end position, err error) {
	leader, err := r.lead(ctx)
	if err != nil {
		return answered, end, err
	}
	both, err := coordinator.Write(ctx, r.rt, 0, func(s *shard, _ time.Time) (coordinator.Result, [2]position, error) {
		_, committed, end, err := s.log.Bounds(schemasPartition)
		epoch := r.rt.LeaderEpoch(0)
		return coordinator.ReadOnly(), [2]position{{leader.TopicID, epoch, max(committed, s.inherited)}, {leader.TopicID, epoch, end}}, err
	})
	if errors.Is(err, kerr.NotCoordinator) {
		r.forget(leader)
	}
	return both[0], both[1], err
}

var errLogMoved = fmt.Errorf("%s has got other records meanwhile", model.SchemasTopic)

// appendAt appends records if the log ends at a position, and returns once they are committed. The error is
// state.OutcomeUnknown if any may be in the log.
func (r *Registry) appendAt(ctx context.Context, end position, records []state.Record) error {
	batch := make([]coordinator.Record, len(records))
	limit := r.o.Log.MaxBatchBytes(schemasPartition)
	for i, record := range records {
		batch[i] = coordinator.Record(record)
		if size := len(record.Key) + len(record.Value) + recordOverhead; limit > 0 && size > limit {
			return state.Errorf(state.TooLarge, "The record has about %d bytes, and topic %s accepts %d. Raise its max.message.bytes.",
				size, model.SchemasTopic, limit)
		}
	}
	// The runtime reports the outcome after its commit timeout at the latest. Not to wait for it would make it unknown.
	written, done := false, make(chan error, 1)
	r.rt.Submit(0, func(s *shard, _ time.Time) coordinator.Result {
		_, _, now, err := s.log.Bounds(schemasPartition)
		if err != nil || ctx.Err() != nil || now != end.offset || r.rt.LeaderEpoch(0) != end.epoch {
			return coordinator.Result{SkipLeaderCheck: true}
		}
		written = true
		return coordinator.Result{Records: batch, Split: true, SkipReplay: true}
	}, func(err error) { done <- err })
	var err error
	select {
	case err = <-done:
	case <-time.After(changeTimeout):
		return errUnknown(errors.New("the disk of the leader does not answer"))
	}
	switch {
	case !written && err == nil:
		return errLogMoved
	case !written || err == nil:
		return err
	case errors.Is(err, kerr.NotEnoughReplicas) && coordinator.FitsOneBatch(batch, limit):
		return fmt.Errorf("%s has too few in-sync replicas", model.SchemasTopic) // the log checks that before it appends
	}
	return errUnknown(err)
}

// recordOverhead is more than the headers of a batch with one record.
const recordOverhead = 128

func errUnknown(cause error) error {
	return state.Errorf(state.OutcomeUnknown, "The change may or may not take effect: %v.", cause)
}
