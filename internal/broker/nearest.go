package broker

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/replication"
	"github.com/kbroker/kbroker/replication/isr"
)

// preferredReadReplica returns the broker that a consumer should read from (KIP-392), or model.NoLeader for this one. As with Kafka's
// RackAwareReplicaSelector, the leader wins if it is in the consumer's rack. Otherwise the choice is the most advanced in-sync follower in
// that rack that has the offset. A demoted broker is left out, because clients may be unable to reach it.
func (r *hosted) preferredReadReplica(req *FetchRequest, offset int64) int32 {
	if req.Rack == "" || req.ReplicaID >= 0 || r.b.Config().Replication.Selector != config.RackAwareSelector {
		return model.NoLeader
	}
	img := r.b.newest.Load()
	inRack := func(id int32) bool {
		b := img.Broker(id)
		if b == nil || b.Fenced || b.Demoted || b.Rack != req.Rack {
			return false
		}
		_, reachable := b.Listener(req.Listener)
		return reachable
	}
	if inRack(r.b.o.NodeID) {
		return model.NoLeader
	}
	best := isr.Follower{ID: model.NoLeader}
	r.EachFollower(time.Now(), func(f isr.Follower) {
		holds := f.InSync && f.LogStart >= 0 && f.LogStart <= offset && offset <= f.LogEnd
		if holds && inRack(f.ID) && (best.ID < 0 || further(f, best)) {
			best = f
		}
	})
	return best.ID
}

// further compares followers as Kafka does: by log end, then by when they were caught up, then by id.
func further(f, than isr.Follower) bool {
	switch {
	case f.LogEnd != than.LogEnd:
		return f.LogEnd > than.LogEnd
	case f.Behind != than.Behind:
		return f.Behind < than.Behind
	}
	return f.ID > than.ID
}

// checkCopiedUpTo sends a consumer to the leader if it is ahead of a replica that is still catching up. That happens when a broker gets
// a new, empty replica of a partition that it has served before. OFFSET_OUT_OF_RANGE would make a client without leader epochs, such as
// aiokafka, reset its position, and so repeat or skip records.
func checkCopiedUpTo(r *hosted, offset int64) error {
	if r.Leads() || offset <= r.Log().LogEndOffset() || slices.Contains(r.State().ISR, r.b.o.NodeID) {
		return nil
	}
	return fmt.Errorf("the replica of %s on this broker has not reached offset %d yet: %w", r.Name, offset, kerr.NotLeaderForPartition)
}

// sendBackToLeader redirects a consumer that the leader has sent here, if this follower has left the ISR and has nothing more for it. The
// consumer would otherwise hear "no new records" until it asks the leader again, five minutes or more later. An error would not do:
// franz-go stays with a follower after NOT_LEADER_OR_FOLLOWER unless the leader epoch has changed.
func (op *fetchOp) sendBackToLeader(r *hosted, res *FetchedPartition) {
	if op.req.Rack == "" || op.req.ReplicaID >= 0 || op.req.ReplicaID == debugConsumer || res.Err != nil || res.Read.Len() > 0 {
		return
	}
	if !r.Leads() && !slices.Contains(r.State().ISR, r.b.o.NodeID) {
		res.PreferredReadReplica, _ = r.CurrentLeader()
	}
}

// redirectStrayConsumer adds the leader as the preferred replica to NOT_LEADER_OR_FOLLOWER, if the consumer knows the current leader
// epoch and still comes to a broker without a replica. That frees librdkafka from a race: when the follower that it reads becomes the
// leader, it can go back to the former leader and believe that it is at the new one. No error or metadata moves it from there.
// A consumer with an older epoch gets only the error, because librdkafka and franz-go ignore an error beside a preferred replica.
func (op *fetchOp) redirectStrayConsumer(p *FetchPartition, res *FetchedPartition) {
	if op.req.Rack != "" && op.req.ReplicaID < 0 && p.CurrentLeaderEpoch == res.LeaderEpoch {
		res.PreferredReadReplica = res.LeaderID
	}
}

// consumerMemory is how long a follower expects a consumer to come back after a fetch.
const consumerMemory = 30 * time.Second

// noteConsumer records that a consumer reads this replica. A leader need not, because a change of its role makes every fetch read again.
func (r *hosted) noteConsumer() {
	if !r.Leads() {
		r.consumedUntil.Store(int64(time.Since(r.b.shared.ISR.Base) + consumerMemory))
	}
}

// HasConsumers implements replication.ReadReplica. The session of a quiet partition does not read it, but stays on its list.
func (r *hosted) HasConsumers() bool {
	until := time.Duration(r.consumedUntil.Load())
	if until == 0 {
		return false
	}
	return r.HasWaitingConsumer() || time.Since(r.b.shared.ISR.Base) < until
}

var _ replication.ReadReplica = (*hosted)(nil)
