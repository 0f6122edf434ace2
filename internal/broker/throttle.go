package broker

import (
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/throttle"
)

// Replication throttles (KIP-73) keep a reassignment from saturating the network. A topic lists its throttled replicas, as partition:broker
// or *, for the leader's side and for the follower's. A broker has one rate for each side. In-sync replicas are counted but never delayed,
// because they would drop out of the ISR.

// throttles tracks the bytes that throttled replicas send and receive.
type throttles struct {
	leader, follower throttle.Pace
	// catchUp is shared by the other replicas that are behind.
	catchUp throttle.Stream
}

// listsReplica reports whether a topic's list of throttled replicas includes one.
func listsReplica(list []string, partition, broker int32) bool {
	return len(list) > 0 && (slices.Contains(list, "*") || slices.Contains(list, fmt.Sprintf("%d:%d", partition, broker)))
}

// throttledSides says which of the lists in a topic's configuration include a replica.
type throttledSides struct {
	config           *config.Topic
	leader, follower bool
}

// throttledSides searches the lists once for each configuration, because every fetch asks for each of its partitions.
func (r *hosted) throttledSides() throttledSides {
	cfg := r.Log().Config()
	if len(cfg.LeaderThrottledReplicas)+len(cfg.FollowerThrottledReplicas) == 0 {
		return throttledSides{}
	}
	sides := r.throttled.Load()
	if sides == nil || sides.config != cfg {
		sides = &throttledSides{
			config:   cfg,
			leader:   listsReplica(cfg.LeaderThrottledReplicas, r.Name.Partition, r.b.o.NodeID),
			follower: listsReplica(cfg.FollowerThrottledReplicas, r.Name.Partition, r.b.o.NodeID),
		}
		r.throttled.Store(sides)
	}
	return *sides
}

// throttlesLeader reports whether fetches from this replica count against the leader's rate.
func (r *hosted) throttlesLeader() bool { return r.throttledSides().leader }

// shouldThrottle reports whether the throttle withholds records from a follower.
func (r *hosted) shouldThrottle(follower int32) bool {
	return r.b.throttles.leader.Delay(r.b.Config().Replication.LeaderRate, time.Now()) != 0 && r.OutsideISR(follower)
}

// recordSent counts the bytes of throttled replicas in an answer to a follower.
func (b *Broker) recordSent(out []FetchedPartition) {
	n := 0
	for i := range out {
		if out[i].throttled {
			n += out[i].Read.Len()
		}
	}
	b.throttles.leader.Record(n, b.Config().Replication.LeaderRate, time.Now())
}

func (r *hosted) throttlesFollower() bool { return r.throttledSides().follower }

// recordReceived counts fetched bytes if this replica is throttled.
func (r *hosted) recordReceived(bytes int) {
	if bytes > 0 && r.throttlesFollower() {
		r.b.throttles.follower.Record(bytes, r.b.Config().Replication.FollowerRate, time.Now())
	}
}

// ThrottleDelay implements replication.Follower.
func (r *hosted) ThrottleDelay() time.Duration {
	if !r.throttlesFollower() {
		return 0
	}
	return r.b.throttles.follower.Delay(r.b.Config().Replication.FollowerRate, time.Now())
}
